package main

// The faults of -locks.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	consul "github.com/hashicorp/consul/api"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"

	"keel/faults/history"
)

const floodersPerProtocol = 16

func lockCatalog() []fault {
	common := []string{"kill-leader", "kill-all", "pause-leader", "pause-follower", "cut-leader", "cut-follower",
		"cut-leader-inbound", "power-all", "disk-full-leader", "damage-log", "damage-state", "clock-jumps"}
	advance := restoreWith("--advance-revision")
	return append(slices.DeleteFunc(slices.Clone(catalog), func(f fault) bool { return !slices.Contains(common, f.name) }), []fault{
		{name: "holder-pause", description: "the holders are stopped until their locks have passed on",
			inject: depose(pauseHolders)},
		{name: "holder-cut", description: "the holders reach no member", inject: depose(cutHolders)},
		{name: "holder-with-old-leader", description: "the holders are cut off together with the leader",
			inject: depose(strandHolders)},
		{name: "flood", description: "neighbours send requests in all protocols, and no lock may be lost",
			inject: spareHolders(flood)},
		{name: "full-store", description: "the alarm NOSPACE stands, and no lock may be lost", inject: spareHolders(noSpace)},
		{name: "restore", description: "a backup from before the holders' grants", inject: rollBack(advance, rest, leaveHolders)},
		{name: "restore-cut", description: "the same while the holders reach no member",
			inject: rollBack(advance, rest, cutHolders), early: true},
		{name: "restore-busy", description: "a backup with earlier holders and waiters",
			inject: rollBack(advance, takeTurns, leaveHolders)},
		{name: "recovery", description: "--force-new-cluster on a member that lacks the grants",
			inject: rollBack(forceNewCluster, takeTurns, leaveHolders), early: true},
		{name: "recovery-cut", description: "the same while the holders reach no member",
			inject: rollBack(forceNewCluster, rest, cutHolders)},
		{name: "rolling-upgrade", description: "down to -older-keeld and up again, one member after the other",
			inject: rollingUpgrade, needs: needsOlderKeeld},
		{name: "planted-revoke", description: "the leases of holders that are cut off are revoked",
			inject: depose(revokeLeases), needs: needsNaming},
		{name: "planted-restore", description: "a restore that keeps leases and revisions",
			inject: rollBack(restoreWith("--keep-leases"), rest, cutHolders), needs: needsNaming},
	}...)
}

func needsNaming(l *lab) error {
	if len(l.options.Faults) == 0 {
		return errors.New("it is meant to fail the run; name it in -faults")
	}
	return nil
}

func needsOlderKeeld(l *lab) error {
	if l.options.OlderKeeld == "" {
		return errors.New("no -older-keeld was given")
	}
	return nil
}

// trouble is what happens while `holders` have their locks.
type trouble func(in *injection, holders contenders) (heal func())

func leaveHolders(*injection, contenders) func() { return func() {} }

func pauseHolders(_ *injection, holders contenders) func() {
	holders.signal(unix.SIGSTOP)
	return func() { holders.signal(unix.SIGCONT) }
}

func cutHolders(in *injection, holders contenders) func() {
	return in.network.partition([]host{holders[0].host}, hostsOf(in.members...))
}

func strandHolders(in *injection, holders contenders) func() {
	return in.network.partition([]host{holders[0].host, in.leader.host}, hostsOf(in.except(in.leader)...))
}

func revokeLeases(in *injection, holders contenders) func() {
	heal := cutHolders(in, holders)
	service := pb.NewLeaseClient(in.admin.connections[in.leader.host])
	list, err := service.LeaseLeases(context.Background(), &pb.LeaseLeasesRequest{})
	must(err)
	for _, lease := range list.Leases {
		service.LeaseRevoke(context.Background(), &pb.LeaseRevokeRequest{ID: lease.ID})
	}
	return heal
}

func noSpace(in *injection, _ contenders) func() {
	set := func(action pb.AlarmRequest_AlarmAction) {
		must(retry("set the alarm", adminLimit, func(ctx context.Context) error {
			_, err := in.maintenance(in.leader).Alarm(ctx, &pb.AlarmRequest{Action: action, Alarm: pb.AlarmType_NOSPACE})
			return err
		}))
	}
	set(pb.AlarmRequest_ACTIVATE)
	return func() { set(pb.AlarmRequest_DEACTIVATE) }
}

