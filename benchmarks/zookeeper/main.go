// Runs one load of beside_zookeeper.py, and prints its figure. The arguments are LOAD NUMBER ADDRESSES...
package main

import (
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	callers   = 60
	nodes     = 1000
	roundTime = 2 * time.Second
)

var addresses = os.Args[3:]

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
	for i := range count {
		group.Go(func() { work(i) })
	}
	group.Wait()
}

// rate spreads the callers evenly over the sessions, and those over the members. Each caller waits for its answer.
func rate(sessions int, request func(*zk.Conn, int) error) float64 {
	clients := make([]*zk.Conn, sessions)
	for i := range clients {
		clients[i] = connect(addresses[i%3])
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

// pause kills the leader under twelve sessions that write 50 times a second. It returns the milliseconds until the
// last of them has written again.
func pause(leaderPid int) float64 {
	clients := make([]*zk.Conn, 12)
	for i := range clients {
		clients[i] = connect(addresses...)
		defer clients[i].Close()
	}
	var isDead atomic.Bool
	killed := time.Now().Add(500 * time.Millisecond)
	time.AfterFunc(time.Until(killed), func() {
		check(syscall.Kill(leaderPid, syscall.SIGKILL))
		for syscall.Kill(leaderPid, 0) == nil { // The caller reaps the process.
			time.Sleep(time.Millisecond)
		}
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
	return float64(time.Since(killed).Milliseconds())
}

func createChildren(client *zk.Conn, parent string) {
	creates := make([]any, nodes)
	for n := range creates {
		creates[n] = &zk.CreateRequest{Path: parent + path(n), Data: value(), Acl: zk.WorldACL(zk.PermAll)}
	}
	_, err := client.Multi(creates...)
	check(err)
}

// fill creates the children of the root if `parents` is 0, and otherwise those of so many of its children.
func fill(parents int) float64 {
	client := connect(addresses...)
	defer client.Close()
	if parents == 0 {
		createChildren(client, "")
	}
	for n := range parents {
		createChildren(client, path(n))
	}
	return 0
}

func main() {
	number, err := strconv.Atoi(os.Args[2])
	check(err)
	loads := map[string]func(int) float64{
		"write": func(sessions int) float64 { return rate(sessions, write) },
		"read":  func(sessions int) float64 { return rate(sessions, read) },
		"pause": pause,
		"fill":  fill,
	}
	fmt.Println(loads[os.Args[1]](number))
}
