package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keel/faults/history"
)

// lab is one run: it injects faults in turn into a cluster under load, and finally checks every member.
type lab struct {
	*cluster
	options *options
	record  recorder
	random  random

	clients  []*client // All clients except the lab's own and the lock holders.
	probes   map[host]*probe
	watchers []*watcher

	contenders contenders // Empty without -locks.
}

// tasks are goroutines that are stopped together.
type tasks struct {
	ctx    context.Context
	cancel context.CancelFunc
	group  sync.WaitGroup
}

func newTasks() *tasks {
	ctx, cancel := context.WithCancel(context.Background())
	return &tasks{ctx: ctx, cancel: cancel}
}

func (t *tasks) start(task func(context.Context)) { t.group.Go(func() { task(t.ctx) }) }

func (t *tasks) stop() {
	t.cancel()
	t.group.Wait()
}

func runLab(o *options) {
	deadline := now() + o.Duration
	record := newRecorder(o)
	l := &lab{cluster: startCluster(o, record), options: o, record: record, random: newRandom(o.Seed, "faults")}
	faults := l.availableFaults()
	workloads, watches := newTasks(), newTasks()
	if o.Locks {
		l.startContenders(workloads)
	} else {
		l.startWatchers(watches)
		l.startWorkloads(workloads)
	}

	err := l.injectUntil(deadline, faults)
	workloads.stop()
	var final *history.Final
	if err == nil {
		final, err = l.finish()
	}
	watches.stop()
	if err != nil {
		record.failure("%v", err)
	} else {
		record.add(history.Record{Final: final})
	}
}

func (l *lab) newClient(name string, source host, members ...*member) *client {
	c := newClient(name, source, hostsOf(members...), l.options, l.record)
	if source != labHost {
		l.clients = append(l.clients, c)
	}
	return c
}

func (l *lab) startWatchers(watches *tasks) {
	l.watchers = []*watcher{{client: l.newClient("watcher-roaming", clientsB, l.members...)}}
	for _, m := range l.members {
		l.watchers = append(l.watchers, &watcher{client: l.newClient(fmt.Sprint("watcher-", m), clientsA, m)})
	}
	for _, w := range l.watchers {
		watches.start(w.run)
	}
}

func (l *lab) startWorkloads(workloads *tasks) {
	l.probes = map[host]*probe{}
	for _, m := range l.members {
		l.probes[m.host] = &probe{client: l.newClient(fmt.Sprint("probe-", m), labHost, m)}
		workloads.start(l.probes[m.host].run)
		// Pin a client to each member, to catch a deposed leader that serves stale data.
		workloads.start(l.newClient(fmt.Sprint("pinned-", m), clientsA, m).useRegisters)
	}
	for i := range 3 {
		workloads.start(l.newClient(fmt.Sprint("roaming-", i), clientsB, l.members...).useRegisters)
		workloads.start(l.newClient(fmt.Sprint("lessee-a", i), clientsA, l.members[i]).abandonLeases)
		workloads.start(l.newClient(fmt.Sprint("lessee-b", i), clientsB, l.members...).abandonLeases)
		workloads.start(func(ctx context.Context) { runLockHolder(ctx, fmt.Sprint("holder-", i), l.options) })
	}
	compactor := l.newClient("compactor", clientsB, l.members...)
	workloads.start(func(ctx context.Context) { compactor.compactRegularly(ctx, l.newestRecorded) })
}

func (l *lab) newestRecorded() (revision int64) {
	for _, w := range l.watchers {
		revision = max(revision, w.position.Load())
	}
	return revision
}

// injectUntil runs rounds that each inject every fault once. It stops early if the cluster does not recover.
func (l *lab) injectUntil(deadline time.Duration, faults []fault) error {
	if err := errors.Join(l.awaitWrites(l.members...), l.contenders.awaitHolding()); err != nil {
		return err
	}
	for round := 0; l.options.Rounds == 0 || round < l.options.Rounds; round++ {
		for i, f := range shuffled(l.random, faults) {
			if err := l.inject(f); err != nil {
				return fmt.Errorf("%s (round %d, fault %d): %w", f.name, round+1, i+1, err)
			}
			if now() > deadline {
				return nil
			}
		}
	}
	return nil
}

