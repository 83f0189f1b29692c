package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A database has this many Patroni clients, which all watch its prefix.
const clientsPerDatabase = 2

type fields = map[string]any

type pair struct{ Value []byte }

// answer has the fields that the loads read of any response.
type answer struct {
	ID     string
	Kvs    []pair
	Result struct {
		TTL     string
		Created bool
		Events  []struct{ Kv pair }
	}
}

// gatewayClient speaks JSON over HTTP/1.1 connections of its own.
type gatewayClient struct {
	http.Client
	address string
}

func newGatewayClient(address string) *gatewayClient {
	transport := &http.Transport{TLSClientConfig: clientTLS(), MaxIdleConnsPerHost: *inFlight}
	transport.TLSClientConfig.NextProtos = nil
	return &gatewayClient{http.Client{Transport: transport}, address}
}

func (c *gatewayClient) post(path string, request fields) io.ReadCloser {
	response := must(c.Post("https://"+c.address+"/v3/"+path, "application/json", bytes.NewReader(must(json.Marshal(request)))))
	if response.StatusCode != http.StatusOK {
		log.Fatalf("%s: %s: %s", path, response.Status, must(io.ReadAll(response.Body)))
	}
	return response.Body
}

func (c *gatewayClient) call(path string, request fields) (result answer) {
	body := c.post(path, request)
	defer body.Close()
	check(json.Unmarshal(must(io.ReadAll(body)), &result))
	return result
}

// watch returns once the watcher exists.
func (c *gatewayClient) watch(prefix string, delays *samples) {
	keys := fields{"key": []byte(prefix), "range_end": []byte(clientv3.GetPrefixRangeEnd(prefix))}
	stream := json.NewDecoder(c.post("watch", fields{"create_request": keys}))
	next := func() (message answer) {
		check(stream.Decode(&message))
		return message
	}
	if !next().Result.Created {
		log.Fatalf("the watcher of %s was not created", prefix)
	}
	go func() {
		for {
			for _, event := range next().Result.Events {
				delays.addSince(stampOf(event.Kv.Value))
			}
		}
	}()
}

// One operation of patroniLoad is a client's turn: it renews its lease, and writes its status under that lease.
func patroniLoad(addresses []string) *load {
	l := &load{eventsEach: clientsPerDatabase}
	turns := make([]func(time.Time), *count/clientsPerDatabase*clientsPerDatabase)
	inParallel(len(turns), func(i int) {
		client, prefix := newGatewayClient(addresses[i%len(addresses)]), fmt.Sprintf("/service/db-%d/", i/clientsPerDatabase)
		client.watch(prefix, &l.events)
		// The lease has to outlast the other system's rounds.
		lease := client.call("lease/grant", fields{"TTL": 600}).ID
		turns[i] = func(due time.Time) {
			if client.call("lease/keepalive", fields{"ID": lease}).Result.TTL == "" {
				log.Fatalf("lease %s was not renewed", lease)
			}
			status := expand(nil, `{"conn_url":"postgres://$:5432/postgres","api_url":"https://$:8008/patroni",`+
				`"state":"running","role":"replica","replication_state":"streaming","xlog_location":"?","timeline":7}`, i)
			client.call("kv/put", fields{"key": fmt.Append(nil, prefix, "members/", i), "value": stamped(status, due), "lease": lease})
		}
	})
	var next atomic.Int64
	l.operation = func(due time.Time) { turns[int(next.Add(1))%len(turns)](due) }
	return l
}

// One operation of gatewayLoad puts a value and reads it back.
func gatewayLoad(addresses []string) *load {
	var clients []*gatewayClient
	for _, address := range addresses {
		clients = append(clients, newGatewayClient(address))
	}
	return &load{operation: func(time.Time) {
		number := rand.N(*count)
		client, key := clients[number%len(clients)], fmt.Append(nil, "/routes/", number)
		client.call("kv/put", fields{"key": key, "value": nodeLeaseValue(number)})
		if len(client.call("kv/range", fields{"key": key}).Kvs) != 1 {
			log.Fatalf("%s is missing", key)
		}
	}}
}
