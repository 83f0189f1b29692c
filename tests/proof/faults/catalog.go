package main

import (
	"cmp"
	"errors"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"keel/faults/history"
)

// fault is one entry of the catalog.
type fault struct {
	name        string
	description string
	// inject causes the fault and heals it. An error means that the cluster did not do what it must.
	inject func(*injection) error
	// needs returns an error if the fault cannot run in this lab. It is nil for a fault that can always run.
	needs func(*lab) error
	// early puts the fault at the start of each round, so that even a short run includes it.
	early bool
}

var catalog = []fault{
	{name: "kill-leader", description: "SIGKILL, then a restart", inject: kill(leader)},
	{name: "kill-follower", description: "SIGKILL, then a restart", inject: kill(follower)},
	{name: "kill-all", description: "SIGKILL of every member at once", inject: kill(everyMember)},
	{name: "pause-leader", description: "SIGSTOP for 1 to 5 s", inject: pause(leader), early: true},
	{name: "pause-follower", description: "SIGSTOP for 1 to 5 s", inject: pause(follower)},
	{name: "rolling-restart", description: "SIGTERM and a restart, one member after the other",
		inject: rollingRestart},

	{name: "cut-leader", description: "no packets to or from its peers", inject: cut(leader, bothWays), early: true},
	{name: "cut-leader-briefly", description: "the same for 1.2 to 1.6 s: healed around the election",
		inject: cutLeaderBriefly, early: true},
	{name: "cut-leader-inbound", description: "no packets from its peers", inject: cut(leader, inbound)},
	{name: "cut-leader-outbound", description: "no packets to its peers", inject: cut(leader, outbound)},
	{name: "cut-follower", description: "no packets to or from its peers", inject: cut(follower, bothWays)},
	{name: "cut-follower-inbound", description: "no packets from its peers", inject: cut(follower, inbound)},
	{name: "cut-follower-outbound", description: "no packets to its peers", inject: cut(follower, outbound)},
	{name: "cut-leader-link", description: "only the link between the leader and one follower", inject: cutLeaderLink},
	{name: "cut-follower-link", description: "only the link between two followers", inject: cutFollowerLink},
	{name: "flap-leader", description: "cut off and reconnected four times", inject: flap(leader)},
	{name: "flap-follower", description: "cut off and reconnected four times", inject: flap(follower)},
	{name: "packet-loss", description: "5 to 30 % of the packets between members", inject: packetLoss},
	{name: "latency", description: "10 to 100 ms with jitter on every member's link",
		inject: latency, needs: needsWirefilter},

	{name: "client-cut", description: "half of the clients reach no member", inject: clientCut, early: true},
	{name: "client-responses-lost", description: "requests arrive, responses do not",
		inject: clientResponsesLost, early: true},
	{name: "client-packet-loss", description: "30 % of the packets between clients and members",
		inject: clientPacketLoss},
	{name: "client-resets", description: "TCP resets during calls and watches", inject: clientResets},
	{name: "client-with-old-leader", description: "half of the clients are cut off together with the leader",
		inject: clientsWithOldLeader, early: true},

	{name: "power-leader", description: "writes that were not synced are lost",
		inject: powerLoss(leader), needs: needsDisks, early: true},
	{name: "power-follower", description: "writes that were not synced are lost",
		inject: powerLoss(follower), needs: needsDisks},
	{name: "power-all", description: "the same on every member at once",
		inject: powerLoss(everyMember), needs: needsDisks, early: true},
	{name: "power-last-copy", description: "the same on the only reachable member that has the newest writes",
		inject: powerLossOfLastCopy, needs: needsDisks, early: true},
	{name: "disk-stall-leader", description: "writes block for 1 to 5 s",
		inject: diskStall(leader), needs: needsDisks},
	{name: "disk-stall-follower", description: "writes block for 1 to 5 s",
		inject: diskStall(follower), needs: needsDisks},
	{name: "disk-full-leader", description: "no free space, also after the member has freed some",
		inject: diskFull(leader), needs: needsDisks},
	{name: "disk-full-follower", description: "no free space, also after the member has freed some",
		inject: diskFull(follower), needs: needsDisks},
	{name: "disk-full-then-kill", description: "a follower is killed while its disk is full",
		inject: diskFullThenKill, needs: needsDisks},

	{name: "damage-log", description: "a flipped bit or zeroes in the log of the killed leader",
		inject: damageAtRest(leader, corruptOneOf(logFiles)), needs: needsKeelctl},
	{name: "damage-state", description: "the same in a table or the manifest of a killed follower",
		inject: damageAtRest(follower, corruptOneOf(tableFiles, manifestFiles)), needs: needsKeelctl},
	{name: "damage-small-file", description: "the same in its member file, vote file or a CURRENT",
		inject: damageAtRest(follower, corruptOneOf("MEMBER*", "VOTE", "state/CURRENT", "state/gen-*/CURRENT")),
		needs:  needsKeelctl},
	{name: "damage-lost-files", description: "a killed follower loses its state, tables, manifest or member file",
		inject: damageAtRest(follower, loseOneOf("state", tableFiles, manifestFiles, "MEMBER")), needs: needsKeelctl},
	{name: "damage-running-leader", description: "damage to its log, a table or the manifest, then a scrub",
		inject: damageWhileRunning(leader), needs: needsKeelctl, early: true},
	{name: "damage-running-follower", description: "damage to its log, a table or the manifest, then a scrub",
		inject: damageWhileRunning(follower), needs: needsKeelctl},
	{name: "damage-last-write", description: "damage to it on the only reachable member that has the newest writes",
		inject: damageLastCopy(corruptLastWrite), needs: needsKeelctl},
	{name: "damage-lost-log", description: "that member loses its whole log",
		inject: damageLastCopy(loseOneOf("log/*")), needs: needsKeelctl, early: true},

	{name: "snapshot", description: "a follower is cut off until the log it needs is gone",
		inject: catchUpBySnapshot(0), early: true},
	{name: "snapshot-with-kills", description: "the same, and it is killed four times while it catches up",
		inject: catchUpBySnapshot(4)},
	{name: "wipe-leader", description: "restarted without its data, then removed and added", inject: wipe(leader)},
	{name: "wipe-follower", description: "restarted without its data, then removed and added", inject: wipe(follower)},
	{name: "old-copy", description: "a follower is restarted with an older copy of its data, then removed and added",
		inject: oldCopy},
	{name: "grow-and-shrink", description: "two members join, one of them leads, both are removed",
		inject: growAndShrink},
	{name: "replace-leader", description: "keelctl member replace of the running leader",
		inject: replace(leader, false), needs: needsKeelctl},
	{name: "replace-follower", description: "keelctl member replace of a dead follower",
		inject: replace(follower, true), needs: needsKeelctl},

	{name: "observer-kill", description: "SIGKILL, then a restart", inject: kill(anObserver), needs: needsObservers},
	{name: "observer-cut", description: "no packets to or from its peers",
		inject: cut(anObserver, bothWays), needs: needsObservers},
	{name: "observer-power", description: "writes that were not synced are lost",
		inject: powerLoss(anObserver), needs: needsObserversAndDisks},
	{name: "observer-disk-full", description: "no free space",
		inject: diskFull(anObserver), needs: needsObserversAndDisks},
	{name: "observer-pause-all", description: "SIGSTOP of all observers until the log they need is gone",
		inject: pauseObservers, needs: needsObservers},
	{name: "observer-wipe", description: "restarted without its data, then removed and added",
		inject: wipe(anObserver), needs: needsObservers},
	{name: "observer-damage", description: "restarted without its log or its state",
		inject: damageAtRest(anObserver, loseOneOf("log/*", "state")), needs: needsObservers},
	{name: "observer-promote", description: "promoted, made the leader, removed, and added as an observer",
		inject: promoteObserver, needs: needsObservers},
	{name: "observer-feeder-kill", description: "its feeder is dead until the observer serves again",
		inject: loseFeeder(killFeeder), needs: needsObservers},
	{name: "observer-feeder-pause", description: "its feeder is stopped until the observer serves again",
		inject: loseFeeder(pauseFeeder), needs: needsObservers},
	{name: "observer-feeder-cut", description: "its feeder reaches nobody else until the observer serves again",
		inject: loseFeeder(cutFeeder), needs: needsObservers},

	{name: "clock-jumps", description: "every wall clock jumps by up to an hour, again and again",
		inject: clockJumps, needs: needsClockLibrary},
	{name: "overlap", description: "a network fault, and a kill, pause or power loss during it",
		inject: overlap, early: true},

	{name: "handover-kill", description: "a lock holder dies, 20 s later the leader is killed",
		inject: handover(killLeader), early: true},
	{name: "handover-cut", description: "a lock holder dies, 20 s later the leader is cut off",
		inject: handover(cutLeader)},
}

