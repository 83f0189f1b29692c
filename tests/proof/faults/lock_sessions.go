package main

// The lock of each protocol, used as docs/safe-locks.md says. The holders of other clients than the library rely only
// on their renewals and their own clock, which is the weakest use that the page allows.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os/exec"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
	consul "github.com/hashicorp/consul/api"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const (
	sessionTTL      = 6 * time.Second
	consulTTL       = 10 * time.Second // The least that Consul's API takes.
	renewalInterval = 500 * time.Millisecond

	etcdPort, consulPort, zooKeeperPort = 2379, 8500, 2181
)

var errSessionEnded = errors.New("the session has ended")

// lockSession takes one lock again and again. It is closed after any error, also one of its opening.
type lockSession struct {
	// acquire has no time limit, so that a waiter which is never woken fails the run.
	acquire func() (token, count int64, err error)
	holds   func() bool
	release func() error
	closers []func()
}

var protocols = map[string]func(*lockSession, *options, []host) error{
	"library": openLibrary, "etcd": openEtcd, "consul": openConsul, "zookeeper": openZooKeeper,
}

func (s *lockSession) onClose(closer func()) { s.closers = append([]func(){closer}, s.closers...) }

// keepRenewing sets holds: a session lasts for ttl after an acknowledged renewal was sent. The returned context ends
// when the cluster says that the session has.
func (s *lockSession) keepRenewing(ttl time.Duration, renew func(context.Context) error) context.Context {
	alive, end := context.WithCancel(context.Background())
	s.onClose(end)
	var until atomic.Int64
	s.holds = func() bool { return alive.Err() == nil && int64(now()) < until.Load() }
	attempt := func() {
		ctx, cancel := context.WithTimeout(alive, callLimit)
		defer cancel()
		sent := now()
		if err := renew(ctx); err == nil {
			until.Store(int64(sent + ttl))
		} else if errors.Is(err, errSessionEnded) || errors.Is(err, rpctypes.ErrLeaseNotFound) {
			end()
		}
	}
	attempt()
	go func() {
		for sleep(alive, renewalInterval) {
			attempt()
		}
	}()
	return alive
}

func (h host) at(port int) string { return fmt.Sprint(h.address(), ":", port) }

func addresses(hosts []host, port int) (all []string) {
	for _, h := range hosts {
		all = append(all, h.at(port))
	}
	return all
}

func openLibrary(s *lockSession, o *options, members []host) error {
	program := exec.Command(o.LibraryHolder, fmt.Sprint(sessionTTL.Seconds()))
	program.Args = append(program.Args, addresses(members, etcdPort)...)
	input, output := startWithPipes(program)
	s.onClose(func() {
		input.Close()
		if err := program.Wait(); err != nil && program.ProcessState.ExitCode() != 1 {
			exit(exitError, "%s: %v", o.LibraryHolder, err)
		}
	})
	ask := func(word string) (token int64, err error) {
		fmt.Fprintln(input, word)
		_, err = fmt.Fscan(output, &token)
		return token, err
	}
	s.acquire = func() (int64, int64, error) {
		token, err := ask("lock")
		return token, 0, err
	}
	s.holds = func() bool {
		token, _ := ask("held")
		return token != 0
	}
	s.release = func() error {
		_, err := ask("unlock")
		return err
	}
	return nil
}

func openEtcd(s *lockSession, _ *options, members []host) error {
	client, err := etcd.New(etcd.Config{Endpoints: addresses(members, etcdPort), Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: callLimit})
	if err != nil {
		return err
	}
	s.onClose(func() { client.Close() })
	session, err := concurrency.NewSession(client, concurrency.WithTTL(int(sessionTTL.Seconds())))
	if err != nil {
		return err
	}
	s.onClose(func() { session.Close() })
	s.keepRenewing(sessionTTL, func(ctx context.Context) error {
		_, err := client.KeepAliveOnce(ctx, session.Lease())
		return err
	})
	mutex := concurrency.NewMutex(session, "locks/etcd")
	s.acquire = func() (int64, int64, error) {
		if err := mutex.Lock(client.Ctx()); err != nil {
			return 0, 0, err
		}
		own, err := client.Get(client.Ctx(), mutex.Key())
		if err != nil || len(own.Kvs) == 0 {
			return 0, 0, errSessionEnded
		}
		return own.Kvs[0].CreateRevision, 0, nil
	}
	s.release = func() error { return mutex.Unlock(client.Ctx()) }
	return nil
}

func openConsul(s *lockSession, _ *options, members []host) error {
	const key = "locks/consul"
	config := &consul.Config{Address: members[0].at(consulPort)}
	client, err := consul.NewClient(config)
	must(err)
	s.onClose(config.Transport.CloseIdleConnections)
	// A lock delay would hide a session that ends early.
	id, _, err := client.Session().Create(&consul.SessionEntry{TTL: consulTTL.String(), LockDelay: time.Millisecond}, nil)
	if err != nil {
		return err
	}
	s.onClose(func() { client.Session().Destroy(id, nil) })
	alive := s.keepRenewing(consulTTL, func(ctx context.Context) error {
		entry, _, err := client.Session().Renew(id, new(consul.WriteOptions).WithContext(ctx))
		if err == nil && entry == nil {
			return errSessionEnded
		}
		return err
	})
	lock, err := client.LockOpts(&consul.LockOptions{Key: key, Session: id, LockWaitTime: 2 * patience})
	must(err)
	s.acquire = func() (int64, int64, error) {
		if lost, err := lock.Lock(alive.Done()); lost == nil {
			return 0, 0, errors.Join(err, errSessionEnded)
		}
		pair, _, err := client.KV().Get(key, nil)
		if err != nil || pair == nil || pair.Session != id {
			return 0, 0, errSessionEnded
		}
		return int64(pair.ModifyIndex), int64(pair.LockIndex), nil
	}
	s.release = lock.Unlock
	return nil
}

func connectZooKeeper(members []host) *zk.Conn {
	connection, _, err := zk.Connect(addresses(members, zooKeeperPort), sessionTTL, zk.WithLogger(log.New(io.Discard, "", 0)))
	must(err)
	return connection
}

func openZooKeeper(s *lockSession, _ *options, members []host) error {
	const parent, sequenceDigits = "/lock", 10
	connection := connectZooKeeper(members)
	s.onClose(connection.Close)
	if _, _, err := connection.Exists("/"); err != nil {
		return err
	}
	id := connection.SessionID()
	s.keepRenewing(sessionTTL, func(context.Context) error {
		_, _, err := connection.Exists("/")
		if connection.SessionID() != id { // This client opens a new session by itself.
			return errSessionEnded
		}
		return err
	})
	lock := zk.NewLock(connection, parent, zk.WorldACL(zk.PermAll))
	s.acquire = func() (int64, int64, error) {
		if err := lock.Lock(); err != nil {
			return 0, 0, err
		}
		names, _, _ := connection.Children(parent)
		for _, name := range names {
			if exists, stat, err := connection.Exists(parent + "/" + name); err == nil && exists && stat.EphemeralOwner == id {
				sequence, err := strconv.ParseInt(name[len(name)-sequenceDigits:], 10, 64)
				return stat.Czxid, sequence, err
			}
		}
		return 0, 0, errSessionEnded
	}
	s.release = lock.Unlock
	return nil
}
