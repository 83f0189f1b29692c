package main

// The clients of the KV and Watch services. All are paced, so that the lab can run beside other tests.

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"keel/faults/history"
)

const (
	registerPrefix = "register/"
	registerCount  = 8

	// Each member is probed at this interval, which bounds the precision of the measured times.
	probeInterval    = 60 * time.Millisecond
	probesPendingMax = 40
)

// useRegisters puts, deletes, reads and compares-and-swaps a few keys that all clients share.
func (c *client) useRegisters(ctx context.Context) {
	modRevisions := map[string]int64{} // The last seen revision of each key.
	newest := int64(1)
	for sleep(ctx, c.random.seconds(0, 0.15)) {
		order := c.random.Perm(registerCount)
		key, other := fmt.Sprint(registerPrefix, order[0]), fmt.Sprint(registerPrefix, order[1])
		compares := []history.Compare{{Key: key, Revision: modRevisions[key]}, {Key: other, Revision: modRevisions[other]}}
		all := history.Read{Key: registerPrefix, Prefix: true}
		var call *history.Call
		switch c.random.IntN(10) {
		case 0:
			call = c.write(c.put(key))
		case 1:
			call = c.call(&history.Call{Puts: []history.Put{c.put(key)}, Deletes: []string{other}})
		case 2, 3:
			call = c.call(&history.Call{Compares: compares[:1], Puts: []history.Put{c.put(key)}, Read: &history.Read{Key: key}})
		case 4:
			call = c.call(&history.Call{Compares: compares, Puts: []history.Put{c.put(key), c.put(other)}, Read: &all})
		case 5, 6:
			call = c.read(history.Read{Key: key})
		case 7:
			call = c.read(all)
		case 8:
			call = c.read(history.Read{Key: key, Serializable: true})
		case 9:
			call = c.read(history.Read{Key: key, Revision: max(1, newest-c.random.Int64N(400))})
		}
		newest = max(newest, call.Revision)
		for _, pair := range call.Pairs {
			modRevisions[pair.Key] = pair.ModRevision
		}
		if call.Wrote {
			for _, put := range call.Puts {
				modRevisions[put.Key] = call.Revision
			}
		}
	}
}

// probe measures when one member accepts writes. It writes at a fixed rate without waiting for responses.
type probe struct {
	*client
	lastAccepted atomic.Int64 // The start time of the last write that succeeded.
}

func (p *probe) run(ctx context.Context) {
	var writes sync.WaitGroup
	defer writes.Wait()
	pending := make(chan struct{}, probesPendingMax)
	for sleep(ctx, probeInterval) {
		pending <- struct{}{}
		writes.Go(func() {
			if call := p.write(p.put(p.name)); call.Wrote {
				p.lastAccepted.Store(int64(call.Start))
			}
			<-pending
		})
	}
}

// watcher watches all keys and records every message. It resumes as clients do, after the last event.
type watcher struct {
	*client
	position atomic.Int64 // The last revision received.
}

func (w *watcher) run(ctx context.Context) {
	w.position.Store(1)
	for sleep(ctx, 50*time.Millisecond) {
		w.moveOnAfter(w.watchOnce(ctx))
	}
}

func (w *watcher) watchOnce(ctx context.Context) error {
	// End the stream after a random time, so that a watcher does not stay with a member that is cut off.
	ctx, cancel := context.WithTimeout(ctx, w.random.seconds(2, 20))
	defer cancel()
	member := w.member()
	stream, err := pb.NewWatchClient(w.connections[member]).Watch(ctx)
	if err != nil {
		return err
	}
	create := &pb.WatchCreateRequest{Key: []byte{0}, RangeEnd: []byte{0}, StartRevision: w.position.Load() + 1}
	progress := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
	go func() { // Errors of Send are ignored, because Recv reports them too.
		stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
		for sleep(ctx, time.Second) {
			stream.Send(&pb.WatchRequest{RequestUnion: progress})
		}
	}()
	for {
		response, err := stream.Recv()
		if err != nil {
			return err
		}
		message := &history.WatchMessage{Watcher: w.name, Member: int(member), At: now()}
		position := w.position.Load()
		switch {
		case response.CompactRevision != 0:
			message.CompactRevision, position = response.CompactRevision, response.CompactRevision-1
		case response.Canceled:
			w.record.failure("member %d cancelled the watch of %s: %s", member, w.name, response.CancelReason)
			return context.Canceled
		case response.Created:
			continue
		case len(response.Events) == 0:
			message.Progress = response.Header.Revision
		}
		for _, event := range response.Events {
			message.Events = append(message.Events, history.Event{Pair: toPair(event.Kv), Deleted: event.Type == mvccpb.DELETE})
			position = event.Kv.ModRevision
		}
		w.record.add(history.Record{Watch: message})
		w.position.Store(position)
		if response.CompactRevision != 0 {
			return nil
		}
	}
}

// compactRegularly compacts at or just below the newest revision that any watcher has recorded. The checker therefore
// misses no event, but lagging members and watchers run into compacted revisions.
func (c *client) compactRegularly(ctx context.Context, recorded func() int64) {
	previous := int64(1)
	for sleep(ctx, c.random.seconds(0.5, 5)) {
		revision := recorded() - c.random.Int64N(50)
		if revision <= previous {
			continue
		}
		previous = revision
		compaction := &history.Compaction{Start: now(), Revision: revision}
		callCtx, cancel := context.WithTimeout(context.Background(), callLimit)
		_, err := pb.NewKVClient(c.connection()).Compact(callCtx,
			&pb.CompactionRequest{Revision: revision, Physical: c.random.IntN(2) == 0})
		cancel()
		compaction.End = now()
		if err != nil {
			compaction.Error = err.Error()
		}
		c.moveOnAfter(err)
		c.record.add(history.Record{Compaction: compaction})
	}
}
