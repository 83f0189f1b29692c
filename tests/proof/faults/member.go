package main

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// member is the keeld of one host. Only one goroutine at a time may start or stop it.
type member struct {
	host    host
	options *options
	record  recorder
	disk    *disk // Nil where file systems cannot be mounted.

	program       string // If empty, the member runs -keeld.
	observes      bool
	replicateFrom *member // If nil, an observer chooses the member to replicate from.

	// generation counts the times that the host has joined. Each generation has its own name and peer port.
	generation     int
	initialCluster string
	process        *process
}

type process struct {
	command *exec.Cmd
	exited  chan struct{}
	// These flags say which exits the lab has caused or allows. Any other exit is a violation.
	killed, terminated, mayRefuse atomic.Bool
}

func (m *member) String() string  { return fmt.Sprint("n", m.host) }
func (m *member) name() string    { return fmt.Sprintf("n%d-%d", m.host, m.generation) }
func (m *member) home() string    { return filepath.Join(m.options.Work, m.String()) }
func (m *member) dataDir() string { return filepath.Join(m.home(), "data") }
func (m *member) logFile() string { return m.home() + ".log" }

func (m *member) peerURL() string {
	return fmt.Sprintf("http://%s:%d", m.host.address(), 2380+m.generation)
}

func (m *member) start() { m.launch(false) }

// startDamaged starts a member whose data directory was tampered with. The member may refuse to run.
func (m *member) startDamaged() { m.launch(true) }

func (m *member) launch(mayRefuse bool, flags ...string) {
	state := "new"
	if m.generation > 0 {
		state = "existing"
	}
	clientURL := "http://" + m.host.endpoint()
	args := inNamespace(m.host.namespace())
	if m.options.ClockLibrary != "" {
		args = append(args, "env", "LD_PRELOAD="+m.options.ClockLibrary, "KEEL_TEST_WALL_CLOCK="+m.clockFile())
	}
	args = append(args, cmp.Or(m.program, m.options.Keeld), "--name", m.name(), "--data-dir", m.dataDir(),
		"--listen-client-urls", clientURL, "--advertise-client-urls", clientURL,
		"--listen-peer-urls", m.peerURL(), "--initial-advertise-peer-urls", m.peerURL(),
		"--initial-cluster", m.initialCluster, "--initial-cluster-state", state,
		"--snapshot-catchup-entries", "100")
	if m.replicateFrom != nil {
		args = append(args, "--replicate-from", m.replicateFrom.name())
	}
	if m.options.Locks {
		args = append(args, "--listen-consul-urls", "http://"+m.host.at(consulPort),
			"--listen-zookeeper-addresses", m.host.at(zooKeeperPort))
	}
	args = append(append(args, m.options.MemberFlags...), flags...)

	log, err := os.OpenFile(m.logFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(err)
	defer log.Close()
	p := &process{command: exec.Command(args[0], args[1:]...), exited: make(chan struct{})}
	p.mayRefuse.Store(mayRefuse)
	p.command.Stdout, p.command.Stderr = log, log
	must(p.command.Start())
	m.process = p
	go func() {
		defer close(p.exited)
		p.command.Wait()
		if !p.exitIsExpected(p.command.ProcessState.Sys().(syscall.WaitStatus)) {
			m.record.failure("%v ended unexpectedly (%v); its last line: %s", m, p.command.ProcessState, m.lastLogLine())
		}
	}()
}

func (p *process) exitIsExpected(status syscall.WaitStatus) bool {
	if status.Signaled() {
		// A graceful stop also ends by signal, because keeld re-raises SIGTERM.
		return status.Signal() == unix.SIGKILL && p.killed.Load() || status.Signal() == unix.SIGTERM && p.terminated.Load()
	}
	return p.mayRefuse.Load()
}

func (m *member) running() bool {
	select {
	case <-m.process.exited:
		return false
	default:
		return true
	}
}

// signal sends a signal to the member's process, unless the process has ended.
func (m *member) signal(signal syscall.Signal) {
	switch signal {
	case unix.SIGKILL:
		m.process.killed.Store(true)
	case unix.SIGTERM:
		m.process.terminated.Store(true)
	}
	m.process.command.Process.Signal(signal)
}

// awaitStopped returns when SIGSTOP has stopped every thread, or the process has ended.
func (m *member) awaitStopped() {
	const events = unix.WSTOPPED | unix.WEXITED | unix.WNOWAIT
	for unix.Waitid(unix.P_PID, m.process.command.Process.Pid, nil, events, nil) == unix.EINTR {
	}
}

func (m *member) kill() {
	m.signal(unix.SIGKILL)
	<-m.process.exited
}

func (m *member) terminate() error {
	m.signal(unix.SIGTERM)
	return waitUntil(fmt.Sprint("stop ", m, " with SIGTERM"), func() bool { return !m.running() })
}

// killAfter kills the member unless it exits within limit.
func (m *member) killAfter(limit time.Duration) {
	select {
	case <-m.process.exited:
	case <-time.After(limit):
		m.kill()
	}
}

func (m *member) log() []byte {
	text, err := os.ReadFile(m.logFile())
	must(err)
	return text
}

func (m *member) lastLogLine() string {
	text := strings.TrimSpace(string(m.log()))
	return text[strings.LastIndexByte(text, '\n')+1:]
}

// snapshotsInstalled counts the installed snapshots in the member's log output, because a restart resets the metrics.
func (m *member) snapshotsInstalled() (count int) {
	for line := range bytes.Lines(m.log()) {
		if bytes.Contains(line, []byte("installed a snapshot")) && bytes.Contains(line, []byte(`"revision"`)) {
			count++
		}
	}
	return count
}

func (m *member) clockFile() string { return m.home() + ".clock" }

// shiftClock moves the member's wall clock. It overwrites the clock file without truncating it, because a library
// preloaded into the member has that file mapped.
func (m *member) shiftClock(shift time.Duration) {
	file, err := os.OpenFile(m.clockFile(), os.O_CREATE|os.O_WRONLY, 0o644)
	must(err)
	defer file.Close()
	must(binary.Write(file, binary.NativeEndian, shift))
}
