package check

import (
	"maps"
	"slices"
	"strings"

	"keel/faults/history"
)

// replay builds the model revision by revision, and matches each revision to the call or server action that wrote it.
func (c *Checker) replay() {
	type keyValue struct{ key, value string }
	writers := map[keyValue]*history.Call{}
	for _, call := range c.calls {
		for _, put := range call.Puts {
			writers[keyValue{put.Key, put.Value}] = call
		}
	}
	lockKeys := map[string]int64{} // The existing lock keys, with their create revisions.
	previous := int64(emptyRevision)
	for _, revision := range slices.Sorted(maps.Keys(c.keyspace.changes)) {
		if revision != previous+1 {
			c.violate(WatchOrder, "no watcher got revisions %d to %d", previous+1, revision-1)
		}
		previous = revision
		events := c.keyspace.changes[revision].events
		var writer *history.Call
		for _, event := range events {
			if writer == nil && !event.Deleted {
				writer = writers[keyValue{event.Key, event.Value}]
			}
		}
		if writer != nil {
			c.checkWrite(writer, revision, events)
			c.checkLockGuard(writer, lockKeys)
		} else {
			c.checkServerWrite(revision, events)
		}
		for _, event := range events {
			c.checkMetadata(event)
			c.keyspace.versions[event.Key] = append(c.keyspace.versions[event.Key], event)
			if event.Deleted {
				delete(lockKeys, event.Key)
			} else if strings.HasPrefix(event.Key, history.LockPrefix) {
				lockKeys[event.Key] = event.CreateRevision
			}
		}
	}
}

// checkWrite verifies that a revision holds exactly the effects of one call.
func (c *Checker) checkWrite(call *history.Call, revision int64, events []history.Event) {
	if first, executed := c.executedAt[call]; executed {
		c.violate(ExecutedTwice, "at revisions %d and %d: %s", first, revision, show(call))
		return
	}
	c.executedAt[call] = revision
	if !c.keyspace.holds(call.Compares, revision-1) {
		c.violate(WrongBranch, "executed at revision %d although a comparison fails: %s", revision, show(call))
	}
	var expected []history.Event
	for _, put := range call.Puts {
		expected = append(expected, history.Event{Key: put.Key, Value: put.Value, Lease: put.Lease})
	}
	for _, key := range call.Deletes {
		if _, found := c.keyspace.get(key, revision-1); found {
			expected = append(expected, history.Event{Key: key, Deleted: true})
		}
	}
	sameEffect := func(a, b history.Event) bool {
		return a.Key == b.Key && a.Value == b.Value && a.Lease == b.Lease && a.Deleted == b.Deleted
	}
	if !slices.EqualFunc(events, expected, sameEffect) {
		c.violate(NotAtomic, "the events %s are not those of %s", show(events), show(call))
	}
}

// checkServerWrite checks a revision that no client call wrote. It must come from a lease's end or the Lock service.
func (c *Checker) checkServerWrite(revision int64, events []history.Event) {
	for _, event := range events {
		before, _ := c.keyspace.get(event.Key, revision-1)
		if !strings.HasPrefix(event.Key, history.LockPrefix) && (!event.Deleted || before.Lease == 0) {
			c.violate(UnknownWriter, "no call caused %s", show(event))
		}
	}
}

// checkLockGuard verifies that a client that wrote under a lock was the first in that lock's queue. A comparison on a
// lock key marks such a write, because clients send one only after the Lock service has granted them the lock.
func (c *Checker) checkLockGuard(call *history.Call, lockKeys map[string]int64) {
	if !isLockGuarded(call) {
		return
	}
	own := call.Compares[0].Key
	lock := own[:strings.LastIndexByte(own, '/')+1]
	for key, created := range lockKeys {
		if strings.HasPrefix(key, lock) && created < lockKeys[own] {
			c.violate(TwoLockHolders, "%s, created at revision %d, held the lock during %s", key, created, show(call))
		}
	}
}

func isLockGuarded(call *history.Call) bool {
	return len(call.Compares) > 0 && strings.HasPrefix(call.Compares[0].Key, history.LockPrefix)
}

func (c *Checker) checkMetadata(event history.Event) {
	before, existed := c.keyspace.get(event.Key, event.ModRevision-1)
	created := event.ModRevision
	if existed {
		created = before.CreateRevision
	}
	if event.Deleted && !existed {
		c.violate(WrongMetadata, "deletion of an absent key: %s", show(event))
	} else if !event.Deleted && (event.CreateRevision != created || event.Version != before.Version+1) {
		c.violate(WrongMetadata, "%s follows %s", show(event), show(before))
	}
}
