package check

import (
	"slices"

	"keel/faults/history"
)

// addWatchMessage merges a message into the model. Every revision changes a key and every watcher watches all keys,
// so a watcher must receive consecutive revisions, each in one message.
func (c *Checker) addWatchMessage(message *history.WatchMessage) {
	position := max(c.positions[message.Watcher], emptyRevision)
	if message.Progress != 0 && message.Progress != position {
		c.violate(WatchOrder, "progress after revision %d: %s", position, show(message))
	}
	if message.CompactRevision != 0 {
		if message.CompactRevision <= position+1 {
			c.violate(WrongCompaction, "cancelled although revision %d is kept: %s", position+1, show(message))
		}
		c.cancellations = append(c.cancellations, message)
		position = message.CompactRevision - 1
	}
	for rest := message.Events; len(rest) > 0; {
		revision := rest[0].ModRevision
		count := 1
		for count < len(rest) && rest[count].ModRevision == revision {
			count++
		}
		if revision != position+1 {
			c.violate(WatchOrder, "%s got revision %d after %d from member %d",
				message.Watcher, revision, position, message.Member)
		}
		c.mergeChange(message, rest[:count])
		position, rest = revision, rest[count:]
	}
	if len(message.Events) > 0 {
		c.sightings[message.Member] = append(c.sightings[message.Member], sighting{message.At, position})
	}
	c.positions[message.Watcher] = position
	c.report.Events += len(message.Events)
}

func (c *Checker) mergeChange(message *history.WatchMessage, events []history.Event) {
	revision := events[0].ModRevision
	known := c.keyspace.changes[revision]
	if known == nil {
		c.keyspace.changes[revision] = &change{events, message.At}
		c.keyspace.last = max(c.keyspace.last, revision)
		return
	}
	known.firstSeen = min(known.firstSeen, message.At)
	if !slices.Equal(known.events, events) {
		c.violate(WatchersDiffer, "%s got %s from member %d, another watcher got %s",
			message.Watcher, show(events), message.Member, show(known.events))
	}
}
