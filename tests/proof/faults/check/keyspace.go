package check

import (
	"slices"
	"sort"
	"strings"
	"time"

	"keel/faults/history"
)

// emptyRevision is the revision of a new cluster.
const emptyRevision = 1

// change holds the events of one revision.
type change struct {
	events    []history.Event
	firstSeen time.Duration
}

// keyspace is the model: every version of every key, never compacted.
type keyspace struct {
	changes  map[int64]*change
	last     int64
	versions map[string][]history.Event // Maps each key to its versions, oldest first. replay() fills it.
	prefixes map[string][]string        // Caches the sorted keys under each prefix. Used only after replay().
}

func newKeyspace() keyspace {
	return keyspace{
		changes:  map[int64]*change{},
		last:     emptyRevision,
		versions: map[string][]history.Event{},
		prefixes: map[string][]string{},
	}
}

// get returns a key's pair at a revision, or the zero pair and false.
func (k *keyspace) get(key string, revision int64) (history.Pair, bool) {
	versions := k.versions[key]
	count := sort.Search(len(versions), func(i int) bool { return versions[i].ModRevision > revision })
	if count == 0 || versions[count-1].Deleted {
		return history.Pair{}, false
	}
	return versions[count-1].Pair, true
}

func (k *keyspace) read(read *history.Read, revision int64) []history.Pair {
	keys := []string{read.Key}
	if read.Prefix {
		keys = k.keysWithPrefix(read.Key)
	}
	var pairs []history.Pair
	for _, key := range keys {
		if pair, found := k.get(key, revision); found {
			pairs = append(pairs, pair)
		}
	}
	return pairs
}

func (k *keyspace) keysWithPrefix(prefix string) []string {
	keys, cached := k.prefixes[prefix]
	if !cached {
		for key := range k.versions {
			if strings.HasPrefix(key, prefix) {
				keys = append(keys, key)
			}
		}
		slices.Sort(keys)
		k.prefixes[prefix] = keys
	}
	return keys
}

func (k *keyspace) holds(compares []history.Compare, revision int64) bool {
	for _, compare := range compares {
		if pair, _ := k.get(compare.Key, revision); pair.ModRevision != compare.Revision {
			return false
		}
	}
	return true
}
