package main

import (
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"
)

// host is the last byte of an IP address on the lab's network. Members are numbered from 1.
type host int

// The lab's clients use three source addresses, so that a partition can affect only some of them.
const (
	labHost  host = 100 // The source of probes and admin calls. Partitions never affect it.
	clientsA host = 101
	clientsB host = 102
)

const (
	switchNamespace = "switch"
	labInterface    = "faultlab0"
)

func (h host) address() string   { return fmt.Sprintf("10.77.0.%d", h) }
func (h host) endpoint() string  { return h.address() + ":2379" }
func (h host) namespace() string { return fmt.Sprintf("host%d", h) }
func (h host) port() string      { return fmt.Sprintf("port%d", h) }

func inNamespace(namespace string, command ...string) []string {
	return append([]string{"nsenter", "--net=/run/netns/" + namespace}, command...)
}

func hasLabInterface() bool {
	_, err := net.InterfaceByName(labInterface)
	return err == nil
}

// network is a bridge in a namespace of its own, with one namespace for each member. No namespace has a route or a
// link to anything else. Cuts and losses are nftables rules of the bridge.
type network struct {
	mutex    sync.Mutex
	rules    map[int]string // Maps a rule id to its text, so that each fault removes only its own rules.
	nextRule int
}

func newNetwork(members []host) (*network, error) {
	commands := []string{
		"netns add " + switchNamespace,
		"-n " + switchNamespace + " link add bridge0 up type bridge",
		fmt.Sprintf("link add %s up type veth peer name %s netns %s", labInterface, labHost.port(), switchNamespace),
		fmt.Sprintf("-n %s link set %s master bridge0 up", switchNamespace, labHost.port()),
	}
	for _, h := range []host{labHost, clientsA, clientsB} {
		commands = append(commands, fmt.Sprintf("address add %s/24 dev %s", h.address(), labInterface))
	}
	for _, h := range members {
		commands = append(commands,
			"netns add "+h.namespace(),
			fmt.Sprintf("-n %s link add eth0 up type veth peer name %s netns %s", h.namespace(), h.port(), switchNamespace),
			fmt.Sprintf("-n %s link set %s master bridge0 up", switchNamespace, h.port()),
			fmt.Sprintf("-n %s address add %s/24 dev eth0", h.namespace(), h.address()),
			fmt.Sprintf("-n %s link set lo up", h.namespace()))
	}
	for _, command := range commands {
		if err := run(strings.Fields("ip " + command)...); err != nil {
			return nil, err
		}
	}
	n := &network{rules: map[int]string{}}
	return n, n.install()
}

// install replaces the bridge's rules in one transaction.
func (n *network) install() error {
	script := "add table bridge faults\ndelete table bridge faults\n" +
		"table bridge faults {\nchain forward {\ntype filter hook forward priority 0;\n" +
		strings.Join(slices.Collect(maps.Values(n.rules)), "\n") + "\n}\n}\n"
	return runWithInput(script, inNamespace(switchNamespace, "nft", "-f", "-")...)
}

// drop discards the packets that match one of the conditions until heal is called.
func (n *network) drop(conditions ...string) (heal func()) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	id := n.nextRule
	n.nextRule++
	n.rules[id] = strings.Join(conditions, " drop\n") + " drop"
	must(n.install())
	return func() {
		n.mutex.Lock()
		defer n.mutex.Unlock()
		delete(n.rules, id)
		must(n.install())
	}
}

// partition cuts both directions between two groups.
func (n *network) partition(a, b []host) (heal func()) { return n.drop(packets(a, b), packets(b, a)) }

func packets(from, to []host) string {
	set := func(hosts []host) string {
		var addresses []string
		for _, h := range hosts {
			addresses = append(addresses, h.address())
		}
		return "{ " + strings.Join(addresses, ", ") + " }"
	}
	return "ip saddr " + set(from) + " ip daddr " + set(to)
}

func percentOf(percent int, condition string) string {
	return fmt.Sprintf("%s numgen random mod 100 < %d", condition, percent)
}

// delay routes a member's link through wirefilter, which delays both directions. Unlike netem it needs no kernel module.
func (n *network) delay(h host, mean, jitter time.Duration) (heal func()) {
	bridge, inner, outer := fmt.Sprint("delay", h), fmt.Sprint("inner", h), fmt.Sprint("outer", h)
	socket := fmt.Sprint("/run/vde", h)
	ip := func(commands ...string) {
		must(runWithInput(strings.Join(commands, "\n"), "ip", "-n", switchNamespace, "-batch", "-"))
	}
	var helpers []*exec.Cmd
	start := func(command ...string) {
		command = inNamespace(switchNamespace, command...)
		helper := exec.Command(command[0], command[1:]...)
		_, err := helper.StdinPipe() // Keep stdin open, because the helpers exit at EOF.
		must(err)
		must(helper.Start())
		helpers = append(helpers, helper)
	}
	ip("link add "+bridge+" up type bridge", "tuntap add dev "+inner+" mode tap", "tuntap add dev "+outer+" mode tap")
	start("vde_switch", "--hub", "--tap", inner, "--sock", socket)
	must(waitUntil("see the socket of vde_switch", func() bool {
		_, err := os.Stat(socket + "/ctl")
		return err == nil
	}))
	start("wirefilter", "-v", socket+":tap://"+outer, "-d", fmt.Sprintf("%d+%d", mean.Milliseconds(), jitter.Milliseconds()))
	ip("link set "+inner+" master "+bridge+" up", "link set "+outer+" master bridge0 up", "link set "+h.port()+" master "+bridge)
	return func() {
		ip("link set " + h.port() + " master bridge0")
		for _, helper := range helpers {
			must(helper.Process.Kill())
			helper.Wait()
		}
		ip("link delete "+bridge, "link delete "+inner, "link delete "+outer)
		must(os.RemoveAll(socket))
	}
}
