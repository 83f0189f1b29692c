package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// A cluster is three members on loopback with their default settings, so both kinds sync their logs.
type cluster struct {
	addresses []string
	commands  [3][]string
	processes [3]*exec.Cmd
}

var lastPort = 21800 // No outgoing connection takes a port that is this low.

func freePorts() (ports []int) {
	for len(ports) < 3 {
		lastPort++
		if listener, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", lastPort)); err == nil {
			listener.Close()
			ports = append(ports, lastPort)
		}
	}
	return ports
}

func keelCluster(program, dir string) *cluster {
	c, etcd, peer := &cluster{}, freePorts(), freePorts()
	url := func(port int) string { return fmt.Sprint("http://127.0.0.1:", port) }
	for i, port := range freePorts() {
		c.addresses = append(c.addresses, fmt.Sprint("127.0.0.1:", port))
		c.commands[i] = []string{program, fmt.Sprint("--name=k", i), fmt.Sprint("--data-dir=", dir, "/k", i),
			"--listen-zookeeper-addresses", c.addresses[i],
			"--listen-client-urls", url(etcd[i]), "--advertise-client-urls", url(etcd[i]),
			"--listen-peer-urls", url(peer[i]), "--initial-advertise-peer-urls", url(peer[i]),
			fmt.Sprintf("--initial-cluster=k0=%s,k1=%s,k2=%s", url(peer[0]), url(peer[1]), url(peer[2]))}
		c.start(i)
	}
	return c
}

func zooKeeperCluster(classpath, dir string) *cluster {
	c, election := &cluster{}, freePorts()
	settings := "tickTime=2000\ninitLimit=10\nsyncLimit=5\nadmin.enableServer=false\nclientPortAddress=127.0.0.1\n"
	for i, port := range freePorts() {
		settings += fmt.Sprintf("server.%d=127.0.0.1:%d:%d\n", i+1, port, election[i])
	}
	for i, port := range freePorts() {
		own := filepath.Join(dir, fmt.Sprint("z", i))
		check(os.Mkdir(own, 0o700))
		check(os.WriteFile(own+"/myid", fmt.Append(nil, i+1), 0o600))
		check(os.WriteFile(own+".cfg", fmt.Append(nil, settings, "dataDir=", own, "\nclientPort=", port), 0o600))
		c.addresses = append(c.addresses, fmt.Sprint("127.0.0.1:", port))
		// zkServer.sh gives the server this heap.
		c.commands[i] = []string{"java", "-Xmx1000m", "-cp", classpath,
			"org.apache.zookeeper.server.quorum.QuorumPeerMain", own + ".cfg"}
		c.start(i)
	}
	return c
}

func (c *cluster) start(i int) {
	c.processes[i] = exec.Command(c.commands[i][0], c.commands[i][1:]...)
	c.processes[i].SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(c.processes[i].Start())
}

func (c *cluster) kill(members ...int) {
	for _, i := range members {
		c.processes[i].Process.Kill()
		c.processes[i].Wait()
	}
}

// leader waits until all members serve.
func (c *cluster) leader() int {
	for end := time.Now().Add(2 * time.Minute); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
		leader, followers := -1, 0
		for i, address := range c.addresses {
			connection, err := net.Dial("tcp", address)
			if err != nil {
				break
			}
			connection.SetDeadline(time.Now().Add(2 * time.Second))
			io.WriteString(connection, "srvr")
			text, _ := io.ReadAll(connection)
			connection.Close()
			followers += strings.Count(string(text), "Mode: follower")
			if strings.Contains(string(text), "Mode: leader") {
				leader = i
			}
		}
		if leader >= 0 && followers == 2 {
			return leader
		}
	}
	panic("the cluster does not serve after two minutes: " + strings.Join(c.commands[0], " "))
}

// megabytes returns the mean resident memory of a member.
func (c *cluster) megabytes() (mean float64) {
	for _, process := range c.processes {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", process.Process.Pid))
		check(err)
		var size, resident int
		fmt.Sscan(string(text), &size, &resident)
		mean += float64(resident*os.Getpagesize()) / 3e6
	}
	return mean
}
