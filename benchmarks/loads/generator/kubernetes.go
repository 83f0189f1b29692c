package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

const (
	watchedPrefixes  = 50
	podsPerNode      = 10
	podsPerNamespace = 1000
	pageSize         = 500
	fillBatch        = 10
	listPeriod       = 5 * time.Second
	// An API server compacts every five minutes, which no round would see.
	compactionPeriod = 20 * time.Second
)

// An object has one writer at a time, so every comparison must succeed.
type object struct {
	sync.Mutex
	key      string
	revision int64
}

// kubernetes acts as one API server at each member.
type kubernetes struct {
	load
	clients          []*clientv3.Client
	pods, nodeLeases []object
	eventLease       clientv3.LeaseID
	compactUpTo      int64
}

func namespacePrefix(pod int) string {
	return fmt.Sprintf("/registry/pods/team-%d/", pod/podsPerNamespace)
}

func newKubernetes(addresses []string) *kubernetes {
	k := &kubernetes{}
	for _, address := range addresses {
		config := clientv3.Config{Endpoints: []string{address}, TLS: clientTLS(), Logger: zap.NewNop()}
		if *window > 0 {
			config.DialOptions = []grpc.DialOption{grpc.WithInitialWindowSize(int32(*window)), grpc.WithInitialConnWindowSize(int32(*window))}
		}
		k.clients = append(k.clients, must(clientv3.New(config)))
	}
	k.eventLease = must(k.client().Grant(context.Background(), 3600)).ID
	k.pods = k.fill(*count, podValue, func(i int) string { return namespacePrefix(i) + podName(i) })
	k.nodeLeases = k.fill(max(1, *count/podsPerNode), nodeLeaseValue, func(i int) string {
		return fmt.Sprint("/registry/leases/kube-node-lease/node-", i)
	})
	return k
}

func (k *kubernetes) client() *clientv3.Client { return k.clients[rand.N(len(k.clients))] }

func (k *kubernetes) fill(count int, value func(int) []byte, key func(int) string) []object {
	objects := make([]object, count)
	// Neighbours on the disk are unrelated, as in a cluster that has run for a while.
	order := rand.Perm(count)
	inParallel((count+fillBatch-1)/fillBatch, func(batch int) {
		numbers := order[batch*fillBatch : min(count, (batch+1)*fillBatch)]
		var puts []clientv3.Op
		for _, i := range numbers {
			objects[i].key = key(i)
			puts = append(puts, clientv3.OpPut(objects[i].key, string(value(i))))
		}
		revision := must(k.client().Txn(context.Background()).Then(puts...).Commit()).Header.Revision
		for _, i := range numbers {
			objects[i].revision = revision
		}
	})
	return objects
}

// writes starts the watchers, and returns the whole load.
func (k *kubernetes) writes() *load {
	kinds := []string{"pods", "leases", "events"}
	for len(kinds) < watchedPrefixes {
		kinds = append(kinds, fmt.Sprint("quiet-kind-", len(kinds)))
	}
	k.compactUpTo = k.revision()
	k.eventsEach = *watchers * len(k.clients)
	for i := range k.eventsEach {
		for _, kind := range kinds {
			k.watch(k.clients[i%len(k.clients)], "/registry/"+kind+"/", k.compactUpTo+1)
		}
	}
	k.operation = k.write
	k.chores = []*chore{{listPeriod, listPeriod / 10, k.list}, {compactionPeriod, compactionPeriod / 10, k.compact}}
	return &k.load
}

func (k *kubernetes) watch(client *clientv3.Client, prefix string, from int64) {
	responses := client.Watch(clientv3.WithRequireLeader(context.Background()), prefix, clientv3.WithPrefix(),
		clientv3.WithRev(from), clientv3.WithPrevKV(), clientv3.WithProgressNotify())
	go func() {
		for response := range responses {
			check(response.Err())
			for _, event := range response.Events {
				if event.Kv.Version > 1 && event.PrevKv == nil {
					log.Fatalf("an update of %s came without its previous pair", event.Kv.Key)
				}
				k.events.addSince(stampOf(event.Kv.Value))
			}
		}
	}()
}

func (k *kubernetes) write(due time.Time) {
	switch share, pod := rand.N(10), rand.N(len(k.pods)); {
	case share < 5:
		node := pod % len(k.nodeLeases)
		k.update(&k.nodeLeases[node], stamped(nodeLeaseValue(node), due))
	case share < 8:
		k.update(&k.pods[pod], stamped(podValue(pod), due))
	default:
		key := fmt.Sprintf("/registry/events/team-%d/%s.%x", pod/podsPerNamespace, podName(pod), rand.Uint64())
		k.update(&object{key: key}, stamped(eventValue(pod), due), clientv3.WithLease(k.eventLease))
	}
}

func (k *kubernetes) update(o *object, value []byte, options ...clientv3.OpOption) {
	o.Lock()
	defer o.Unlock()
	txn := k.client().Txn(context.Background()).If(clientv3.Compare(clientv3.ModRevision(o.key), "=", o.revision)).
		Then(clientv3.OpPut(o.key, string(value), options...))
	if o.revision != 0 {
		txn = txn.Else(clientv3.OpGet(o.key))
	}
	response := must(txn.Commit())
	if !response.Succeeded {
		log.Fatalf("%s is no longer at revision %d", o.key, o.revision)
	}
	o.revision = response.Header.Revision
}

func (k *kubernetes) readNodeLease(time.Time) {
	key := k.nodeLeases[rand.N(len(k.nodeLeases))].key
	if must(k.client().Get(context.Background(), key)).Count != 1 {
		log.Fatalf("%s is missing", key)
	}
}

func (k *kubernetes) putSmallValue(time.Time) {
	number := rand.N(len(k.pods))
	must(k.client().Put(context.Background(), fmt.Sprint("/small/", number), string(nodeLeaseValue(number)[:256])))
}

// list reads the pods of one namespace in pages, all at one revision.
func (k *kubernetes) list() {
	defer k.lists.addSince(time.Now())
	client, from := k.client(), namespacePrefix(rand.N(len(k.pods)))
	end := clientv3.WithRange(clientv3.GetPrefixRangeEnd(from))
	page := must(client.Get(context.Background(), from, end, clientv3.WithLimit(pageSize)))
	for revision := clientv3.WithRev(page.Header.Revision); page.More; {
		from = string(page.Kvs[len(page.Kvs)-1].Key) + "\x00"
		page = must(client.Get(context.Background(), from, end, clientv3.WithLimit(pageSize), revision))
	}
}

func (k *kubernetes) revision() int64 {
	return must(k.client().Get(context.Background(), "compact_rev_key")).Header.Revision
}

// compact keeps the history of one period, as an API server does.
func (k *kubernetes) compact() {
	must(k.client().Compact(context.Background(), k.compactUpTo))
	k.compactUpTo = k.revision()
}
