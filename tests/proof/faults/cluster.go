package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	spareHosts = 2 // For members that join and leave within one fault.
	adminLimit = 10 * time.Second
)

// cluster is the members, their network and the lab's own connections to them.
type cluster struct {
	network *network
	members []*member // The voters and observers. Every fault restores this set of hosts when it ends.
	spares  []*member
	admin   *client
	// noDisks is the reason why disk images cannot be used, or nil. Without them the members use plain directories.
	noDisks error
}

func hostRange(count int) []host {
	hosts := make([]host, count)
	for i := range hosts {
		hosts[i] = host(i + 1)
	}
	return hosts
}

func hostsOf(members ...*member) []host {
	var hosts []host
	for _, m := range members {
		hosts = append(hosts, m.host)
	}
	return hosts
}

func initialCluster(members []*member) string {
	var entries []string
	for _, m := range members {
		entries = append(entries, m.name()+"="+m.peerURL())
	}
	return strings.Join(entries, ",")
}

func startCluster(o *options, record recorder) *cluster {
	hosts := hostRange(o.Members + o.Observers + spareHosts)
	network, err := newNetwork(hosts)
	if err != nil {
		skip("cannot build the lab's network: %v", err)
	}
	c := &cluster{network: network, admin: newClient("admin", labHost, hosts, o, record)}
	for i, h := range hosts {
		m := &member{host: h, options: o, record: record}
		must(os.Mkdir(m.home(), 0o755))
		if o.ClockLibrary != "" {
			m.shiftClock(0)
		}
		if i >= o.Members+o.Observers {
			c.spares = append(c.spares, m)
			continue
		}
		m.observes = i >= o.Members
		c.members = append(c.members, m)
		if c.noDisks == nil {
			m.disk, c.noDisks = newDisk(m.home())
		}
	}
	for _, m := range c.voters() {
		m.initialCluster = initialCluster(c.voters())
		m.start()
	}
	if err := c.startObservers(); err != nil {
		exit(exitViolation, "%v", err)
	}
	return c
}

func (c *cluster) except(excluded ...*member) []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(m *member) bool { return slices.Contains(excluded, m) })
}

// startedExcept returns all other members that have ever been started, which omits observers not yet added.
func (c *cluster) startedExcept(excluded *member) []*member {
	return slices.DeleteFunc(c.except(excluded), func(m *member) bool { return m.process == nil })
}

func (c *cluster) maintenance(m *member) pb.MaintenanceClient {
	return pb.NewMaintenanceClient(c.admin.connections[m.host])
}

// findLeader returns the candidate that claims to lead in the highest term.
func (c *cluster) findLeader(candidates []*member) (leader *member, err error) {
	err = retry("find a leader", 3*time.Second, func(ctx context.Context) error {
		var term uint64
		problem := errors.New("no member claims to lead")
		for _, m := range candidates {
			status, err := c.maintenance(m).Status(ctx, &pb.StatusRequest{})
			if err != nil {
				problem = err
			} else if status.Leader == status.Header.MemberId && status.RaftTerm > term {
				leader, term = m, status.RaftTerm
			}
		}
		if leader == nil {
			return problem
		}
		return nil
	})
	return leader, err
}

func (c *cluster) moveLeader(ctx context.Context, candidates []*member, target *pb.Member) error {
	leader, err := c.findLeader(candidates)
	if err == nil {
		_, err = c.maintenance(leader).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: target.GetID()})
	}
	return err
}

// changeMembers retries change until it returns nil. Each attempt gets m's current entry in the member list, or nil.
func (c *cluster) changeMembers(goal string, m *member,
	change func(context.Context, pb.ClusterClient, *pb.Member) error) error {
	return retry(goal, adminLimit, func(ctx context.Context) error {
		service := pb.NewClusterClient(c.admin.connections[pick(c.admin.random, c.startedExcept(m)).host])
		list, err := service.MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
		if err != nil {
			return err
		}
		for _, listed := range list.Members {
			if slices.Contains(listed.PeerURLs, m.peerURL()) {
				return change(ctx, service, listed)
			}
		}
		return change(ctx, service, nil)
	})
}

// remove takes a member out of the cluster, and deletes its data once it has ended.
func (c *cluster) remove(m *member) error {
	m.process.mayRefuse.Store(true)
	err := c.changeMembers(fmt.Sprint("remove ", m), m,
		func(ctx context.Context, service pb.ClusterClient, listed *pb.Member) (err error) {
			if listed != nil {
				_, err = service.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: listed.ID})
			}
			return err
		})
	m.killAfter(3 * time.Second)
	must(os.RemoveAll(m.dataDir()))
	return err
}

// add lets a host join as a new member beside the present ones.
func (c *cluster) add(m *member, present []*member) error {
	m.generation++
	err := c.changeMembers(fmt.Sprint("add ", m), m,
		func(ctx context.Context, service pb.ClusterClient, listed *pb.Member) (err error) {
			if listed == nil && m.observes {
				err = run(m.options.Keelctl, "--endpoints", c.voters()[0].host.endpoint(),
					"member", "add", m.name(), "--observer", "--peer-urls", m.peerURL())
			} else if listed == nil {
				_, err = service.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: []string{m.peerURL()}})
			}
			return err
		})
	if err != nil {
		return err
	}
	return c.join(m, present)
}

// join starts a member that has been added, and waits until it is listed as started and not as a learner.
func (c *cluster) join(m *member, present []*member) error {
	m.initialCluster = initialCluster(append(slices.Clone(present), m))
	m.start()
	return c.changeMembers(fmt.Sprint("see ", m, " start"), m,
		func(_ context.Context, _ pb.ClusterClient, listed *pb.Member) error {
			if listed == nil || listed.IsLearner || len(listed.ClientURLs) == 0 {
				return fmt.Errorf("it is listed as %v", listed)
			}
			return nil
		})
}
