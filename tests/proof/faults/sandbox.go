package main

// The lab runs in network, mount and PID namespaces of its own, as process 1. When that process ends, for whatever
// reason, the kernel kills the members and removes the links, firewall rules, mounts and loop devices. The process
// that the user started stays outside: it bounds the time, and checks the history afterwards.

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// sandboxArgument is the first argument when this program re-executes itself. A role and the options follow.
	sandboxArgument = "sandboxed"
	labRole         = "lab"

	// overtimeMax is how far a run may exceed its duration, to cover startup, the last fault and the final checks.
	overtimeMax = 10 * time.Minute
	killDelay   = 30 * time.Second
)

// supervise runs the lab and returns the exit code.
func supervise(o *options) int {
	for _, tool := range []string{"ip", "nft", "nsenter"} {
		if _, err := exec.LookPath(tool); err != nil {
			skip("no %s in PATH; the lab needs iproute2, nftables and util-linux", tool)
		}
	}
	signals := notifyOfTermination()
	if err := makeWorkDirectory(o); err != nil {
		exit(exitError, "cannot make a new work directory: %v", err)
	}
	fmt.Printf("seed %d, %d members of %s, work directory %s\n", o.Seed, o.Members, o.Keeld, o.Work)

	code := runSandbox(o, signals)
	signal.Reset()
	if code == 0 {
		fmt.Println()
		code = checkHistory(o.historyFile())
	}
	isPlanted := code == exitViolation && len(o.Faults) == 1 && strings.HasPrefix(o.Faults[0], "planted-")
	if code == exitSkipped || isPlanted && !o.Keep || code == 0 && !o.Keep {
		must(os.RemoveAll(o.Work))
		return code
	}
	if code != exitViolation {
		images, _ := filepath.Glob(filepath.Join(o.Work, "*"+imageSuffix))
		for _, image := range images {
			must(os.Remove(image))
		}
	}
	fmt.Printf("history and logs are in %s\n", o.Work)
	return code
}

func makeWorkDirectory(o *options) (err error) {
	if o.Work == "" {
		o.Work, err = os.MkdirTemp("", "keel-faults-")
	} else {
		err = os.Mkdir(o.Work, 0o755)
	}
	if err == nil {
		o.Work, err = filepath.Abs(o.Work)
	}
	return err
}

func runSandbox(o *options, signals <-chan os.Signal) int {
	lab := sandboxCommand(labRole, o)
	lab.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWNS | unix.CLONE_NEWPID,
		Setsid:     true, // A terminal's signals must not reach the members.
		Pdeathsig:  unix.SIGTERM,
	}
	runtime.LockOSThread() // Pdeathsig is sent when the starting thread ends.
	if err := lab.Start(); err != nil {
		fmt.Printf("Skipped: cannot create namespaces, which needs root with CAP_SYS_ADMIN: %v\n", err)
		return exitSkipped
	}
	ended := make(chan error)
	go func() { ended <- lab.Wait() }()
	select {
	case err := <-ended:
		if code := lab.ProcessState.ExitCode(); code == 0 || code == exitSkipped {
			return code
		}
		logf("the lab failed: %v", err)
		return exitError
	case received := <-signals:
		logf("stopping without a verdict: %v", received)
	case <-time.After(o.Duration + overtimeMax):
		logf("stopping without a verdict: the lab is %v over its time", overtimeMax)
	}
	lab.Process.Signal(unix.SIGTERM)
	defer time.AfterFunc(killDelay, func() { lab.Process.Kill() }).Stop()
	<-ended
	return exitError
}

func sandboxCommand(role string, o *options) *exec.Cmd {
	encoded, err := json.Marshal(o)
	must(err)
	command := exec.Command("/proc/self/exe", sandboxArgument, role, string(encoded))
	command.Args[0] = os.Args[0]
	command.Stdout, command.Stderr = os.Stdout, os.Stderr
	// Pass only PATH, so that the caller's proxy and ETCD_ variables do not affect clients and members.
	command.Env = []string{"PATH=" + os.Getenv("PATH")}
	return command
}

func sandboxMain(args []string) {
	var o options
	if len(args) != 2 || json.Unmarshal([]byte(args[1]), &o) != nil {
		exit(exitError, "%q is for the lab's own processes; see -help", sandboxArgument)
	}
	if role := args[0]; role != labRole {
		if os.Getppid() != 1 || !hasLabInterface() && !o.Locks {
			exit(exitError, "a lock holder runs only inside the lab")
		}
		if o.Locks {
			contenderMain(role, &o)
		} else {
			lockHolderMain(role, &o)
		}
		return
	}
	if os.Getpid() != 1 || !networkIsUnused() {
		exit(exitError, "the lab runs only in namespaces of its own")
	}
	signals := notifyOfTermination()
	signal.Ignore(unix.SIGPIPE) // A closed pipe must not kill the lab before it thaws its disks.
	go func() {
		<-signals
		exit(exitError, "the lab was told to stop")
	}()
	// `ip netns` keeps its names below /run/netns. A private /run hides them from the machine.
	err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, "")
	if err == nil {
		err = unix.Mount("tmpfs", "/run", "tmpfs", 0, "")
	}
	if err != nil {
		skip("cannot mount in a mount namespace: %v", err)
	}
	runLab(&o)
}

func networkIsUnused() bool {
	interfaces, err := net.Interfaces()
	for _, link := range interfaces {
		if link.Flags&net.FlagUp != 0 {
			return false
		}
	}
	return err == nil
}

func notifyOfTermination() <-chan os.Signal {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, unix.SIGTERM, unix.SIGINT, unix.SIGHUP)
	return signals
}

// exit prints the message and ends the process. It first thaws frozen disks, which the kernel would not clean up.
func exit(code int, format string, args ...any) {
	thawForExit()
	fmt.Fprintf(os.Stderr, "keel-faults: "+format+"\n", args...)
	os.Exit(code)
}

func skip(format string, args ...any) {
	fmt.Printf("Skipped: "+format+"\n", args...)
	os.Exit(exitSkipped)
}

// must exits if err is not nil. It is for the lab's own errors; a member's failures are recorded in the history.
func must(err error) {
	if err != nil {
		exit(exitError, "%v", err)
	}
}

func logf(format string, args ...any) {
	fmt.Printf("%s %s\n", time.Now().UTC().Format("15:04:05.000"), fmt.Sprintf(format, args...))
}

func run(args ...string) error { return runWithInput("", args...) }

func runWithInput(input string, args ...string) error {
	command := exec.Command(args[0], args[1:]...)
	command.Stdin = strings.NewReader(input)
	output, err := command.CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, strings.Join(strings.Fields(string(output)), " "))
	}
	return nil
}
