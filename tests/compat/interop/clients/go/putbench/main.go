// putbench drives servers with puts as etcd's own Go client does it: so many goroutines that each wait for their put.
// What scripts/bench-client measures the C++ library against, and the second load of scripts/bench-tls.
//
//	putbench -endpoint 127.0.0.1:2379 -in-flight 100 -total 100000
package main

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"log"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
)

var (
	endpoint   = flag.String("endpoint", "127.0.0.1:2379", "client addresses of members, comma-separated")
	conns      = flag.Int("conns", 1, "connections, spread over the endpoints")
	inFlight   = flag.Int("in-flight", 100, "puts under way at once")
	total      = flag.Int64("total", 100000, "puts")
	duration   = flag.Duration("duration", 0, "put for this long, instead of -total")
	warmUp     = flag.Duration("warm-up", 0, "put for this long before measuring")
	valueBytes = flag.Int("value-bytes", 256, "size of each value")
	caFile     = flag.String("cacert", "", "TLS: the CA bundle that servers are checked with")
	certFile   = flag.String("cert", "", "TLS: the client's certificate")
	keyFile    = flag.String("key", "", "TLS: the key of -cert")
)

func connect() []*clientv3.Client {
	var tlsConfig *tls.Config
	if *caFile != "" {
		var err error
		tlsConfig, err = transport.TLSInfo{TrustedCAFile: *caFile, CertFile: *certFile, KeyFile: *keyFile}.ClientConfig()
		if err != nil {
			log.Fatal(err)
		}
	}
	endpoints := strings.Split(*endpoint, ",")
	clients := make([]*clientv3.Client, *conns)
	for i := range clients {
		client, err := clientv3.New(clientv3.Config{
			Endpoints: []string{endpoints[i%len(endpoints)]}, DialTimeout: 5 * time.Second, TLS: tlsConfig})
		if err != nil {
			log.Fatal(err)
		}
		clients[i] = client
	}
	return clients
}

// Puts until `count` are done or, if it is not zero, `limit` is over. Returns how many, and how long they took.
func put(clients []*clientv3.Client, count int64, limit time.Duration) (int64, time.Duration) {
	value := strings.Repeat("v", *valueBytes)
	var next, done atomic.Int64
	var workers sync.WaitGroup
	start := time.Now()
	for i := range *inFlight {
		client := clients[i%len(clients)]
		workers.Go(func() {
			for n := next.Add(1) - 1; n < count && (limit == 0 || time.Since(start) < limit); n = next.Add(1) - 1 {
				if _, err := client.Put(context.Background(), fmt.Sprintf("putbench/%08d", n%10000), value); err != nil {
					log.Fatal(err)
				}
				done.Add(1)
			}
		})
	}
	workers.Wait()
	return done.Load(), time.Since(start)
}

func main() {
	flag.Parse()
	if *conns < 1 || *inFlight < 1 {
		log.Fatal("-conns and -in-flight must be at least 1")
	}
	clients := connect()
	if *warmUp > 0 {
		put(clients, math.MaxInt64, *warmUp)
	}
	if *duration > 0 {
		*total = math.MaxInt64
	}
	count, took := put(clients, *total, *duration)
	fmt.Printf("%d in flight: %.0f puts/s\n", *inFlight, float64(count)/took.Seconds())
	for _, client := range clients {
		client.Close()
	}
}
