package check

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"keel/faults/history"
)

// scenario is a correct history with a name for each part, so that a test can plant one violation.
type scenario struct {
	events      map[int64][]history.Event // The events of each revision N, which watchers receive at N seconds.
	calls       map[string]*history.Call
	compaction  history.Compaction
	lease       history.Lease
	final       *history.Final
	failure     string
	editWatcher func([]*history.WatchMessage) []*history.WatchMessage // Changes what the second watcher gets.
}

func at(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }

func pair(key, value string, created, modified, version int64) history.Pair {
	return history.Pair{Key: key, Value: value, CreateRevision: created, ModRevision: modified, Version: version}
}

func deletion(key string, revision int64) history.Event {
	return history.Event{Key: key, ModRevision: revision, Deleted: true}
}

// write returns an acknowledged write that starts just before the watchers see its revision, and ends just after.
func write(revision int64, puts ...history.Put) *history.Call {
	return &history.Call{Member: 1, Start: at(float64(revision) - 0.1), End: at(float64(revision) + 0.1),
		Puts: puts, Revision: revision, Wrote: true}
}

// read returns a read that runs after the given revision and before the next.
func read(revision int64, request history.Read, pairs ...history.Pair) *history.Call {
	return &history.Call{Member: 1, Start: at(float64(revision) + 0.4), End: at(float64(revision) + 0.5),
		Read: &request, Revision: revision, Pairs: pairs}
}

func timedOut(call *history.Call) *history.Call {
	call.Error, call.Revision, call.Wrote, call.Pairs = "timed out", 0, false, nil
	return call
}

func correctScenario() *scenario {
	a1, a2, b1, b2 := pair("a", "1", 2, 2, 1), pair("a", "2", 2, 3, 2), pair("b", "2", 3, 3, 1), pair("b", "3", 3, 4, 2)
	leased := pair("leased", "4", 5, 5, 1)
	leased.Lease = 7
	s := &scenario{
		events: map[int64][]history.Event{
			2:  {{Pair: a1}},
			3:  {{Pair: a2}, {Pair: b1}},
			4:  {{Pair: b2}, deletion("a", 4)},
			5:  {{Pair: leased}},
			6:  {{Pair: pair("lock/x/first", "", 6, 6, 1)}},
			7:  {{Pair: pair("lock/x/second", "", 7, 7, 1)}},
			8:  {{Pair: pair("guarded", "5", 8, 8, 1)}},
			9:  {deletion("leased", 9)},
			10: {{Pair: pair("c", "6", 10, 10, 1)}},
		},
		calls: map[string]*history.Call{
			"put":          write(2, history.Put{Key: "a", Value: "1"}),
			"swap":         write(3, history.Put{Key: "a", Value: "2"}, history.Put{Key: "b", Value: "2"}),
			"delete":       write(4, history.Put{Key: "b", Value: "3"}),
			"attach":       write(5, history.Put{Key: "leased", Value: "4", Lease: 7}),
			"guarded":      write(8, history.Put{Key: "guarded", Value: "5"}),
			"executed":     timedOut(write(10, history.Put{Key: "c", Value: "6"})),
			"not executed": timedOut(write(10, history.Put{Key: "c", Value: "7"})),
			"get":          read(3, history.Read{Key: "a"}, a2),
			"list":         read(3, history.Read{Prefix: true}, a2, b1),
			"absent":       read(4, history.Read{Key: "a"}),
			"refused":      read(3, history.Read{Key: "a"}, a2),
			"past":         read(4, history.Read{Key: "a", Revision: 2}, a1),
			"compacted":    timedOut(read(8, history.Read{Key: "a", Revision: 3})),
			"lagging":      read(4, history.Read{Key: "a", Serializable: true}, a1),
		},
		compaction:  history.Compaction{Start: at(6.2), End: at(6.3), Revision: 4},
		lease:       history.Lease{ID: 7, TTL: at(3), Key: "leased", Renewed: at(5.5), LastAttempt: at(5.75)},
		final:       &history.Final{Revision: 10, Watchers: []string{"one", "two"}, Hashes: map[int]uint32{1: 9, 2: 9}},
		editWatcher: slices.Clone[[]*history.WatchMessage],
	}
	s.calls["swap"].Compares = []history.Compare{{Key: "a", Revision: 2}, {Key: "b", Revision: 0}}
	s.calls["delete"].Deletes = []string{"a", "never written"}
	s.calls["guarded"].Compares = []history.Compare{{Key: "lock/x/first", Revision: 6}}
	s.calls["refused"].Compares = []history.Compare{{Key: "a", Revision: 2}}
	s.calls["refused"].Puts = []history.Put{{Key: "a", Value: "8"}}
	s.calls["compacted"].Compacted = true
	s.calls["lagging"].Member, s.calls["lagging"].Revision = 3, 2
	return s
}

