// Registers at the Eureka URL in its argument, and keeps printing the addresses of the application "web".
package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/hudl/fargo"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	eureka := fargo.NewConn(os.Args[1])
	own := &fargo.Instance{HostName: "localhost", App: "STORY", IPAddr: "127.0.0.1", Port: 80, PortEnabled: true,
		VipAddress: "story", Status: fargo.STARTING, DataCenterInfo: fargo.DataCenterInfo{Name: fargo.MyOwn}}
	must(eureka.RegisterInstance(own))
	must(eureka.AddMetadataString(own, "zone", "a"))
	must(eureka.UpdateInstanceStatus(own, fargo.UP))
	must(eureka.HeartBeatInstance(own))
	for range time.Tick(time.Second / 2) {
		apps, err := eureka.GetApps()
		must(err)
		var addresses []string
		for _, each := range apps["WEB"].Instances {
			addresses = append(addresses, each.IPAddr)
		}
		fmt.Println(addresses)
	}
}
