package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/miekg/dns"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/resolver"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
)

func connect(members string) *clientv3.Client {
	config := clientv3.Config{
		Endpoints: strings.Split(members, ","),
		Logger:    zap.NewNop(),
		Username:  os.Getenv("STORIES_USER"),
		Password:  os.Getenv("STORIES_PASSWORD"),
	}
	if authority := os.Getenv("STORIES_CA"); authority != "" {
		own := must(tls.LoadX509KeyPair(os.Getenv("STORIES_CERT"), os.Getenv("STORIES_KEY")))
		config.TLS = &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}}
		config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(authority)))
	}
	return must(clientv3.New(config))
}

// dial balances over the instances that etcd's resolver finds.
func dial(client *clientv3.Client, service string) *grpc.ClientConn {
	return must(grpc.NewClient("etcd:///"+service,
		grpc.WithResolvers(must(resolver.NewBuilder(client))),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`),
		grpc.WithTransportCredentials(insecure.NewCredentials())))
}

// answering makes a dozen calls, and returns the sorted addresses that answered, or the first error.
func answering(connection *grpc.ClientConn) []string {
	var addresses []string
	for range 12 {
		var server peer.Peer
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		_, err := grpc_health_v1.NewHealthClient(connection).Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.Peer(&server))
		cancel()
		if err != nil {
			return []string{err.Error()}
		}
		addresses = append(addresses, server.Addr.String())
	}
	slices.Sort(addresses)
	return slices.Compact(addresses)
}

// nameServer is the address of a running CoreDNS.
type nameServer string

// startCoreDNS uses the Corefile of the manual, with this run's addresses and credentials.
func startCoreDNS(members string) nameServer {
	manual := string(must(os.ReadFile(os.Getenv("STORIES_SERVICES_PAGE"))))
	corefile := regexp.MustCompile("(?s)```\n(keel.internal.*?)```").FindStringSubmatch(manual)[1]
	scheme, login := "http://", ""
	if authority := os.Getenv("STORIES_CA"); authority != "" {
		scheme, login = "https://", fmt.Sprintf("\ntls %s %s %s", os.Getenv("STORIES_CERT"), os.Getenv("STORIES_KEY"), authority)
	}
	if user := os.Getenv("STORIES_USER"); user != "" {
		login += fmt.Sprintf("\ncredentials %s %s", user, os.Getenv("STORIES_PASSWORD"))
	}
	corefile = regexp.MustCompile("endpoint .*").ReplaceAllLiteralString(corefile,
		"endpoint "+scheme+strings.ReplaceAll(members, ",", " "+scheme)+login)
	// No other test uses this address, so the port stays free.
	probe := must(net.Listen("tcp", "127.0.53.1:0"))
	address := probe.Addr().String()
	probe.Close()
	_, port, _ := net.SplitHostPort(address)
	corefile = strings.NewReplacer("127.0.0.1\n", "127.0.53.1\n", ":1053 ", ":"+port+" ").Replace(corefile)
	coredns := child(filepath.Join(filepath.Dir(os.Args[0]), "coredns"), "-quiet", "-conf", "stdin")
	coredns.Stdin = strings.NewReader(corefile)
	must(0, coredns.Start())
	return nameServer(address)
}

func (server nameServer) query(name string, kind uint16) []dns.RR {
	client := dns.Client{Timeout: 5 * time.Second}
	answer, _, err := client.Exchange(new(dns.Msg).SetQuestion(dns.Fqdn(name), kind), string(server))
	if err != nil {
		return nil
	}
	return answer.Answer
}

// hosts returns the sorted addresses of the A or AAAA records.
func (server nameServer) hosts(name string, kind uint16) []string {
	var hosts []string
	for _, record := range server.query(name, kind) {
		hosts = append(hosts, dns.Field(record, 1))
	}
	slices.Sort(hosts)
	return hosts
}

// targets looks up the SRV records and then each target, as a client does, and returns the sorted addresses.
func (server nameServer) targets(name string, kind uint16) []string {
	var addresses []string
	for _, record := range server.query(name, dns.TypeSRV) {
		srv := record.(*dns.SRV)
		for _, host := range server.hosts(srv.Target, kind) {
			addresses = append(addresses, net.JoinHostPort(host, strconv.Itoa(int(srv.Port))))
		}
	}
	slices.Sort(addresses)
	return addresses
}
