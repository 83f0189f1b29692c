package main

// The clients of the Lease and Lock services.

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os/signal"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"

	"keel/faults/history"
)

const (
	leasePrefix  = "lease/"
	shortTTL     = 2 * time.Second
	renewalLimit = time.Second
)

func (c *client) grant(ttl time.Duration) (*history.Lease, error) {
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	sent := now()
	response, err := pb.NewLeaseClient(c.connection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(ttl.Seconds())})
	c.moveOnAfter(err)
	if err != nil {
		return nil, err
	}
	return &history.Lease{ID: response.ID, TTL: time.Duration(response.TTL) * time.Second, Renewed: sent, LastAttempt: now()}, nil
}

// renew tries once to renew the lease. It records "not found" in lease.NotFound, not as an error.
func (c *client) renew(lease *history.Lease) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), renewalLimit)
	defer func() {
		cancel()
		lease.LastAttempt = now()
		c.moveOnAfter(err)
	}()
	stream, err := pb.NewLeaseClient(c.connection()).LeaseKeepAlive(ctx)
	if err != nil {
		return err
	}
	sent := now()
	if err := stream.Send(&pb.LeaseKeepAliveRequest{ID: lease.ID}); err != nil {
		return err
	}
	response, err := stream.Recv()
	if err != nil {
		return err
	}
	if response.TTL > 0 {
		lease.Renewed = sent
	} else {
		lease.NotFound = now()
	}
	return nil
}

func (c *client) keepAlive(ctx context.Context, lease *history.Lease) {
	for lease.NotFound == 0 && sleep(ctx, lease.TTL/4) {
		c.renew(lease)
	}
}

func (c *client) revoke(lease *history.Lease) error {
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	if lease.Revoked == 0 {
		lease.Revoked = now()
	}
	_, err := pb.NewLeaseClient(c.connection()).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease.ID})
	c.moveOnAfter(err)
	return err
}

// abandonLeases grants a lease, attaches a key, renews it for a while and lets it expire, again and again.
func (c *client) abandonLeases(ctx context.Context) {
	for sleep(ctx, c.random.seconds(0.1, 0.6)) {
		lease, err := c.grant(c.random.seconds(2, 10))
		if err != nil {
			continue
		}
		lease.Key = fmt.Sprint(leasePrefix, lease.ID)
		put := c.put(lease.Key)
		put.Lease = lease.ID
		c.write(put)
		renewing, stop := context.WithTimeout(ctx, c.random.seconds(0, 10))
		c.keepAlive(renewing, lease)
		stop()
		// Sometimes renew once more at about the deadline, to race with the expiry.
		if lease.NotFound == 0 && c.random.IntN(3) == 0 &&
			sleep(ctx, lease.Renewed+lease.TTL+c.random.seconds(-0.3, 0.5)-now()) {
			c.renew(lease)
		}
		c.record.add(history.Record{Lease: lease})
	}
}

// lock waits for a lock and returns its key. It uses the JSON gateway: the Lock service's Go stubs are part of etcd's
// server module.
func (c *client) lock(ctx context.Context, name string, lease *history.Lease) (key string, err error) {
	defer func() { c.moveOnAfter(err) }()
	body, err := json.Marshal(map[string]any{"name": []byte(history.LockPrefix + name), "lease": fmt.Sprint(lease.ID)})
	must(err)
	request, err := http.NewRequestWithContext(ctx, http.MethodPost,
		"http://"+c.member().endpoint()+"/v3/lock/lock", bytes.NewReader(body))
	must(err)
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, endpoint string) (net.Conn, error) { return c.dial(ctx, endpoint) },
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var result struct {
		Key     []byte
		Message string
	}
	if err := json.NewDecoder(response.Body).Decode(&result); err != nil {
		return "", err
	}
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s", response.Status, result.Message)
	}
	return string(result.Key), nil
}

// lockHolderMain runs a lock holder in its own process, so that the lab can pause it until its lease expires. On
// SIGTERM it finishes and records the current call.
func lockHolderMain(name string, o *options) {
	ctx, stop := signal.NotifyContext(context.Background(), unix.SIGTERM)
	defer stop()
	c := newClient(name, pick(newRandom(o.Seed, name), []host{clientsA, clientsB}), hostRange(o.Members+o.Observers), o, newRecorder(o))
	for sleep(ctx, c.random.seconds(0.05, 0.2)) {
		lease, err := c.grant(shortTTL)
		if err != nil {
			continue
		}
		renewing, stopRenewing := context.WithTimeout(ctx, 15*time.Second)
		var renewer sync.WaitGroup
		renewer.Go(func() {
			c.keepAlive(renewing, lease)
			stopRenewing()
		})
		if lease.Key, err = c.lock(renewing, "shared", lease); err == nil {
			c.writeUnderLock(ctx, lease.Key)
		}
		stopRenewing()
		renewer.Wait()
		c.revoke(lease)
		c.record.add(history.Record{Lease: lease})
	}
}

// writeUnderLock keeps writing even if the lock was lost during a pause.
// Only each write's comparison on the lock key stops a former holder.
func (c *client) writeUnderLock(ctx context.Context, key string) {
	held := c.read(history.Read{Key: key})
	if len(held.Pairs) == 0 {
		return
	}
	guard := []history.Compare{{Key: key, Revision: held.Pairs[0].ModRevision}}
	for range 4 {
		if !sleep(ctx, c.random.seconds(0, 0.2)) {
			return
		}
		c.call(&history.Call{Compares: guard, Puts: []history.Put{c.put("guarded")}, Read: &history.Read{Key: key}})
	}
}

// runLockHolder starts a holder's process, and pauses it now and then.
func runLockHolder(ctx context.Context, name string, o *options) {
	holder := sandboxCommand(name, o)
	must(holder.Start())
	random := newRandom(o.Seed, "pauses of "+name)
	for sleep(ctx, random.seconds(3, 15)) {
		must(holder.Process.Signal(unix.SIGSTOP))
		sleep(ctx, shortTTL+random.seconds(0, 2))
		must(holder.Process.Signal(unix.SIGCONT))
	}
	must(holder.Process.Signal(unix.SIGTERM))
	// Ignore an exit by signal: SIGTERM then came before the holder installed its handler or made any call.
	if err := holder.Wait(); holder.ProcessState.Exited() {
		must(err)
	}
}