func needsDisks(l *lab) error { return l.noDisks }

func needsWirefilter(*lab) error {
	_, noSwitch := exec.LookPath("vde_switch")
	_, noFilter := exec.LookPath("wirefilter")
	_, noTap := os.Stat("/dev/net/tun")
	return cmp.Or(noSwitch, noFilter, noTap)
}

func needsKeelctl(l *lab) error {
	if l.options.Keelctl == "" {
		return errors.New("keelctl was not found; name it with -keelctl")
	}
	return nil
}

func needsClockLibrary(l *lab) error {
	if l.options.ClockLibrary == "" {
		return errors.New("no -clock-library was given")
	}
	return nil
}

// availableFaults returns the faults that can run here, and logs the rest. It exits if a requested one cannot run.
func (l *lab) availableFaults() (faults []fault) {
	for _, f := range l.options.catalog() {
		named := slices.Contains(l.options.Faults, f.name)
		if !named && len(l.options.Faults) > 0 {
			continue
		}
		if f.needs != nil {
			if err := f.needs(l); err != nil && named {
				exit(exitError, "%s is not possible: %v", f.name, err)
			} else if err != nil {
				logf("leaving out %s: %v", f.name, err)
				continue
			}
		}
		faults = append(faults, f)
	}
	return faults
}

