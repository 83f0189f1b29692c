// Package check decides whether a history is correct, and summarises it.
//
// The watchers' events give the order of all writes. Every response must fit that order at its revision, and
// revisions must agree with real time. Together that is strict serializability, checked without a search.
// No rule depends on the speed of the machine.
package check

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"keel/faults/history"
)

// Rule names what a violation breaks.
type Rule string

const (
	WatchOrder      Rule = "watch order"
	WatchersDiffer  Rule = "watchers differ"
	WrongMetadata   Rule = "wrong metadata"
	UnknownWriter   Rule = "unknown writer"
	ExecutedTwice   Rule = "executed twice"
	NotAtomic       Rule = "not atomic"
	WrongBranch     Rule = "wrong branch"
	LostWrite       Rule = "lost write"
	WrongRevision   Rule = "wrong revision"
	WrongRead       Rule = "wrong read"
	Stale           Rule = "stale response"
	MemberWentBack  Rule = "member went back"
	WrongCompaction Rule = "wrong compaction"
	TwoLockHolders  Rule = "two lock holders"
	TokenWentBack   Rule = "token went back"
	LeaseEndedEarly Rule = "lease ended early"
	LeaseNeverEnded Rule = "lease never ended"
	HashesDiffer    Rule = "hashes differ"
	RunFailed       Rule = "run failed"
)

// Violation is one breach of a rule.
type Violation struct {
	Rule   Rule
	Detail string
}

// Checker takes the records of one history, then gives its report.
type Checker struct {
	calls       []*history.Call
	compactions []*history.Compaction
	leases      []*history.Lease
	faults      []*history.Fault
	grants      map[history.Hold]history.Hold
	final       *history.Final

	keyspace      keyspace
	positions     map[string]int64 // Maps each watcher to the last revision that it received or skipped.
	cancellations []*history.WatchMessage
	sightings     map[int][]sighting      // Maps each member to the revisions that clients saw there.
	executedAt    map[*history.Call]int64 // The revision of each write that the watchers saw.

	report Report
}

func New() *Checker {
	return &Checker{
		keyspace:   newKeyspace(),
		grants:     map[history.Hold]history.Hold{},
		positions:  map[string]int64{},
		sightings:  map[int][]sighting{},
		executedAt: map[*history.Call]int64{},
	}
}

// Add takes the next record. The messages of each watcher must come in the order in which it received them.
func (c *Checker) Add(record history.Record) {
	switch {
	case record.Call != nil:
		c.calls = append(c.calls, record.Call)
	case record.Watch != nil:
		c.addWatchMessage(record.Watch)
	case record.Compaction != nil:
		c.compactions = append(c.compactions, record.Compaction)
	case record.Lease != nil:
		c.leases = append(c.leases, record.Lease)
	case record.Hold != nil:
		c.addHold(*record.Hold)
	case record.Fault != nil:
		c.faults = append(c.faults, record.Fault)
	case record.Handover != nil:
		c.report.Handovers = append(c.report.Handovers, *record.Handover)
	case record.Final != nil:
		c.final = record.Final
	case record.Failure != "":
		c.violate(RunFailed, "%s", record.Failure)
	}
}

// Finish checks what was added. It may be called once.
func (c *Checker) Finish() *Report {
	c.checkFinal()
	c.replay()
	c.checkResponses()
	c.checkRealTime()
	c.checkCompactions()
	c.checkLeases()
	c.checkHolds()
	c.summarise()
	return &c.report
}

func (c *Checker) checkFinal() {
	if c.final == nil {
		c.violate(RunFailed, "the history has no final record, so violations near its end may be artefacts")
		return
	}
	for _, watcher := range c.final.Watchers {
		if position := c.positions[watcher]; position < c.final.Revision {
			c.violate(WatchOrder, "%s stopped at revision %d of %d", watcher, position, c.final.Revision)
		}
	}
	if hashes := slices.Sorted(maps.Values(c.final.Hashes)); len(slices.Compact(hashes)) != 1 {
		c.violate(HashesDiffer, "by member, at revision %d: %v", c.final.Revision, c.final.Hashes)
	}
}

func (c *Checker) violate(rule Rule, format string, args ...any) {
	c.report.Violations = append(c.report.Violations, Violation{rule, fmt.Sprintf(format, args...)})
}

// show formats a value as the history does, so that it can be searched for there.
func show(value any) string {
	text, _ := json.Marshal(value) // The history's types always encode.
	return string(text)
}
