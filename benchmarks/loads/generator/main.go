// The generator puts one load on a cluster, round after round, for scripts/bench-loads.
//
// It stores the load's objects and prints "{}". Then each input line "RATE SECONDS" runs a round, whose figures it prints
// as one line of JSON. A rate of 0 saturates the cluster. Any failed request or lost event ends the program.
package main

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"runtime"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
)

var (
	loadName  = flag.String("load", "kubernetes", "kubernetes, reads, puts, patroni or gateway")
	endpoints = flag.String("endpoints", "", "the members' client addresses, comma-separated")
	certs     = flag.String("certs", "", "a directory with ca.crt, root.crt and root.key")
	count     = flag.Int("count", 10000, "pods, or Patroni clients")
	inFlight  = flag.Int("in-flight", 128, "operations that may be under way at once")
	watchers  = flag.Int("watchers", 1, "watchers of each prefix at each member")
	window    = flag.Int("window", 0, "fixed HTTP/2 windows in bytes, instead of those that the client chooses")
	opaque    = flag.Bool("opaque", false, "store random bytes, as an API server that encrypts its objects does")
	relays    = flag.String("relay", "", "run no load, and relay connections instead: FROM=TO,...")
	delay     = flag.Duration("delay", 5*time.Millisecond, "what a relay adds in each direction, or -slow-syncs to each sync")
	slowSyncs = flag.Bool("slow-syncs", false, "run no load, and become the command that follows the flags")
	isHolder  = flag.Bool("hold-syncs", false, "be the child process of -slow-syncs")
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func clientTLS() *tls.Config {
	files := transport.TLSInfo{TrustedCAFile: *certs + "/ca.crt", CertFile: *certs + "/root.crt", KeyFile: *certs + "/root.key"}
	return must(files.ClientConfig())
}

func newLoad(addresses []string) *load {
	switch *loadName {
	case "kubernetes":
		return newKubernetes(addresses).writes()
	case "reads":
		return &load{operation: newKubernetes(addresses).readNodeLease}
	case "puts":
		return &load{operation: newKubernetes(addresses).putSmallValue}
	case "patroni":
		return patroniLoad(addresses)
	case "gateway":
		return gatewayLoad(addresses)
	}
	log.Fatalf("there is no load %q; see -help", *loadName)
	return nil
}

func main() {
	flag.Parse()
	if *slowSyncs {
		execWithSlowSyncs(flag.Args(), *delay)
	}
	if *isHolder {
		// The log, the state and a new segment may all be synced at the same time.
		for range 2 {
			go holdSyncs(*delay)
		}
		holdSyncs(*delay)
	}
	runtime.UnlockOSThread()
	if *relays != "" {
		for pair := range strings.SplitSeq(*relays, ",") {
			from, to, _ := strings.Cut(pair, "=")
			go relay(from, to, *delay)
		}
		select {}
	}
	load := newLoad(strings.Split(*endpoints, ","))
	fmt.Println("{}")
	for {
		var rate, seconds float64
		if _, err := fmt.Scan(&rate, &seconds); err != nil {
			return
		}
		check(json.NewEncoder(os.Stdout).Encode(load.round(rate, time.Duration(seconds*float64(time.Second)))))
	}
}
