package main

// Faults of observers and their feeders. A feeder is the member from which an observer replicates the log.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
)

func needsObservers(l *lab) error {
	if l.options.Observers == 0 {
		return errors.New("no -observers were asked for")
	}
	return nil
}

func needsObserversAndDisks(l *lab) error { return errors.Join(needsObservers(l), needsDisks(l)) }

func anObserver(in *injection) []*member { return []*member{in.observer} }

func (c *cluster) voters() []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return m.observes })
}

func (c *cluster) observers() []*member { return c.except(c.voters()...) }

// startObservers adds the observers to the running cluster. The first chooses which member to replicate from. The
// others are configured to replicate from each other in a cycle, which they must break to get any entries.
func (c *cluster) startObservers() error {
	observers := c.observers()
	for i, m := range observers {
		if i > 0 && len(observers) > 2 {
			m.replicateFrom = observers[1+i%(len(observers)-1)]
		}
	}
	for _, m := range observers {
		if err := c.add(m, c.voters()); err != nil {
			return err
		}
	}
	return nil
}

// feederOf returns the member from which observer m replicates, and waits until there is one.
func (c *cluster) feederOf(m *member) (feeder *member, err error) {
	err = retry(fmt.Sprint("find the feeder of ", m), adminLimit, func(ctx context.Context) error {
		text, err := exec.CommandContext(ctx, m.options.Keelctl, "--endpoints", m.host.endpoint(),
			"endpoint", "status", "-w", "json").Output()
		var rows []struct{ Status struct{ Feeder uint64 } }
		if err = errors.Join(err, json.Unmarshal(text, &rows)); err != nil {
			return err
		}
		for _, other := range c.except(m) {
			status, err := c.maintenance(other).Status(ctx, &pb.StatusRequest{})
			if err == nil && len(rows) == 1 && status.Header.MemberId == rows[0].Status.Feeder {
				feeder = other
				return nil
			}
		}
		return fmt.Errorf("its status is %s", text)
	})
	return feeder, err
}

// feederFailure disables the member that observer m replicates from (its feeder) until heal is called.
type feederFailure func(c *cluster, m, feeder *member) (heal func())

func killFeeder(_ *cluster, _, feeder *member) func() { return killAll([]*member{feeder}) }

func pauseFeeder(_ *cluster, _, feeder *member) func() {
	feeder.signal(unix.SIGSTOP)
	return func() { feeder.signal(unix.SIGCONT) }
}

// cutFeeder cuts the feeder off from all members except observer m, so that it still answers m but has no new entries.
func cutFeeder(c *cluster, m, feeder *member) func() {
	return c.network.partition(hostsOf(feeder), hostsOf(c.except(m, feeder)...))
}

// loseFeeder disables the member that an observer replicates from (its feeder), until the observer has switched to
// another and served a write.
func loseFeeder(fail feederFailure) func(*injection) error {
	return func(in *injection) error {
		feeder, err := in.feederOf(in.observer)
		if err != nil {
			return err
		}
		defer fail(in.cluster, in.observer, feeder)()
		in.markInjected()
		return in.awaitWrites(in.observer)
	}
}

// pauseObservers pauses all observers while the voters write enough to truncate the entries that the observers need.
func pauseObservers(in *injection) error {
	signalAll(in.observers(), unix.SIGSTOP)
	defer signalAll(in.observers(), unix.SIGCONT)
	in.markInjected()
	return in.growLog(in.voters())
}

// promoteObserver makes an observer the leader. Then its host joins as an observer again.
func promoteObserver(in *injection) error {
	m := in.observer
	in.markInjected()
	err := in.changeMembers(fmt.Sprint("promote ", m, " and make it the leader"), m,
		func(ctx context.Context, service pb.ClusterClient, listed *pb.Member) error {
			// Ignore a failed promotion if moveLeader succeeds, because an earlier attempt may have promoted m already.
			_, promotion := service.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: listed.GetID()})
			if err := in.moveLeader(ctx, in.members, listed); err != nil {
				return errors.Join(promotion, err)
			}
			return nil
		})
	if err == nil {
		err = in.remove(m)
	}
	if err != nil {
		return err
	}
	return in.add(m, in.except(m))
}
