package check

import (
	"slices"

	"keel/faults/history"
)

// checkLeases verifies that every lease ended, but no sooner than one TTL after its last acknowledged renewal was sent.
// A slow machine only makes an end appear later, so it causes no false alarm.
func (c *Checker) checkLeases() {
	for _, lease := range c.leases {
		due := lease.Renewed + lease.TTL
		if lease.Revoked != 0 {
			due = min(due, lease.Revoked)
		}
		if lease.NotFound != 0 && lease.NotFound < due {
			c.violate(LeaseEndedEarly, "not found %v before its time: %s", due-lease.NotFound, show(lease))
		}
		versions := c.keyspace.versions[lease.Key]
		if len(versions) == 0 {
			continue
		}
		deletion := slices.IndexFunc(versions, func(event history.Event) bool { return event.Deleted })
		if deletion < 0 {
			if c.final != nil {
				c.violate(LeaseNeverEnded, "%s", show(lease))
			}
			continue
		}
		ended := c.keyspace.changes[versions[deletion].ModRevision].firstSeen
		if ended < due {
			c.violate(LeaseEndedEarly, "key deleted %v before its time: %s", due-ended, show(lease))
		}
		if lease.Revoked == 0 && lease.NotFound == 0 {
			c.report.LeaseLateness = append(c.report.LeaseLateness, max(0, ended-lease.LastAttempt-lease.TTL))
		}
	}
	c.report.Leases = len(c.leases)
}
