package main

import (
	"time"

	"golang.org/x/sys/unix"
)

// cutPower simulates a power loss of the members. It stops their processes first, so that they see no disk errors.
// Peers and clients get no TCP reset until restore is called.
func (c *cluster) cutPower(members []*member) (restore func()) {
	signalAll(members, unix.SIGSTOP)
	for _, m := range members {
		m.awaitStopped()
		m.disk.cutPower()
	}
	others := append(hostsOf(c.except(members...)...), labHost, clientsA, clientsB)
	reconnect := c.network.partition(hostsOf(members...), others)
	signalAll(members, unix.SIGKILL)
	return func() {
		for _, m := range members {
			m.kill()
			m.disk.restorePower()
		}
		reconnect()
		for _, m := range members {
			m.start()
		}
	}
}

func powerLoss(who target) func(*injection) error {
	return func(in *injection) error { return in.hold(in.random.seconds(0, 3), in.cutPower(who(in))) }
}

// letMinorityLag isolates a minority while the majority commits. It returns the majority, except in.follower.
func (in *injection) letMinorityLag() (current []*member, heal func()) {
	others := in.otherVoters()
	lagging := others[:in.options.Members/2]
	heal = in.isolate(lagging, bothWays)
	time.Sleep(in.random.seconds(0.5, 1.5))
	return append(leader(in), others[len(lagging):]...), heal
}

// powerLossOfLastCopy checks that a follower's acknowledged writes survive a power loss. A minority lags while the
// others commit. Then the follower loses power and forms a quorum with only that minority, so that nobody can hide a
// loss by replicating the writes again.
func powerLossOfLastCopy(in *injection) error {
	current, healLagging := in.letMinorityLag()
	restore := in.cutPower(follower(in))
	in.markInjected()
	defer in.isolate(current, bothWays)()
	healLagging()
	restore()
	return in.awaitWrites(in.follower)
}

func diskStall(who target) func(*injection) error {
	return func(in *injection) error { return in.hold(in.outage(), who(in)[0].disk.freeze()) }
}

func diskFull(who target) func(*injection) error {
	return func(in *injection) error {
		disk := who(in)[0].disk
		defer disk.unfill()
		for range 10 + in.random.IntN(15) {
			disk.fill()
			in.markInjected()
			time.Sleep(200 * time.Millisecond)
		}
		return nil
	}
}

func diskFullThenKill(in *injection) error {
	in.follower.disk.fill()
	in.markInjected()
	time.Sleep(2 * time.Second)
	in.follower.kill()
	// The other members must accept writes, because they have free space and form a quorum.
	err := in.awaitWrites(in.except(in.follower)...)
	in.follower.disk.unfill()
	in.follower.start()
	return err
}
