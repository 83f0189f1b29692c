// The story of programs_test.py, with HashiCorp's client. It also finds its instance with etcd's
// client. The arguments are the URL for that client, and the port.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/hashicorp/consul/api"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func main() {
	client := must(api.NewClient(&api.Config{Address: "127.0.0.1:" + os.Args[2]}))
	lock, semaphore := must(client.LockKey("lock")), must(client.SemaphorePrefix("slots", 2))
	lockLost, slotLost := must(lock.Lock(nil)), must(semaphore.Acquire(nil))
	agent := client.Agent()
	check(agent.ServiceRegister(&api.AgentServiceRegistration{Name: "story", Port: 80, Check: &api.AgentServiceCheck{TTL: "60s"}}))
	check(agent.UpdateTTL("service:story", "fine", api.HealthPassing))
	resolved := must(must(endpoints.NewManager(must(etcd.NewFromURL(os.Args[1])), "story")).List(context.Background()))
	if resolved["story/127.0.0.1:80"].Addr != "127.0.0.1:80" {
		panic(fmt.Sprint(resolved))
	}
	fmt.Println("ready")
	for options := (api.QueryOptions{}); ; {
		entry, meta, err := client.KV().Get("go", &options)
		check(err)
		if entry != nil {
			break
		}
		options.WaitIndex = meta.LastIndex
	}
	entries, _, err := client.Health().Service("story", "", true, &api.QueryOptions{Filter: "Service.Port == 80"})
	check(err)
	held, _, _, err := client.Txn().Txn(api.TxnOps{{KV: &api.KVTxnOp{Verb: api.KVCheckNotExists, Key: "go"}}}, nil)
	check(err)
	if len(entries) != 1 || held {
		panic(fmt.Sprint(entries, held))
	}
	select {
	case <-lockLost:
		panic("the lock is lost")
	case <-slotLost:
		panic("the slot is lost")
	default:
	}
	check(lock.Unlock())
	check(semaphore.Release())
	check(agent.ServiceDeregister("story"))
}
