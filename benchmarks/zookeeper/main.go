// Measures ZooKeeper's protocol on Keel and on ZooKeeper. scripts/bench-zookeeper runs it.
package main

import (
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	callers   = 60
	nodes     = 1000
	roundTime = 2 * time.Second
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func value() []byte {
	bytes := make([]byte, 100)
	rand.Read(bytes)
	return bytes
}

func path(n int) string { return fmt.Sprint("/node-", n%nodes) }

func write(client *zk.Conn, n int) error {
	_, err := client.Set(path(n), value(), -1)
	return err
}

func read(client *zk.Conn, n int) error {
	_, _, err := client.Get(path(n))
	return err
}

func connect(addresses ...string) *zk.Conn {
	client, _, err := zk.Connect(addresses, 40*time.Second, zk.WithLogger(log.New(io.Discard, "", 0)))
	check(err)
	_, err = client.Sync("/")
	check(err)
	return client
}

func inParallel(count int, work func(i int)) {
	var group sync.WaitGroup
	group.Add(count)
	for i := 0; i < count; i++ {
		go func(i int) {
			work(i)
			group.Done()
		}(i)
	}
	group.Wait()
}

// rate spreads the callers evenly over the sessions, and those over the members. Each caller waits for its answer.
func rate(sessions int, request func(*zk.Conn, int) error) func(*cluster) float64 {
	return func(c *cluster) float64 {
		clients := make([]*zk.Conn, sessions)
		for i := range clients {
			clients[i] = connect(c.addresses[i%3])
			defer clients[i].Close()
		}
		var count atomic.Int64
		began := time.Now()
		inParallel(callers, func(i int) {
			for time.Since(began) < roundTime {
				check(request(clients[i%sessions], int(count.Add(1))))
			}
		})
		return float64(count.Load()) / time.Since(began).Seconds()
	}
}

// pause kills the leader under twelve sessions that write 50 times a second. It returns the milliseconds until the
// last of them has written again.
func pause(c *cluster) float64 {
	leader := c.leader()
	clients := make([]*zk.Conn, 12)
	for i := range clients {
		clients[i] = connect(c.addresses...)
		defer clients[i].Close()
	}
	var isDead atomic.Bool
	killed := time.Now().Add(500 * time.Millisecond)
	time.AfterFunc(time.Until(killed), func() {
		c.kill(leader)
		isDead.Store(true)
	})
	inParallel(len(clients), func(i int) {
		for session := clients[i].SessionID(); ; time.Sleep(20 * time.Millisecond) {
			wasDead := isDead.Load()
			err := write(clients[i], i)
			if clients[i].SessionID() != session || time.Since(killed) > time.Minute {
				panic("a session did not go on")
			}
			if wasDead && err == nil {
				return
			}
		}
	})
	took := time.Since(killed)
	c.start(leader)
	c.leader()
	return float64(took.Milliseconds())
}

func createChildren(client *zk.Conn, parent string) {
	creates := make([]any, nodes)
	for n := range creates {
		creates[n] = &zk.CreateRequest{Path: parent + path(n), Data: value(), Acl: zk.WorldACL(zk.PermAll)}
	}
	_, err := client.Multi(creates...)
	check(err)
}

func fill(c *cluster) float64 {
	client := connect(c.addresses...)
	defer client.Close()
	for n := 0; n < nodes; n++ {
		createChildren(client, path(n))
	}
	time.Sleep(15 * time.Second)
	return c.megabytes()
}

func main() {
	dir, err := os.MkdirTemp("", "keel-bench-")
	check(err)
	defer os.RemoveAll(dir)
	clusters := []*cluster{keelCluster(os.Args[1], dir), zooKeeperCluster(os.Args[2], dir)}
	for _, c := range clusters {
		defer c.kill(0, 1, 2)
		client := connect(c.addresses[c.leader()])
		createChildren(client, "")
		client.Close()
	}
	// The rounds alternate. The first ones let Java compile, and do not count.
	row := func(name string, warmUps, rounds int, measure func(*cluster) float64) {
		var figures [2][]float64
		for round := 0; round < 2*(warmUps+rounds); round++ {
			figures[round%2] = append(figures[round%2], measure(clusters[round%2]))
		}
		fmt.Fprintf(os.Stderr, "%s: %.0f\n", name, figures)
		slices.Sort(figures[0][warmUps:])
		slices.Sort(figures[1][warmUps:])
		keel, zooKeeper := figures[0][warmUps+rounds/2], figures[1][warmUps+rounds/2]
		fmt.Printf("| %s | %.0f | %.0f | %.2f |\n", name, keel, zooKeeper, keel/zooKeeper)
	}
	fmt.Println("| | Keel | ZooKeeper | ratio |\n| --- | ---: | ---: | ---: |")
	row("writes a second, 60 sessions", 12, 5, rate(callers, write))
	row("writes a second, 3 sessions that pipeline", 2, 5, rate(3, write))
	row("reads a second, 60 sessions", 3, 5, rate(callers, read))
	row("ms from the leader's death until all sessions write again", 0, 5, pause)
	row("resident MB of a member with a million nodes", 0, 1, fill)
}
