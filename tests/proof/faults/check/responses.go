package check

import (
	"cmp"
	"slices"
	"sort"
	"time"
)

// checkResponses compares every response with the model at the response's revision.
func (c *Checker) checkResponses() {
	for _, call := range c.calls {
		revision, executed := c.executedAt[call]
		switch {
		case call.Error != "":
		case call.Wrote && !executed:
			c.violate(LostWrite, "%s", show(call))
		case call.Wrote && revision != call.Revision:
			c.violate(WrongRevision, "executed at revision %d: %s", revision, show(call))
		case call.Wrote:
		case executed:
			c.violate(WrongBranch, "reported as refused, but executed at revision %d: %s", revision, show(call))
		case call.Revision < emptyRevision || call.Revision > c.keyspace.last:
			c.violate(WrongRevision, "the history ends at revision %d: %s", c.keyspace.last, show(call))
		case len(call.Puts) > 0 && c.keyspace.holds(call.Compares, call.Revision):
			c.violate(WrongBranch, "refused although all comparisons hold: %s", show(call))
		case call.Read != nil:
			expected := c.keyspace.read(call.Read, cmp.Or(call.Read.Revision, call.Revision))
			if !slices.Equal(call.Pairs, expected) {
				c.violate(WrongRead, "expected %s: %s", show(expected), show(call))
			}
		}
	}
}

// sighting records the time at which a client saw a revision.
type sighting struct {
	at       time.Duration
	revision int64
}

// timeline records, for any point in time, the highest revision seen before it.
type timeline []sighting

// newTimeline sorts sightings by time and replaces each revision with the running maximum, in place.
func newTimeline(sightings []sighting) timeline {
	slices.SortFunc(sightings, func(a, b sighting) int { return cmp.Compare(a.at, b.at) })
	for i := 1; i < len(sightings); i++ {
		sightings[i].revision = max(sightings[i].revision, sightings[i-1].revision)
	}
	return sightings
}

func (t timeline) before(at time.Duration) int64 {
	count := sort.Search(len(t), func(i int) bool { return t[i].at >= at })
	if count == 0 {
		return 0
	}
	return t[count-1].revision
}

// checkRealTime verifies that a call sees every revision that any client had seen before the call started. A
// serializable read only has to see what the same member had shown before, also across restarts.
func (c *Checker) checkRealTime() {
	for _, call := range c.calls {
		if call.Error == "" {
			c.sightings[call.Member] = append(c.sightings[call.Member], sighting{call.End, call.Revision})
		}
	}
	byMember := map[int]timeline{}
	for member, sightings := range c.sightings {
		byMember[member] = newTimeline(sightings)
	}
	for _, call := range c.calls {
		seen := call.Revision
		if revision, executed := c.executedAt[call]; executed {
			seen = revision - 1
		} else if call.Error != "" {
			continue
		}
		if call.Read != nil && call.Read.Serializable {
			if known := byMember[call.Member].before(call.Start); seen < known {
				c.violate(MemberWentBack, "the member had shown revision %d before %s", known, show(call))
			}
			continue
		}
		known := int64(0)
		for _, shown := range byMember {
			known = max(known, shown.before(call.Start))
		}
		if seen < known {
			c.violate(Stale, "revision %d was known before %s", known, show(call))
		}
	}
}

// checkCompactions verifies that no revision is refused as compacted before its compaction was requested. Once the
// compaction is acknowledged, linearizable reads of that revision must fail.
func (c *Checker) checkCompactions() {
	var requests, acknowledgements []sighting
	revisions := map[int64]bool{}
	for _, compaction := range c.compactions {
		revisions[compaction.Revision] = true
		requests = append(requests, sighting{compaction.Start, compaction.Revision})
		if compaction.Error == "" {
			acknowledgements = append(acknowledgements, sighting{compaction.End, compaction.Revision})
		}
	}
	requested, acknowledged := newTimeline(requests), newTimeline(acknowledgements)
	for _, call := range c.calls {
		past := call.Read != nil && call.Read.Revision != 0
		if call.Compacted && (!past || call.Read.Revision >= requested.before(call.End)) {
			c.violate(WrongCompaction, "no compaction of that revision was requested: %s", show(call))
		}
		if past && call.Error == "" && !call.Read.Serializable && call.Read.Revision < acknowledged.before(call.Start) {
			c.violate(WrongCompaction, "a compacted revision was served: %s", show(call))
		}
	}
	for _, message := range c.cancellations {
		if !revisions[message.CompactRevision] || message.CompactRevision > requested.before(message.At) {
			c.violate(WrongCompaction, "no compaction at that revision was requested: %s", show(message))
		}
	}
	c.report.Compactions = len(acknowledgements)
}
