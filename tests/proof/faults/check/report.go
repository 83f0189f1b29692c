package check

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"sort"
	"text/tabwriter"
	"time"

	"keel/faults/history"
)

const violationsShownPerRule = 5

// Report is the verdict on a history, and the figures that show how much it covers.
type Report struct {
	Violations []Violation

	Calls, Answered                int
	UnknownWrites, UnknownExecuted int // Writes that ended with an error, and those of them that took effect.
	GuardedWrites, FencedWrites    int // Writes under a lock that succeeded, and that failed because it was lost.
	Revisions                      int64
	Events                         int
	Compactions                    int
	CompactedReads                 int
	CompactedWatches               int
	SnapshotsInstalled             int
	Leases                         int
	LeaseLateness                  []time.Duration
	Grants                         map[string]int // By lock. Only a run with -locks has any.
	Handovers                      []history.Handover
	Faults                         map[string]*FaultTimes
}

// FaultTimes has one value for each injection of a fault.
type FaultTimes struct {
	NextWrite  []time.Duration // The time from the injection until a newly started write succeeded.
	LongestGap []time.Duration // The longest time without a successful write, up to the recovery.
	Recovery   []time.Duration // The time from the end of the fault until every member served again.
}

func (c *Checker) summarise() {
	report := &c.report
	var accepted []*history.Call
	for _, call := range c.calls {
		_, executed := c.executedAt[call]
		if call.Wrote {
			accepted = append(accepted, call)
		}
		switch {
		case call.Error == "":
			report.Answered++
		case call.Compacted:
			report.CompactedReads++
		case len(call.Puts) > 0:
			report.UnknownWrites++
			if executed {
				report.UnknownExecuted++
			}
		}
		if isLockGuarded(call) && executed {
			report.GuardedWrites++
		} else if isLockGuarded(call) && call.Error == "" {
			report.FencedWrites++
		}
	}
	report.Calls = len(c.calls)
	report.Revisions = c.keyspace.last
	report.CompactedWatches = len(c.cancellations)
	if c.final != nil {
		report.SnapshotsInstalled = c.final.SnapshotsInstalled
	}
	slices.SortFunc(accepted, func(a, b *history.Call) int { return cmp.Compare(a.End, b.End) })
	report.Faults = map[string]*FaultTimes{}
	for _, fault := range c.faults {
		if report.Faults[fault.Name] == nil {
			report.Faults[fault.Name] = &FaultTimes{}
		}
		report.Faults[fault.Name].add(fault, accepted)
	}
}

// add records the times of one injection. accepted holds the successful writes, sorted by end time.
func (t *FaultTimes) add(fault *history.Fault, accepted []*history.Call) {
	accepted = accepted[sort.Search(len(accepted), func(i int) bool { return accepted[i].End >= fault.Start }):]
	if next := slices.IndexFunc(accepted, func(call *history.Call) bool { return call.Start >= fault.Injected }); next >= 0 {
		t.NextWrite = append(t.NextWrite, accepted[next].End-fault.Injected)
	}
	previous, gap := fault.Start, time.Duration(0)
	for _, call := range accepted {
		if call.End > fault.Recovered {
			break
		}
		previous, gap = call.End, max(gap, call.End-previous)
	}
	t.LongestGap = append(t.LongestGap, gap)
	t.Recovery = append(t.Recovery, fault.Recovered-fault.Healed)
}

// Print writes the summary, then the first violations of each rule.
func (r *Report) Print(out io.Writer) {
	if len(r.Grants) > 0 {
		r.printGrants(out)
	} else {
		r.printCalls(out)
	}
	r.printViolations(out)
}

func (r *Report) printGrants(out io.Writer) {
	for _, name := range slices.Sorted(maps.Keys(r.Faults)) {
		times := r.Faults[name].Recovery
		fmt.Fprintf(out, "%-24s%d times; all contenders held again after %s s\n", name, len(times), medianAndMax(times))
	}
	for _, lock := range slices.Sorted(maps.Keys(r.Grants)) {
		fmt.Fprintf(out, "grants:      %d through %s\n", r.Grants[lock], lock)
	}
}

func (r *Report) printCalls(out io.Writer) {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "fault (median / max, s)\tcount\tnext accepted write\tlongest gap\thealed to all members")
	injections := 0
	var nextWrites []time.Duration
	for _, name := range slices.Sorted(maps.Keys(r.Faults)) {
		times := r.Faults[name]
		injections += len(times.Recovery)
		nextWrites = append(nextWrites, times.NextWrite...)
		fmt.Fprintf(table, "%s\t%d\t%s\t%s\t%s\n", name, len(times.Recovery),
			medianAndMax(times.NextWrite), medianAndMax(times.LongestGap), medianAndMax(times.Recovery))
	}
	table.Flush()
	fmt.Fprintf(out, "\nfaults:      %d injected, of %d kinds; next accepted write after %s s; %d snapshots installed\n",
		injections, len(r.Faults), medianAndMax(nextWrites), r.SnapshotsInstalled)
	fmt.Fprintf(out, "operations:  %d checked, %d answered; %d writes with unknown outcome, of which %d were executed\n",
		r.Calls, r.Answered, r.UnknownWrites, r.UnknownExecuted)
	fmt.Fprintf(out, "watches:     %d events of %d revisions\n", r.Events, r.Revisions)
	fmt.Fprintf(out, "compactions: %d; they refused %d reads and cancelled %d watches\n",
		r.Compactions, r.CompactedReads, r.CompactedWatches)
	fmt.Fprintf(out, "locks:       %d guarded writes executed, %d refused after the lock was lost\n",
		r.GuardedWrites, r.FencedWrites)
	fmt.Fprintf(out, "leases:      %d; %d expiries seen, late by %s s\n",
		r.Leases, len(r.LeaseLateness), medianAndMax(r.LeaseLateness))
	for _, handover := range r.Handovers {
		fmt.Fprintf(out, "handover:    a dead client's lock of %v passed on after %.2f s (%s)\n",
			handover.TTL, handover.Took.Seconds(), handover.Fault)
	}
}

func (r *Report) printViolations(out io.Writer) {
	counts := map[Rule]int{}
	for _, violation := range r.Violations {
		if counts[violation.Rule]++; counts[violation.Rule] <= violationsShownPerRule {
			fmt.Fprintf(out, "VIOLATION %s: %s\n", violation.Rule, violation.Detail)
		}
	}
	fmt.Fprintf(out, "violations:  %d\n", len(r.Violations))
	for _, rule := range slices.Sorted(maps.Keys(counts)) {
		fmt.Fprintf(out, "  %s: %d\n", rule, counts[rule])
	}
}

func medianAndMax(values []time.Duration) string {
	if len(values) == 0 {
		return "-"
	}
	sorted := slices.Sorted(slices.Values(values))
	return fmt.Sprintf("%.2f / %.2f", sorted[len(sorted)/2].Seconds(), sorted[len(sorted)-1].Seconds())
}