func (l *lab) inject(f fault) error {
	time.Sleep(l.random.seconds(0.5, 2))
	leader, err := l.findLeader(l.members)
	if err != nil {
		return err
	}
	in := &injection{lab: l, leader: leader, follower: pick(l.random, l.except(append(l.observers(), leader)...))}
	if l.options.Observers > 0 {
		in.observer = pick(l.random, l.observers())
	}
	logf("%s (leader %v, follower %v)", f.name, in.leader, in.follower)
	in.times = history.Fault{Name: f.name, Start: now()}
	if err := f.inject(in); err != nil {
		return err
	}
	in.times.Healed = now()
	l.contenders.order(takeTurns)
	if err := errors.Join(l.awaitRecovery(), l.contenders.awaitHolding()); err != nil {
		return err
	}
	in.times.Recovered = now()
	l.record.add(history.Record{Fault: &in.times})
	return nil
}

// awaitRecovery waits until every member has served a write, a linearizable read and a lease renewal. All three are
// tested, because each takes a different path to the leader.
func (l *lab) awaitRecovery() error {
	if err := l.awaitWrites(l.members...); err != nil {
		return err
	}
	for _, m := range l.members {
		probe := l.probes[m.host]
		err := retry(fmt.Sprint("read and renew through ", m), callLimit, func(ctx context.Context) error {
			if err := probe.callMember(ctx, m.host, &history.Call{Read: &history.Read{Key: probe.name}}); err != nil {
				return err
			}
			lease, err := probe.grant(shortTTL)
			if err != nil {
				return err
			}
			return probe.renew(lease)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitWrites waits until each of the members has accepted a write that started after awaitWrites was called.
func (l *lab) awaitWrites(members ...*member) error {
	since := now()
	for _, m := range members {
		goal := fmt.Sprint("write through ", m)
		err := waitUntil(goal, func() bool { return l.probes[m.host].lastAccepted.Load() > int64(since) || !m.running() })
		if err != nil {
			return err
		}
		if !m.running() {
			return fmt.Errorf("could not %s, which has ended", goal)
		}
	}
	return nil
}

// finish waits for the leases to end, then reads everything from every member and takes the hashes.
func (l *lab) finish() (*history.Final, error) {
	logf("final checks")
	first := l.members[0]
	final := &history.Final{}
	err := errors.Join(
		retry("see every lease end", adminLimit, func(ctx context.Context) error {
			list, err := pb.NewLeaseClient(l.admin.connections[first.host]).LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
			if err == nil && len(list.Leases) > 0 {
				return fmt.Errorf("%v remain", list.Leases)
			}
			return err
		}),
		retry("see every alarm end", adminLimit, func(ctx context.Context) error {
			list, err := l.maintenance(first).Alarm(ctx, &pb.AlarmRequest{})
			if err == nil && len(list.Alarms) > 0 {
				return fmt.Errorf("%v remain", list.Alarms)
			}
			return err
		}),
		retry("write the last key", adminLimit, func(ctx context.Context) error {
			call := &history.Call{Puts: []history.Put{l.admin.put("last")}}
			err := l.admin.callMember(ctx, first.host, call)
			final.Revision = call.Revision
			return err
		}))
	if err != nil {
		return nil, err
	}
	for _, m := range l.members {
		final.SnapshotsInstalled += m.snapshotsInstalled()
		err = errors.Join(err, retry(fmt.Sprint("read all keys of ", m), adminLimit, func(ctx context.Context) error {
			return l.admin.callMember(ctx, m.host, &history.Call{Read: &history.Read{Prefix: true, Revision: final.Revision}})
		}))
	}
	for _, w := range l.watchers {
		final.Watchers = append(final.Watchers, w.name)
		caughtUp := func() bool { return w.position.Load() >= final.Revision }
		err = errors.Join(err, waitUntil("see the last key on "+w.name, caughtUp))
	}
	return final, errors.Join(err, retry("hash the members", adminLimit, func(ctx context.Context) error {
		final.Hashes = map[int]uint32{}
		compactRevisions := map[int64]bool{}
		for _, m := range l.members {
			response, err := l.maintenance(m).HashKV(ctx, &pb.HashKVRequest{Revision: final.Revision})
			if err != nil {
				return err
			}
			final.Hashes[int(m.host)], compactRevisions[response.CompactRevision] = response.Hash, true
		}
		if len(compactRevisions) > 1 {
			return fmt.Errorf("their compact revisions differ: %v", compactRevisions)
		}
		return nil
	}))
}
