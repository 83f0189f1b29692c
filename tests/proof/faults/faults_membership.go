package main

// Faults after which a member needs a snapshot, or has to join again.

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"keel/faults/history"
)

// The bulk writes exceed the 64 MiB of log after which a member flushes its state and truncates its log.
const (
	bulkWrites     = 160
	bulkWriteBytes = 512 << 10
)

func catchUpBySnapshot(kills int) func(*injection) error {
	return func(in *injection) error {
		heal := in.isolate(follower(in), bothWays)
		in.markInjected()
		err := in.growLog(in.except(in.follower))
		time.Sleep(2 * time.Second)
		heal()
		for range kills {
			time.Sleep(in.random.seconds(0.1, 1))
			in.follower.kill()
			in.follower.start()
		}
		return err
	}
}

// growLog writes large entries. Most have a failing comparison, so they fill the log without causing watch events.
func (l *lab) growLog(members []*member) error {
	for i := range bulkWrites {
		err := retry("write a large value", adminLimit, func(ctx context.Context) error {
			put := l.admin.put(fmt.Sprint("bulk/", i/40))
			put.Padding = bulkWriteBytes
			call := &history.Call{Puts: []history.Put{put}}
			if i%40 != 0 {
				call.Compares = []history.Compare{{Key: "never written", Revision: 1}}
			}
			return l.admin.callMember(ctx, pick(l.admin.random, members).host, call)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// rejoinDamaged starts a member that has lost writes it had acknowledged. The checker verifies that the member
// serves nothing stale. Then the member is removed and added, as the operations manual says.
func (c *cluster) rejoinDamaged(m *member) error {
	m.startDamaged()
	m.killAfter(4 * time.Second)
	if err := c.remove(m); err != nil {
		return err
	}
	return c.add(m, c.except(m))
}

func wipe(who target) func(*injection) error {
	return func(in *injection) error {
		m := who(in)[0]
		m.kill()
		in.markInjected()
		must(os.RemoveAll(m.dataDir()))
		return in.rejoinDamaged(m)
	}
}

func oldCopy(in *injection) error {
	m := in.follower
	backup := m.dataDir() + ".old"
	m.kill()
	in.markInjected()
	must(run("cp", "-a", m.dataDir(), backup))
	m.start()
	if err := in.awaitWrites(m); err != nil {
		return err
	}
	time.Sleep(time.Second)
	m.kill()
	must(os.RemoveAll(m.dataDir()))
	must(os.Rename(backup, m.dataDir()))
	return in.rejoinDamaged(m)
}

func growAndShrink(in *injection) error {
	in.markInjected()
	present := slices.Clone(in.members)
	for _, spare := range in.spares {
		if err := in.add(spare, present); err != nil {
			return err
		}
		present = append(present, spare)
	}
	successor := in.spares[0]
	err := in.changeMembers(fmt.Sprint("make ", successor, " the leader"), successor,
		func(ctx context.Context, _ pb.ClusterClient, listed *pb.Member) error {
			return in.moveLeader(ctx, present, listed)
		})
	for _, spare := range in.spares {
		if err == nil {
			err = in.remove(spare)
		}
	}
	return err
}

// replace removes a member, and adds a new member on the same host.
func replace(who target, dead bool) func(*injection) error {
	return func(in *injection) error {
		m := who(in)[0]
		m.process.mayRefuse.Store(true)
		if dead {
			m.kill()
		}
		in.markInjected()
		var endpoints []string
		for _, other := range in.except(m) {
			endpoints = append(endpoints, other.host.endpoint())
		}
		oldName := m.name()
		m.generation++
		err := in.changeMembers("replace "+oldName, m, func(_ context.Context, _ pb.ClusterClient, listed *pb.Member) error {
			if listed != nil {
				return nil
			}
			return run(in.options.Keelctl, "--endpoints", strings.Join(endpoints, ","),
				"member", "replace", oldName, m.peerURL(), "--name", m.name())
		})
		if err != nil {
			return err
		}
		m.killAfter(time.Second)
		must(os.RemoveAll(m.dataDir()))
		return in.join(m, in.except(m))
	}
}
