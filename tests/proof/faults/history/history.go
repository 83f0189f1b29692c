// Package history defines what a run of the lab records: one JSON object a line, appended by several processes.
// All times are readings of the machine's monotonic clock, which those processes share.
package history

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// LockPrefix is the prefix of the keys that the Lock service writes. Every other key is written by a recorded Call.
const LockPrefix = "lock/"

// Record is one line of a history. Exactly one field is set.
type Record struct {
	Call       *Call         `json:",omitempty"`
	Watch      *WatchMessage `json:",omitempty"`
	Compaction *Compaction   `json:",omitempty"`
	Lease      *Lease        `json:",omitempty"`
	Hold       *Hold         `json:",omitempty"`
	Fault      *Fault        `json:",omitempty"`
	Handover   *Handover     `json:",omitempty"`
	Final      *Final        `json:",omitempty"`
	// Failure is a violation that the lab saw directly, such as a crash or a member that did not recover.
	Failure string `json:",omitempty"`
}

// Pair is one version of a key.
type Pair struct {
	Key            string
	Value          string `json:",omitempty"`
	CreateRevision int64  `json:",omitempty"`
	ModRevision    int64
	Version        int64 `json:",omitempty"`
	Lease          int64 `json:",omitempty"`
}

// Compare holds if the key's mod revision equals Revision; 0 stands for an absent key.
type Compare struct {
	Key      string
	Revision int64
}

// Put writes a value that no other call writes, so that an event identifies its call.
type Put struct {
	Key, Value string
	Lease      int64 `json:",omitempty"`
	// Padding is a number of spaces sent after the value. Recorded pairs leave them out.
	Padding int `json:",omitempty"`
}

// Read asks for one key, or for all keys with a prefix.
type Read struct {
	Key          string
	Prefix       bool  `json:",omitempty"`
	Revision     int64 `json:",omitempty"` // 0 reads the current state.
	Serializable bool  `json:",omitempty"`
}

// Call is a request to the KV service and its outcome. With Puts it is a transaction: if all Compares hold, it puts
// and deletes, else it reads. Without Puts it is a read.
type Call struct {
	Client     string
	Member     int
	Start, End time.Duration
	Compares   []Compare `json:",omitempty"`
	Puts       []Put     `json:",omitempty"`
	Deletes    []string  `json:",omitempty"`
	Read       *Read     `json:",omitempty"`

	Error     string `json:",omitempty"` // A write with an error may or may not have been executed.
	Compacted bool   `json:",omitempty"` // The error says that Read.Revision has been compacted.
	Revision  int64  `json:",omitempty"` // From the response header.
	Wrote     bool   `json:",omitempty"` // The response says that Puts and Deletes were executed.
	Pairs     []Pair `json:",omitempty"`
}

// Event is a put or a deletion. For a deletion, the pair has only Key and ModRevision.
type Event struct {
	Pair
	Deleted bool `json:",omitempty"`
}

// WatchMessage is one response that a watcher received. Each watcher watches all keys from revision 2, and resumes
// after its last event when it reconnects.
type WatchMessage struct {
	Watcher string
	Member  int
	At      time.Duration
	Events  []Event `json:",omitempty"`
	// Progress is the revision of a progress notification.
	Progress int64 `json:",omitempty"`
	// CompactRevision is set if the watch was cancelled by a compaction. The watcher resumes at that revision.
	CompactRevision int64 `json:",omitempty"`
}

// Compaction is a request to drop the history before Revision.
type Compaction struct {
	Start, End time.Duration
	Revision   int64
	Error      string `json:",omitempty"`
}

// Lease is what a client knew about a lease when it stopped renewing it.
type Lease struct {
	ID  int64
	TTL time.Duration
	Key string `json:",omitempty"` // A key attached to the lease, whose deletion shows the lease's end.
	// Renewed is when the last acknowledged grant or renewal was sent.
	Renewed time.Duration
	// LastAttempt is when the last attempt to grant or renew ended, whatever its outcome.
	LastAttempt time.Duration
	NotFound    time.Duration `json:",omitempty"` // When a renewal was answered with "not found".
	Revoked     time.Duration `json:",omitempty"` // When the client sent a revocation.
}

// Hold is a write to the resource that a lock protects.
type Hold struct {
	Lock, Holder string
	Since        time.Duration // When the holder got the lock.
	At           time.Duration // When it still believed that it had it.
	Token        int64
	Count        int64 `json:",omitempty"` // Consul's LockIndex, or ZooKeeper's sequence number.
}

// Fault is one injected fault. It was in force from Injected to Healed.
type Fault struct {
	Name                    string
	Start, Injected, Healed time.Duration
	Recovered               time.Duration // When every member had served a write, a read and a renewal again.
}

// Handover records how long a lock took to pass from a dead holder to a waiter, across a leader change. The time counts
// from the holder's last renewal.
type Handover struct {
	Fault     string
	TTL, Took time.Duration
}

// Final is the last record of a complete history. Every watcher must have reached Revision.
type Final struct {
	Revision           int64
	Watchers           []string
	Hashes             map[int]uint32 // Maps each member to its HashKV result at Revision.
	SnapshotsInstalled int
}

// Writer appends records to a file, each with one write, so that goroutines and processes need no lock.
type Writer struct{ file *os.File }

// Append opens a history file for appending, and creates it if needed.
func Append(path string) (*Writer, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	return &Writer{file}, err
}

func (w *Writer) Write(record Record) error { return json.NewEncoder(w.file).Encode(record) }

// ForEach passes the records of a history to visit, in the order in which they were written.
func ForEach(input io.Reader, visit func(Record)) error {
	decoder := json.NewDecoder(input)
	decoder.DisallowUnknownFields()
	for line := 1; ; line++ {
		var record Record
		if err := decoder.Decode(&record); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("line %d is not a record of a history: %w", line, err)
		}
		visit(record)
	}
}
