// Registers gRPC servers with `keelctl service run`, and finds them with etcd's gRPC resolver, through CoreDNS, and
// with the runner's C++ ServicePool.
//
//	discovery stories ENDPOINTS
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/miekg/dns"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
)

const webName = "web.keel.internal"

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

var runner = bufio.NewScanner(os.Stdin)

func ask(what string) {
	fmt.Println("ask", what)
	if !runner.Scan() || runner.Text() != "done" {
		log.Fatalf("the runner did not %s", what)
	}
}

// await polls look until it returns want, and exits the program if that takes over a minute.
func await(what string, want []string, look func() []string) {
	deadline := time.Now().Add(time.Minute)
	for got := look(); !slices.Equal(got, want); got = look() {
		if time.Now().After(deadline) {
			log.Fatalf("%s: got %q, want %q", what, got, want)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// child returns a command whose process is killed when this program exits.
func child(program string, args ...string) *exec.Cmd {
	command := exec.Command(program, args...)
	command.Stdout, command.Stderr = os.Stderr, os.Stderr
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return command
}

func register(members, service, address string, flags ...string) *os.Process {
	host, port, _ := net.SplitHostPort(address)
	args := []string{"--endpoints", members, "service", "run", service, "--address", host, "--port", port, "--ttl", "8s"}
	keelctl := child(os.Getenv("STORIES_KEELCTL"), append(args, flags...)...)
	must(0, keelctl.Start())
	return keelctl.Process
}

type instance struct {
	address string
	health  *health.Server
	keelctl *os.Process
}

func startInstance(members, host string) instance {
	listener := must(net.Listen("tcp", host+":0"))
	started := instance{address: listener.Addr().String(), health: health.NewServer()}
	started.health.SetServingStatus("web", grpc_health_v1.HealthCheckResponse_SERVING)
	server := grpc.NewServer()
	grpc_health_v1.RegisterHealthServer(server, started.health)
	go server.Serve(listener)
	started.keelctl = register(members, "web", started.address,
		"--check", "grpc://"+started.address+"/web", "--interval", "200ms", "--timeout", "10s")
	return started
}

type readers struct {
	client     *clientv3.Client
	connection *grpc.ClientConn // The same connection serves all scenarios.
	dns        nameServer
}

// expect waits until every reader finds exactly these instances.
func (r readers) expect(instances ...instance) {
	var addresses, hosts []string
	for _, each := range instances {
		host, _, _ := net.SplitHostPort(each.address)
		addresses, hosts = append(addresses, each.address), append(hosts, host)
	}
	await("gRPC", addresses, func() []string { return answering(r.connection) })
	await("a new gRPC client", addresses, func() []string {
		connection := dial(r.client, "web")
		defer connection.Close()
		return answering(connection)
	})
	await("A", hosts, func() []string { return r.dns.hosts(webName, dns.TypeA) })
	await("SRV", addresses, func() []string { return r.dns.targets(webName, dns.TypeA) })
	ask("discover web " + strings.Join(addresses, ","))
}

// expectMarks lists the instances with etcd's endpoints package until their "retained" metadata fields equal marks.
func (r readers) expectMarks(marks ...string) {
	await("retained", marks, func() (found []string) {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		listed, _ := must(endpoints.NewManager(r.client, "web")).List(ctx)
		for _, endpoint := range listed {
			found = append(found, fmt.Sprint(endpoint.Metadata.(map[string]any)["retained"]))
		}
		return found
	})
}

func signalAll(signal syscall.Signal, instances ...instance) {
	for _, each := range instances {
		must(0, each.keelctl.Signal(signal))
	}
}

func main() {
	if len(os.Args) != 3 || os.Args[1] != "stories" {
		log.Fatal("usage: discovery stories ENDPOINTS")
	}
	members := os.Args[2]
	client := connect(members)
	r := readers{client: client, connection: dial(client, "web"), dns: startCoreDNS(members)}
	a, b, c := startInstance(members, "127.0.0.2"), startInstance(members, "127.0.0.3"), startInstance(members, "127.0.0.4")
	register(members, "v6", "[::1]:443")
	r.expect(a, b, c)
	await("AAAA", []string{"::1"}, func() []string { return r.dns.hosts("v6.keel.internal", dns.TypeAAAA) })
	await("SRV of IPv6", []string{"[::1]:443"}, func() []string { return r.dns.targets("v6.keel.internal", dns.TypeAAAA) })
	fmt.Println("ok discovery")

	// Each health change happens while a member is down. The first member killed is the leader.
	ask("kill")
	b.health.SetServingStatus("web", grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	r.expect(a, c)
	ask("restart")
	ask("kill")
	b.health.SetServingStatus("web", grpc_health_v1.HealthCheckResponse_SERVING)
	r.expect(a, b, c)
	ask("restart")
	fmt.Println("ok health")

	// The servers go on serving, but nobody renews their leases.
	signalAll(syscall.SIGSTOP, a, b, c)
	r.expectMarks("true", "true", "true")
	ask("kill")
	r.expect(a, b, c)
	ask("restart")
	signalAll(syscall.SIGCONT, a, b, c)
	r.expectMarks("false", "false", "false")
	fmt.Println("ok mass-expiry")

	signalAll(syscall.SIGTERM, a, b)
	r.expect(c)
	fmt.Println("ok deregistration")
}
