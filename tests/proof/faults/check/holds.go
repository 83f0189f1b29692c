package check

import (
	"cmp"
	"maps"
	"slices"

	"keel/faults/history"
)

// addHold keeps the last write of each grant. Its holder has believed in the lock from Since to At.
func (c *Checker) addHold(hold history.Hold) {
	grant := hold
	grant.At = 0
	if hold.At >= c.grants[grant].At {
		c.grants[grant] = hold
	}
}

// checkHolds checks that the grants of each lock follow one another, with growing numbers.
func (c *Checker) checkHolds() {
	c.report.Grants = map[string]int{}
	latest := map[string]history.Hold{}
	bySince := func(a, b history.Hold) int { return cmp.Compare(a.Since, b.Since) }
	for _, grant := range slices.SortedFunc(maps.Values(c.grants), bySince) {
		c.report.Grants[grant.Lock]++
		before := latest[grant.Lock]
		if grant.Since < before.At {
			c.violate(TwoLockHolders, "%s began during %s", show(grant), show(before))
		}
		if grant.Token <= before.Token || before.Count != 0 && grant.Count <= before.Count {
			c.violate(TokenWentBack, "%s follows %s", show(grant), show(before))
		}
		latest[grant.Lock] = grant
	}
}
