// keel-faults runs real members under faults of network, disk and processes, records every call of its clients, and
// checks the history. See README.md.
package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"keel/faults/check"
	"keel/faults/history"
)

const (
	exitViolation = 1
	exitError     = 2
	exitSkipped   = 77 // ctest reports this exit code as a skipped test.

	// durationMax limits a run, because the checker keeps the whole history in memory.
	durationMax = 12 * time.Hour
)

// options are the settings of a run. They reach the lab's other processes as JSON.
type options struct {
	Keeld         string
	Keelctl       string
	ClockLibrary  string
	Locks         bool
	LibraryHolder string
	OlderKeeld    string
	OlderVersion  string
	MemberFlags   []string
	Members       int
	Observers     int
	Faults        []string // Empty means all.
	Duration      time.Duration
	Rounds        int
	Seed          uint64
	Work          string
	Keep          bool
}

func (o *options) historyFile() string { return filepath.Join(o.Work, "history.jsonl") }

func (o *options) catalog() []fault {
	if o.Locks {
		return lockCatalog()
	}
	return catalog
}

func main() {
	if len(os.Args) > 1 && os.Args[1] == sandboxArgument {
		sandboxMain(os.Args[2:])
		return
	}
	var o options
	flag.StringVar(&o.Keeld, "keeld", "keeld", "the server to test")
	flag.StringVar(&o.Keelctl, "keelctl", "keelctl", "the command line, for the faults that replace a member")
	flag.StringVar(&o.ClockLibrary, "clock-library", "", "libkeel_test_shifted_time.so, for the faults of the wall clock")
	flag.BoolVar(&o.Locks, "locks", false, "check the locks of all protocols, under the faults that -locks -list shows")
	flag.StringVar(&o.LibraryHolder, "library-holder", "keel_library_holder", "the C++ library's contender, for -locks")
	flag.StringVar(&o.OlderKeeld, "older-keeld", "", "a released server, for the rolling upgrade of -locks")
	flag.StringVar(&o.OlderVersion, "older-version", "0.3", "the version of -older-keeld")
	flag.IntVar(&o.Members, "members", 3, "voters: 3 or 5")
	flag.IntVar(&o.Observers, "observers", 0, "observers beside them: at most 5")
	flag.DurationVar(&o.Duration, "duration", 5*time.Minute, "no fault starts after this time; at most 12h")
	flag.IntVar(&o.Rounds, "rounds", 0, "stop once each fault has been injected this often; 0: no limit")
	flag.Uint64Var(&o.Seed, "seed", rand.Uint64N(1_000_000), "seed of the lab's choices; timing does not repeat")
	flag.StringVar(&o.Work, "work", "", "a new directory for history, logs and disks (default: a temporary one)")
	flag.BoolVar(&o.Keep, "keep", false, "keep history and logs of a clean run too")
	faults := flag.String("faults", "", "comma-separated faults to inject; * matches any text (default: all)")
	memberFlags := flag.String("member-flags", "", "further flags for every member, separated by spaces")
	list := flag.Bool("list", false, "list the faults and exit")
	recorded := flag.String("check", "", "check this recorded history and exit")
	flag.Parse()
	o.MemberFlags = strings.Fields(*memberFlags)

	switch {
	case flag.NArg() > 0:
		exit(exitError, "unexpected argument %q; see -help", flag.Arg(0))
	case *list:
		table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
		for _, fault := range o.catalog() {
			fmt.Fprintf(table, "%s\t%s\n", fault.name, fault.description)
		}
		table.Flush()
	case *recorded != "":
		os.Exit(checkHistory(*recorded))
	default:
		if err := o.resolve(*faults); err != nil {
			exit(exitError, "%v", err)
		}
		os.Exit(supervise(&o))
	}
}

// resolve validates the options, expands the patterns of faults and makes paths absolute.
func (o *options) resolve(faultPatterns string) (err error) {
	switch {
	case o.Members != 3 && o.Members != 5:
		return fmt.Errorf("-members is %d; use 3 or 5", o.Members)
	case o.Observers < 0 || o.Observers > 5:
		return fmt.Errorf("-observers is %d; use 0 to 5", o.Observers)
	case o.Duration <= 0 || o.Duration > durationMax:
		return fmt.Errorf("-duration is %v; use more than 0 and at most %v", o.Duration, durationMax)
	case o.Rounds < 0:
		return fmt.Errorf("-rounds is %d; use 0 or more", o.Rounds)
	}
	if o.Faults, err = matchFaults(o.catalog(), faultPatterns); err != nil {
		return err
	}
	if o.Keeld, err = findProgram(o.Keeld); err != nil {
		return fmt.Errorf("%w; name the server with -keeld", err)
	}
	o.Keelctl, _ = findProgram(o.Keelctl) // Only some faults need keelctl, and they report if it is missing.
	if o.Observers > 0 && o.Keelctl == "" {
		return errors.New("-observers needs keelctl; name it with -keelctl")
	}
	if o.Locks {
		if o.LibraryHolder, _ = findProgram(o.LibraryHolder); o.LibraryHolder == "" || o.Keelctl == "" || o.Observers > 0 {
			return errors.New("-locks needs -library-holder and -keelctl, and takes no -observers")
		}
	}
	if o.OlderKeeld != "" {
		if o.OlderKeeld, err = findProgram(o.OlderKeeld); err != nil {
			return err
		}
	}
	if o.ClockLibrary != "" {
		_, missing := os.Stat(o.ClockLibrary)
		o.ClockLibrary, err = filepath.Abs(o.ClockLibrary)
		err = errors.Join(missing, err)
	}
	return err
}

func matchFaults(catalog []fault, patterns string) ([]string, error) {
	var names []string
	for pattern := range strings.FieldsFuncSeq(patterns, func(r rune) bool { return r == ',' }) {
		before := len(names)
		for _, fault := range catalog {
			if matches, _ := filepath.Match(pattern, fault.name); matches {
				names = append(names, fault.name)
			}
		}
		if len(names) == before {
			return nil, fmt.Errorf("no fault matches %q; -list shows them", pattern)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

func findProgram(name string) (string, error) {
	path, err := exec.LookPath(name)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

// checkHistory prints the report on a history and returns the exit code.
func checkHistory(path string) int {
	file, err := os.Open(path)
	if err != nil {
		exit(exitError, "%v", err)
	}
	defer file.Close()
	checker := check.New()
	if err := history.ForEach(file, checker.Add); err != nil {
		exit(exitError, "%s: %v", path, err)
	}
	report := checker.Finish()
	report.Print(os.Stdout)
	if len(report.Violations) > 0 {
		return exitViolation
	}
	return 0
}
