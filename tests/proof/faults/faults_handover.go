package main

// These faults check that a leader change does not extend leases. A lock holder with a TTL of 30 s dies, and the leader
// fails 20 s later. The lock must pass on 30 s after the holder's death, not 30 s after the election.

import (
	"context"
	"fmt"
	"time"

	"keel/faults/history"
)

const (
	handoverTTL   = 30 * time.Second
	leaderFailsAt = 20 * time.Second
	handoverLimit = 32 * time.Second
	waiterTTL     = 75 * time.Second // The waiter does not renew.
	// A slow handover is retried. Machine load may delay one attempt, but a wrongly extended lease delays all of them.
	handoverAttempts = 3
)

// leaderFailure makes the leader unavailable until heal is called.
type leaderFailure func(c *cluster, leader *member) (heal func())

func killLeader(_ *cluster, leader *member) func() { return killAll([]*member{leader}) }
func cutLeader(c *cluster, leader *member) func()  { return c.isolate([]*member{leader}, bothWays) }

func handover(fail leaderFailure) func(*injection) error {
	return func(in *injection) error {
		for range handoverAttempts {
			took, err := in.measureHandover(fail)
			if err != nil {
				return err
			}
			in.record.add(history.Record{Handover: &history.Handover{Fault: in.times.Name, TTL: handoverTTL, Took: took}})
			if took <= handoverLimit {
				return nil
			}
			logf("the handover took %v", took)
			if err := in.awaitWrites(in.members...); err != nil {
				return err
			}
		}
		return fmt.Errorf("a dead client kept its lock of %v for more than %v, %d times in a row",
			handoverTTL, handoverLimit, handoverAttempts)
	}
}

// measureHandover returns the time from the holder's last renewal until the waiter has the lock.
func (in *injection) measureHandover(fail leaderFailure) (time.Duration, error) {
	client := in.newClient("handover", labHost, in.members...)
	defer client.close()
	holder, err := client.grantPatiently(handoverTTL)
	if err != nil {
		return 0, err
	}
	name := fmt.Sprint("handover-", holder.ID)
	if err := client.lockPatiently(name, holder); err != nil {
		return 0, err
	}
	// Renew well after the grant. If a new leader wrongly counts the TTL from the grant, the lease ends measurably
	// early.
	time.Sleep(2 * time.Second)
	if err := retry("renew a lease", callLimit, func(context.Context) error { return client.renew(holder) }); err != nil {
		return 0, err
	}
	in.record.add(history.Record{Lease: holder})
	waiter, err := client.grantPatiently(waiterTTL)
	if err != nil {
		return 0, err
	}

	time.Sleep(holder.Renewed + leaderFailsAt - now())
	leader, err := in.findLeader(in.members)
	if err != nil {
		return 0, err
	}
	defer fail(in.cluster, leader)()
	in.markInjected()
	survivors := in.newClient("successor", labHost, in.except(leader)...)
	defer survivors.close()
	if err := survivors.lockPatiently(name, waiter); err != nil {
		return 0, err
	}
	took := now() - holder.Renewed
	if took < handoverTTL {
		return 0, fmt.Errorf("a lock of %v was granted again %v after its holder's last renewal", handoverTTL, took)
	}
	survivors.revoke(waiter) // If this fails, the lease expires.
	return took, nil
}

func (c *client) grantPatiently(ttl time.Duration) (lease *history.Lease, err error) {
	err = retry("grant a lease", callLimit, func(context.Context) (err error) {
		lease, err = c.grant(ttl)
		return err
	})
	return lease, err
}

func (c *client) lockPatiently(name string, lease *history.Lease) error {
	return retry("get the lock "+name, patience, func(ctx context.Context) (err error) {
		lease.Key, err = c.lock(ctx, name, lease)
		return err
	})
}
