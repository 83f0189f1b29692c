package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"keel/faults/history"
)

const (
	callLimit     = 2 * time.Second
	compactedText = "etcdserver: mvcc: required revision has been compacted"
)

// recorder appends to the run's history.
type recorder struct{ writer *history.Writer }

func newRecorder(o *options) recorder {
	writer, err := history.Append(o.historyFile())
	must(err)
	return recorder{writer}
}

func (r recorder) add(record history.Record) { must(r.writer.Write(record)) }

func (r recorder) failure(format string, args ...any) {
	logf("FAILURE: "+format, args...)
	r.add(history.Record{Failure: fmt.Sprintf(format, args...)})
}

// client has its own connection to each of its members, and moves to the next member after an error. It never repeats
// a request. Goroutines may share it.
type client struct {
	name        string
	source      host
	members     []host
	connections map[host]*grpc.ClientConn
	sockets     sync.Map // Maps each endpoint to its latest *net.TCPConn.
	current     atomic.Int64
	values      atomic.Int64
	random      random
	record      recorder
}

func newClient(name string, source host, members []host, o *options, record recorder) *client {
	c := &client{name: name, source: source, members: members, connections: map[host]*grpc.ClientConn{},
		random: newRandom(o.Seed, name), record: record}
	c.current.Store(c.random.Int64N(int64(len(members))))
	redial := backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.3, MaxDelay: 200 * time.Millisecond}
	for _, h := range members {
		connection, err := grpc.NewClient("passthrough:///"+h.endpoint(),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(c.dial),
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
			grpc.WithConnectParams(grpc.ConnectParams{Backoff: redial, MinConnectTimeout: callLimit}),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(256<<20)))
		must(err)
		c.connections[h] = connection
	}
	return c
}

func (c *client) close() {
	for _, connection := range c.connections {
		connection.Close()
	}
}

func (c *client) dial(ctx context.Context, endpoint string) (net.Conn, error) {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(c.source.address())}}
	socket, err := dialer.DialContext(ctx, "tcp", endpoint)
	if err == nil {
		c.sockets.Store(endpoint, socket)
	}
	return socket, err
}

// resetConnections aborts the client's connections with TCP resets, as a failing proxy does.
func (c *client) resetConnections() {
	for _, socket := range c.sockets.Range {
		socket.(*net.TCPConn).SetLinger(0)
		socket.(*net.TCPConn).Close()
	}
}

func (c *client) member() host                 { return c.members[c.current.Load()%int64(len(c.members))] }
func (c *client) connection() *grpc.ClientConn { return c.connections[c.member()] }

func (c *client) moveOnAfter(err error) {
	if err != nil {
		c.current.Add(1)
	}
}

// put builds a Put whose value is unique in the run. It sends nothing.
func (c *client) put(key string) history.Put {
	return history.Put{Key: key, Value: fmt.Sprintf("%s.%d", c.name, c.values.Add(1))}
}

func (c *client) write(put history.Put) *history.Call {
	return c.call(&history.Call{Puts: []history.Put{put}})
}

func (c *client) read(read history.Read) *history.Call { return c.call(&history.Call{Read: &read}) }

// call sends a request to the current member, fills in the outcome and records both.
func (c *client) call(call *history.Call) *history.Call {
	ctx, cancel := context.WithTimeout(context.Background(), callLimit)
	defer cancel()
	c.moveOnAfter(c.callMember(ctx, c.member(), call))
	return call
}

func (c *client) callMember(ctx context.Context, member host, call *history.Call) error {
	call.Client, call.Member, call.Start = c.name, int(member), now()
	err := send(ctx, pb.NewKVClient(c.connections[member]), call)
	call.End = now()
	if err != nil {
		call.Error = err.Error()
		call.Compacted = status.Convert(err).Message() == compactedText
	}
	c.record.add(history.Record{Call: call})
	return err
}

func send(ctx context.Context, kv pb.KVClient, call *history.Call) error {
	switch {
	case len(call.Puts) == 0:
		response, err := kv.Range(ctx, rangeRequest(call.Read))
		call.Revision, call.Pairs = response.GetHeader().GetRevision(), toPairs(response.GetKvs())
		return err
	case len(call.Puts) == 1 && len(call.Compares) == 0 && len(call.Deletes) == 0:
		response, err := kv.Put(ctx, putRequest(call.Puts[0]))
		call.Revision, call.Wrote = response.GetHeader().GetRevision(), err == nil
		return err
	default:
		response, err := kv.Txn(ctx, txnRequest(call))
		call.Revision, call.Wrote = response.GetHeader().GetRevision(), response.GetSucceeded()
		for _, result := range response.GetResponses() {
			call.Pairs = append(call.Pairs, toPairs(result.GetResponseRange().GetKvs())...)
		}
		return err
	}
}

func rangeRequest(read *history.Read) *pb.RangeRequest {
	request := &pb.RangeRequest{Key: []byte(read.Key), Revision: read.Revision, Serializable: read.Serializable}
	if read.Prefix { // The lab's keys are ASCII, so 0xff is an upper bound.
		request.Key, request.RangeEnd = []byte(read.Key+"\x00"), []byte(read.Key+"\xff")
	}
	return request
}

func putRequest(put history.Put) *pb.PutRequest {
	return &pb.PutRequest{Key: []byte(put.Key), Value: []byte(put.Value + strings.Repeat(" ", put.Padding)), Lease: put.Lease}
}

func txnRequest(call *history.Call) *pb.TxnRequest {
	request := &pb.TxnRequest{}
	for _, compare := range call.Compares {
		request.Compare = append(request.Compare, &pb.Compare{Key: []byte(compare.Key), Result: pb.Compare_EQUAL,
			Target: pb.Compare_MOD, TargetUnion: &pb.Compare_ModRevision{ModRevision: compare.Revision}})
	}
	for _, put := range call.Puts {
		request.Success = append(request.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: putRequest(put)}})
	}
	for _, key := range call.Deletes {
		request.Success = append(request.Success, &pb.RequestOp{
			Request: &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(key)}}})
	}
	if call.Read != nil {
		request.Failure = []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: rangeRequest(call.Read)}}}
	}
	return request
}

func toPair(kv *mvccpb.KeyValue) history.Pair {
	return history.Pair{Key: string(kv.Key), Value: string(bytes.TrimRight(kv.Value, " ")), CreateRevision: kv.CreateRevision,
		ModRevision: kv.ModRevision, Version: kv.Version, Lease: kv.Lease}
}

func toPairs(kvs []*mvccpb.KeyValue) (pairs []history.Pair) {
	for _, kv := range kvs {
		pairs = append(pairs, toPair(kv))
	}
	return pairs
}