// shuffled returns the faults in random order, with the early ones first.
func shuffled(r random, faults []fault) []fault {
	var early, late []fault
	for _, i := range r.Perm(len(faults)) {
		if faults[i].early {
			early = append(early, faults[i])
		} else {
			late = append(late, faults[i])
		}
	}
	return append(early, late...)
}

// injection is one occurrence of a fault. Its leader, follower and observer had those roles just before the fault.
type injection struct {
	*lab
	leader, follower *member
	observer         *member // Nil without observers.
	times            history.Fault
	marked           sync.Once
}

// target selects the members that a fault hits.
type target func(*injection) []*member

func leader(in *injection) []*member      { return []*member{in.leader} }
func follower(in *injection) []*member    { return []*member{in.follower} }
func everyMember(in *injection) []*member { return in.members }

// otherVoters returns all voters except in.leader and in.follower.
func (in *injection) otherVoters() []*member {
	return in.except(append(in.observers(), in.leader, in.follower)...)
}

// markInjected notes that the fault is in force. Only the first call counts.
func (in *injection) markInjected() { in.marked.Do(func() { in.times.Injected = now() }) }

// hold leaves the fault in force for a while, then heals it.
func (in *injection) hold(duration time.Duration, heal func()) error {
	in.markInjected()
	time.Sleep(duration)
	heal()
	return nil
}

// outage is the usual length of a fault: from about one election timeout to several.
func (in *injection) outage() time.Duration { return in.random.seconds(1, 5) }

// overlap combines two faults, which may hit the same member or together take the quorum away.
func overlap(in *injection) error {
	victim := pick(in.random, []target{leader, follower})
	isolated := pick(in.random, []target{leader, follower})
	network := pick(in.random, []func(*injection) error{cut(isolated, bothWays), cut(isolated, inbound),
		cut(isolated, outbound), flap(isolated), cutLeaderLink, packetLoss, clientsWithOldLeader, clientResponsesLost})
	processFaults := []func(*injection) error{kill(victim), pause(victim)}
	if in.noDisks == nil {
		processFaults = append(processFaults, powerLoss(victim), diskStall(victim))
	}
	process, delay := pick(in.random, processFaults), in.random.seconds(0, 2)
	networkResult := make(chan error)
	go func() { networkResult <- network(in) }()
	time.Sleep(delay)
	return errors.Join(process(in), <-networkResult)
}
