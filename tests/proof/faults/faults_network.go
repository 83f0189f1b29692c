package main

import (
	"slices"
	"time"
)

type direction int

const (
	inbound direction = 1 << iota
	outbound
	bothWays = inbound | outbound
)

// isolate cuts members off from their peers. Clients still reach them.
func (c *cluster) isolate(members []*member, way direction) (heal func()) {
	isolated, peers := hostsOf(members...), hostsOf(c.except(members...)...)
	var conditions []string
	if way&inbound != 0 {
		conditions = append(conditions, packets(peers, isolated))
	}
	if way&outbound != 0 {
		conditions = append(conditions, packets(isolated, peers))
	}
	return c.network.drop(conditions...)
}

func cut(who target, way direction) func(*injection) error {
	return func(in *injection) error { return in.hold(in.outage(), in.isolate(who(in), way)) }
}

// cutLeaderBriefly isolates the leader just long enough for it to step down, often before another is elected. TCP then
// delivers the delayed heartbeats of a member that no longer leads.
func cutLeaderBriefly(in *injection) error {
	return in.hold(in.random.seconds(1.2, 1.6), in.isolate(leader(in), bothWays))
}

func cutLeaderLink(in *injection) error {
	return in.hold(in.outage(), in.network.partition(hostsOf(in.leader), hostsOf(in.follower)))
}

func cutFollowerLink(in *injection) error {
	other := pick(in.random, in.otherVoters())
	return in.hold(in.outage(), in.network.partition(hostsOf(other), hostsOf(in.follower)))
}

func flap(who target) func(*injection) error {
	return func(in *injection) error {
		period := in.random.seconds(0.3, 1.1)
		for i := range 4 {
			if i > 0 {
				time.Sleep(period)
			}
			in.hold(period, in.isolate(who(in), bothWays))
		}
		return nil
	}
}

func packetLoss(in *injection) error {
	members := hostsOf(in.members...)
	return in.hold(in.outage(), in.network.drop(percentOf(5+in.random.IntN(26), packets(members, members))))
}

func latency(in *injection) error {
	mean := in.random.seconds(0.01, 0.1)
	var heals []func()
	for _, m := range in.members {
		heals = append(heals, in.network.delay(m.host, mean, mean/2))
	}
	return in.hold(in.outage(), func() {
		for _, heal := range heals {
			heal()
		}
	})
}

func (in *injection) halfOfClients() []host {
	return []host{pick(in.random, []host{clientsA, clientsB})}
}

func clientCut(in *injection) error {
	return in.hold(in.outage(), in.network.partition(in.halfOfClients(), hostsOf(in.members...)))
}

func clientResponsesLost(in *injection) error {
	return in.hold(callLimit+in.random.seconds(0, 2), in.network.drop(packets(hostsOf(in.members...), in.halfOfClients())))
}

func clientPacketLoss(in *injection) error {
	members, clients := hostsOf(in.members...), []host{clientsA, clientsB}
	return in.hold(in.outage(),
		in.network.drop(percentOf(30, packets(members, clients)), percentOf(30, packets(clients, members))))
}

func clientResets(in *injection) error {
	in.markInjected()
	for range 10 {
		for _, c := range in.clients {
			c.resetConnections()
		}
		time.Sleep(in.random.seconds(0.1, 0.4))
	}
	return nil
}

// clientsWithOldLeader cuts the leader and some clients off from the rest. Only the majority side may make progress.
func clientsWithOldLeader(in *injection) error {
	minority := []host{in.leader.host, clientsA}
	majority := slices.Concat(hostsOf(in.except(in.leader)...), []host{clientsB})
	return in.hold(in.random.seconds(3, 6), in.network.partition(minority, majority))
}