func flood(in *injection, _ contenders) func() {
	flooders := newTasks()
	for i := range floodersPerProtocol {
		h := in.members[i%len(in.members)].host
		kv, tree := pb.NewKVClient(in.admin.connections[h]), connectZooKeeper([]host{h})
		agent, err := consul.NewClient(&consul.Config{Address: h.at(consulPort)})
		must(err)
		for _, request := range []func(){
			func() { kv.Put(flooders.ctx, &pb.PutRequest{Key: fmt.Append(nil, "/consul/flood/", i)}) },
			func() { agent.KV().List("flood/", nil) },
		} {
			flooders.start(func(ctx context.Context) {
				for ctx.Err() == nil {
					request()
				}
			})
		}
		flooders.start(func(ctx context.Context) {
			defer tree.Close()
			for n := 0; ctx.Err() == nil; n++ {
				tree.ExistsW(fmt.Sprint("/flood", n))
			}
		})
	}
	return flooders.stop
}

// seat gives the locks to one side, which keeps them for as long as it believes in them.
func (l *lab) seat() (holders, others contenders, err error) {
	holders, others = l.sides()
	holders.order(cling)
	return holders, others, holders.awaitHolding()
}

// depose keeps the trouble up until the other side has the locks. Its clients may be stuck at a member that is cut off,
// so the trouble also ends once the longest session has run out.
func depose(cause trouble) func(*injection) error {
	return func(in *injection) error {
		holders, others, err := in.seat()
		if err != nil {
			return err
		}
		defer cause(in, holders)()
		in.markInjected()
		return others.await("take over", func(last *history.Hold) bool {
			return last.At > in.times.Injected || now() > in.times.Injected+3*consulTTL
		})
	}
}

func spareHolders(cause trouble) func(*injection) error {
	return func(in *injection) error {
		holders, _, err := in.seat()
		if err != nil {
			return err
		}
		in.hold(consulTTL+time.Second, cause(in, holders))
		err = holders.awaitHolding()
		for _, c := range holders {
			if c.last.Load().Since > in.times.Injected {
				err = errors.Join(err, fmt.Errorf("%s lost its lock", c.name))
			}
		}
		return err
	}
}

// savepoint keeps the cluster's present state. Its result starts the killed members from that state.
type savepoint func(*injection) (goBack func() error, err error)

// rollBack undoes the grants of holders that cling to their locks. `order` is in force while the state is saved.
func rollBack(save savepoint, order string, cause trouble) func(*injection) error {
	return func(in *injection) error {
		in.contenders.order(order)
		err := in.contenders.await("rest", func(last *history.Hold) bool { return order != rest || now() > last.At+time.Second })
		if err != nil {
			return err
		}
		goBack, err := save(in)
		if err != nil {
			return err
		}
		holders, others, err := in.seat()
		if err != nil {
			return err
		}
		defer cause(in, holders)()
		for _, m := range in.members {
			m.kill()
		}
		in.markInjected()
		others.order(takeTurns)
		holders.order(lastCling)
		if err := goBack(); err != nil {
			return err
		}
		return others.awaitHolding()
	}
}

func (l *lab) keelctl(m *member, args ...string) error {
	return retry(strings.Join(args, " "), adminLimit, func(context.Context) error {
		return run(append([]string{l.options.Keelctl, "--endpoints", m.host.endpoint()}, args...)...)
	})
}

func restoreWith(flag string) savepoint {
	return func(in *injection) (func() error, error) {
		backup := filepath.Join(in.options.Work, "backup")
		return func() error {
			for _, m := range in.members {
				must(os.RemoveAll(m.dataDir()))
				m.initialCluster = initialCluster(in.members)
				if err := run(in.options.Keelctl, "snapshot", "restore", backup, flag, "--name", m.name(), "--data-dir", m.dataDir(),
					"--initial-cluster", m.initialCluster, "--initial-advertise-peer-urls", m.peerURL()); err != nil {
					return err
				}
				m.start()
			}
			return nil
		}, in.keelctl(in.leader, "snapshot", "save", backup)
	}
}

func forceNewCluster(in *injection) (func() error, error) {
	heir := in.follower
	heir.kill()
	return func() error {
		heir.launch(false, "--force-new-cluster")
		if err := in.awaitWrites(heir); err != nil {
			return err
		}
		// New locks must go on waiting after a crash.
		heir.kill()
		heir.start()
		present := []*member{heir}
		for _, m := range in.except(heir) {
			must(os.RemoveAll(m.dataDir()))
			if err := in.add(m, present); err != nil {
				return err
			}
			present = append(present, m)
		}
		return nil
	}, nil
}

func rollingUpgrade(in *injection) error {
	if err := in.keelctl(in.leader, "downgrade", "enable", in.options.OlderVersion); err != nil {
		return err
	}
	for _, program := range []string{in.options.OlderKeeld, in.options.Keeld} {
		for _, m := range in.members {
			if err := errors.Join(in.awaitWrites(in.members...), in.contenders.awaitHolding(), m.terminate()); err != nil {
				return err
			}
			in.markInjected()
			m.program = program
			m.start()
		}
	}
	return nil
}
