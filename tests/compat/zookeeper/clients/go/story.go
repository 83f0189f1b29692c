// A lock and a watch with the Go client, for programs_test.py.
package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/go-zookeeper/zk"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func main() {
	client, _, err := zk.Connect(strings.Split(os.Args[1], ","), 30*time.Second)
	check(err)
	defer client.Close()
	lock := zk.NewLock(client, "/lock", zk.WorldACL(zk.PermAll))
	check(lock.Lock())
	_, _, events, err := client.ExistsW("/go")
	check(err)
	fmt.Println("ready")

	if event := <-events; event.Type != zk.EventNodeCreated {
		panic(event)
	}
	check(lock.Unlock())
	statistics, _ := zk.FLWSrvr([]string{client.Server()}, time.Minute)
	check(statistics[0].Error)
}
