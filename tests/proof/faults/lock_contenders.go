package main

// The workload of -locks. Each protocol has two contenders, in processes on two hosts. While one believes that it holds
// the lock, it writes to the lab, which stands for the protected resource.

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"keel/faults/history"
)

const holdInterval = 50 * time.Millisecond

// The lab's orders to a contender.
const (
	takeTurns = "turns" // Hold the lock for a moment, again and again.
	cling     = "cling" // Hold it until it is lost.
	lastCling = "last"  // The same, but do not take it again.
	rest      = "rest"  // Keep the session, and leave the lock alone.
	quit      = "quit"
)

// contender is the lab's handle on one such process.
type contender struct {
	name    string
	host    host
	command *exec.Cmd
	orders  io.WriteCloser
	last    atomic.Pointer[history.Hold]
}

type contenders []*contender

func startWithPipes(command *exec.Cmd) (io.WriteCloser, io.Reader) {
	input, err := command.StdinPipe()
	must(err)
	output, err := command.StdoutPipe()
	must(err)
	must(command.Start())
	return input, bufio.NewReader(output)
}

func (l *lab) startContenders(workloads *tasks) {
	// A restore loses writes on purpose, so the calls of probes are not checked.
	unchecked, err := history.Append(os.DevNull)
	must(err)
	l.admin.record = recorder{unchecked}
	l.probes = map[host]*probe{}
	for _, m := range l.members {
		l.probes[m.host] = &probe{client: newClient(fmt.Sprint("probe-", m), labHost, hostsOf(m), l.options, l.admin.record)}
		workloads.start(l.probes[m.host].run)
	}
	for _, h := range hostsOf(l.spares...) {
		for _, protocol := range slices.Sorted(maps.Keys(protocols)) {
			l.contenders = append(l.contenders, l.startContender(fmt.Sprint(protocol, "-", h), h, workloads))
		}
	}
}

func (l *lab) startContender(name string, h host, workloads *tasks) *contender {
	self, err := os.Executable()
	must(err)
	args := append(inNamespace(h.namespace(), self), sandboxCommand(name, l.options).Args[1:]...)
	c := &contender{name: name, host: h, command: exec.Command(args[0], args[1:]...)}
	c.command.Stderr, c.command.SysProcAttr = os.Stderr, &syscall.SysProcAttr{Setpgid: true}
	c.last.Store(&history.Hold{})
	var output io.Reader
	c.orders, output = startWithPipes(c.command)
	workloads.start(func(ctx context.Context) {
		context.AfterFunc(ctx, func() { c.orders.Close() })
		must(history.ForEach(output, func(record history.Record) {
			l.record.add(record)
			c.last.Store(record.Hold)
		}))
		must(c.command.Wait())
	})
	return c
}

// sides splits the contenders by their hosts, in a random order.
func (l *lab) sides() (contenders, contenders) {
	a, b := l.contenders[:len(protocols)], l.contenders[len(protocols):]
	if l.random.IntN(2) == 0 {
		return b, a
	}
	return a, b
}

func (all contenders) order(word string) {
	for _, c := range all {
		fmt.Fprintln(c.orders, word)
	}
}

func (all contenders) signal(signal syscall.Signal) {
	for _, c := range all {
		must(syscall.Kill(-c.command.Process.Pid, signal))
	}
}

func (all contenders) await(what string, done func(last *history.Hold) bool) error {
	for _, c := range all {
		if err := waitUntil(fmt.Sprint("see ", c.name, " ", what), func() bool { return done(c.last.Load()) }); err != nil {
			return err
		}
	}
	return nil
}

// awaitHolding waits until each contender has held its lock after this call.
func (all contenders) awaitHolding() error {
	since := now() + 2*holdInterval // An order may be on its way.
	return all.await("hold its lock", func(last *history.Hold) bool { return last.At > since })
}

// contenderMain follows the orders on standard input until that is closed.
func contenderMain(name string, o *options) {
	var order atomic.Value
	order.Store(takeTurns)
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			order.Store(lines.Text())
		}
		order.Store(quit)
		time.AfterFunc(adminLimit, func() { os.Exit(0) })
	}()
	protocol, _, _ := strings.Cut(name, "-")
	random, members := newRandom(o.Seed, name), hostRange(o.Members)
	for ; order.Load() != quit; time.Sleep(random.seconds(0.1, 0.3)) {
		random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
		var session lockSession
		err := protocols[protocol](&session, o, members)
		for ; err == nil && order.Load() != quit; time.Sleep(random.seconds(0.05, 0.3)) {
			if order.Load() != rest && order.Load() != lastCling {
				err = session.holdOnce(history.Hold{Lock: protocol, Holder: name}, random.seconds(0.1, 0.5), &order)
			}
		}
		for _, closer := range session.closers {
			closer()
		}
	}
}

func (s *lockSession) holdOnce(hold history.Hold, length time.Duration, order *atomic.Value) (err error) {
	if hold.Token, hold.Count, err = s.acquire(); err != nil {
		return err
	}
	for hold.Since = now(); now() < hold.Since+length || order.Load() == cling || order.Load() == lastCling; time.Sleep(holdInterval) {
		// The clock is read first, so that a pause cannot date the belief too late.
		if hold.At = now(); !s.holds() {
			return errSessionEnded
		}
		must(json.NewEncoder(os.Stdout).Encode(history.Record{Hold: &hold}))
	}
	return s.release()
}