func (s *scenario) records() (records []history.Record) {
	messages := func(watcher string, member int) (messages []*history.WatchMessage) {
		for _, revision := range slices.Sorted(maps.Keys(s.events)) {
			messages = append(messages, &history.WatchMessage{Watcher: watcher, Member: member,
				At: at(float64(revision)), Events: slices.Clone(s.events[revision])})
		}
		return messages
	}
	for _, message := range append(messages("one", 1), s.editWatcher(messages("two", 2))...) {
		records = append(records, history.Record{Watch: message})
	}
	for _, call := range s.calls {
		records = append(records, history.Record{Call: call})
	}
	return append(records, history.Record{Compaction: &s.compaction}, history.Record{Lease: &s.lease},
		history.Record{Final: s.final}, history.Record{Failure: s.failure})
}

// reportOn writes the records to a file and checks that file, as a real run does.
func reportOn(t *testing.T, records []history.Record) *Report {
	t.Helper()
	path := filepath.Join(t.TempDir(), "history.jsonl")
	writer, err := history.Append(path)
	for _, record := range records {
		if err == nil {
			err = writer.Write(record)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	checker := New()
	if err := history.ForEach(bytes.NewReader(text), checker.Add); err != nil {
		t.Fatal(err)
	}
	return checker.Finish()
}

type messages = []*history.WatchMessage

// withNotice replaces the second watcher's messages for revisions [first, last) by notice, which has no events.
func withNotice(first, last int, notice history.WatchMessage) func(*scenario) {
	notice.Watcher, notice.Member, notice.At = "two", 2, at(7)
	return func(s *scenario) {
		s.editWatcher = func(all messages) messages { return slices.Replace(all, first-2, last-2, &notice) }
	}
}

func TestCorrectHistoriesPass(t *testing.T) {
	for name, change := range map[string]func(*scenario){
		"unchanged":                      func(*scenario) {},
		"a watcher is compacted away":    withNotice(2, 4, history.WatchMessage{CompactRevision: 4}),
		"progress at the last event":     withNotice(4, 4, history.WatchMessage{Progress: 3}),
		"a compaction with lost outcome": func(s *scenario) { s.compaction.Error = "timed out" },
		"a lease is revoked in its time": func(s *scenario) { s.lease.TTL, s.lease.Revoked = at(30), at(8.9) },
		"a slow read overlaps a write": func(s *scenario) {
			s.calls["slow"] = read(2, history.Read{Key: "b"})
			s.calls["slow"].End = at(9)
		},
		"a write is executed after its timeout": func(s *scenario) {
			s.calls["executed"].Start, s.calls["executed"].End = at(1), at(2)
		},
		"revisions share a message": func(s *scenario) {
			s.editWatcher = func(all messages) messages {
				all[1].Events = append(all[0].Events, all[1].Events...)
				return all[1:]
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := correctScenario()
			change(s)
			if violations := reportOn(t, s.records()).Violations; len(violations) > 0 {
				t.Errorf("unexpected violations: %v", violations)
			}
		})
	}
}

// Each planted violation must break exactly one rule. Otherwise a second rule could hide that the first is not checked.
func TestPlantedViolationsAreCaught(t *testing.T) {
	secondWatcher := func(edit func(messages) messages) func(*scenario) {
		return func(s *scenario) { s.editWatcher = edit }
	}
	for _, planted := range []struct {
		name  string
		rule  Rule
		plant func(*scenario)
	}{
		{"acknowledged write is missing", LostWrite, func(s *scenario) {
			s.calls["lost"] = write(10, history.Put{Key: "d", Value: "9"})
		}},
		{"write reports another revision", WrongRevision, func(s *scenario) { s.calls["swap"].Revision = 2 }},
		{"read reports a future revision", WrongRevision, func(s *scenario) {
			s.calls["future"] = read(11, history.Read{Key: "a"})
		}},
		{"write is executed twice", ExecutedTwice, func(s *scenario) {
			s.events[11] = []history.Event{{Pair: pair("c", "6", 10, 11, 2)}}
		}},
		{"value that nobody wrote", UnknownWriter, func(s *scenario) { delete(s.calls, "executed") }},
		{"deletion that nobody asked for", UnknownWriter, func(s *scenario) {
			s.events[11] = []history.Event{deletion("c", 11)}
		}},
		{"transaction loses a put", NotAtomic, func(s *scenario) {
			s.calls["swap"].Puts = append(s.calls["swap"].Puts, history.Put{Key: "d", Value: "9"})
		}},
		{"transaction loses a deletion", NotAtomic, func(s *scenario) {
			s.events[4] = s.events[4][:1]
			delete(s.calls, "absent")
		}},
		{"put loses its lease", NotAtomic, func(s *scenario) { s.calls["put"].Puts[0].Lease = 7 }},
		{"comparison is ignored", WrongBranch, func(s *scenario) { s.calls["swap"].Compares[1].Revision = 2 }},
		{"refusal without a cause", WrongBranch, func(s *scenario) { s.calls["refused"].Compares[0].Revision = 3 }},
		{"refused write is executed", WrongBranch, func(s *scenario) { s.calls["swap"].Wrote = false }},
		{"wrong version", WrongMetadata, func(s *scenario) { s.events[10][0].Version = 2 }},
		{"wrong create revision", WrongMetadata, func(s *scenario) { s.events[4][0].CreateRevision = 4 }},
		{"absent key is deleted", WrongMetadata, func(s *scenario) {
			s.events[11] = []history.Event{deletion("lock/x/y", 11)}
		}},

		{"read returns a wrong value", WrongRead, func(s *scenario) { s.calls["get"].Pairs[0].Value = "1" }},
		{"list misses a key", WrongRead, func(s *scenario) { s.calls["list"].Pairs = s.calls["list"].Pairs[:1] }},
		{"deleted key is read", WrongRead, func(s *scenario) { s.calls["absent"].Pairs = s.calls["get"].Pairs }},
		{"read of the past returns a later version", WrongRead, func(s *scenario) {
			s.calls["past"].Pairs = s.calls["get"].Pairs
		}},
		{"failed transaction reads wrongly", WrongRead, func(s *scenario) { s.calls["refused"].Pairs = nil }},
		{"linearizable read from a lagging member", Stale, func(s *scenario) {
			s.calls["lagging"].Read.Serializable = false
		}},
		{"read misses what only a watcher has seen", Stale, func(s *scenario) {
			s.calls["late"] = read(10, history.Read{Key: "c"})
			s.calls["late"].Revision = 9
		}},
		{"write is ordered before an earlier one", Stale, func(s *scenario) {
			s.calls["put"].Start, s.calls["put"].End = at(3.2), at(3.3)
		}},
		{"write is seen before it was sent", Stale, func(s *scenario) { s.calls["executed"].Start = at(10.05) }},
		{"member forgets what it has shown", MemberWentBack, func(s *scenario) { s.calls["lagging"].Member = 2 }},

		{"watcher misses a revision", WatchOrder, secondWatcher(func(all messages) messages {
			return slices.Delete(all, 2, 3)
		})},
		{"watcher gets a revision twice", WatchOrder, secondWatcher(func(all messages) messages {
			return slices.Insert(all, 2, all[2])
		})},
		{"watcher stops early", WatchOrder, secondWatcher(func(all messages) messages { return all[:5] })},
		{"progress overtakes an event", WatchOrder, withNotice(4, 4, history.WatchMessage{Progress: 4})},
		{"progress goes back", WatchOrder, withNotice(4, 4, history.WatchMessage{Progress: 2})},
		{"members disagree on a value", WatchersDiffer, secondWatcher(func(all messages) messages {
			all[0].Events[0].Value = "other"
			return all
		})},
		{"watcher gets half a revision", WatchersDiffer, secondWatcher(func(all messages) messages {
			all[1].Events = all[1].Events[:1]
			return all
		})},

		{"kept revision is refused", WrongCompaction, func(s *scenario) { s.calls["compacted"].Read.Revision = 4 }},
		{"refusal precedes the compaction", WrongCompaction, func(s *scenario) {
			s.compaction.Start, s.compaction.End = at(9), at(9.1)
		}},
		{"compacted revision is served", WrongCompaction, func(s *scenario) {
			s.compaction.Start, s.compaction.End = at(4.2), at(4.3)
		}},
		{"watch is cancelled at a kept revision", WrongCompaction, withNotice(4, 4, history.WatchMessage{CompactRevision: 4})},
		{"watch is cancelled without a compaction", WrongCompaction, withNotice(2, 5, history.WatchMessage{CompactRevision: 5})},

		{"second in line writes under the lock", TwoLockHolders, func(s *scenario) {
			s.calls["guarded"].Compares[0] = history.Compare{Key: "lock/x/second", Revision: 7}
		}},
		{"lease ends a millisecond early", LeaseEndedEarly, func(s *scenario) { s.lease.Renewed = at(6.001) }},
		{"lease ends before its revocation", LeaseEndedEarly, func(s *scenario) {
			s.lease.TTL, s.lease.Revoked = at(30), at(9.1)
		}},
		{"live lease is not found", LeaseEndedEarly, func(s *scenario) { s.lease.NotFound = at(8) }},
		{"lease outlives the run", LeaseNeverEnded, func(s *scenario) { s.lease.Key = "lock/x/first" }},

		{"hashes differ", HashesDiffer, func(s *scenario) { s.final.Hashes[2]++ }},
		{"history is cut short", RunFailed, func(s *scenario) { s.final = nil }},
		{"member crashes", RunFailed, func(s *scenario) { s.failure = "n1 ended unexpectedly" }},
	} {
		t.Run(planted.name, func(t *testing.T) {
			s := correctScenario()
			planted.plant(s)
			violations := reportOn(t, s.records()).Violations
			if len(violations) == 0 || slices.ContainsFunc(violations, func(v Violation) bool { return v.Rule != planted.rule }) {
				t.Errorf("expected only %q, got %v", planted.rule, violations)
			}
		})
	}
}

func TestSummaryCountsAndMeasures(t *testing.T) {
	// Writes are accepted at 2.1, 3.1, 4.1, 5.1 and 8.1 s. The one at 5.1 s started before the injection.
	fault := &history.Fault{Name: "cut", Start: at(4.5), Injected: at(5), Healed: at(7), Recovered: at(8.5)}
	var text strings.Builder
	reportOn(t, append(correctScenario().records(), history.Record{Fault: fault})).Print(&text)
	summary := strings.Join(strings.Fields(text.String()), " ")
	for _, expected := range []string{
		"cut 1 3.10 / 3.10 3.00 / 3.00 1.50 / 1.50",
		"faults: 1 injected",
		"14 checked, 11 answered; 2 writes with unknown outcome, of which 1 were executed",
		"22 events of 10 revisions",
		"compactions: 1; they refused 1 reads",
		"1 guarded writes executed",
		"late by 0.25 / 0.25 s",
		"violations: 0",
	} {
		if !strings.Contains(summary, expected) {
			t.Errorf("no %q in\n%s", expected, text.String())
		}
	}
}

func TestDamagedHistoryIsRefused(t *testing.T) {
	for _, text := range []string{"{}\n{\"Call\":{", "{}\n{\"Unknown\":1}", "{}\n[]"} {
		if err := history.ForEach(strings.NewReader(text), New().Add); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%q: got %v, expected an error about line 2", text, err)
		}
	}
}
