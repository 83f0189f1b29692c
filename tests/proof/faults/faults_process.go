package main

import (
	"time"

	"golang.org/x/sys/unix"
)

func signalAll(members []*member, signal unix.Signal) {
	for _, m := range members {
		m.signal(signal)
	}
}

func killAll(members []*member) (restart func()) {
	signalAll(members, unix.SIGKILL)
	return func() {
		for _, m := range members {
			m.kill()
			m.start()
		}
	}
}

func kill(who target) func(*injection) error {
	return func(in *injection) error { return in.hold(in.random.seconds(0, 2), killAll(who(in))) }
}

func pause(who target) func(*injection) error {
	return func(in *injection) error {
		signalAll(who(in), unix.SIGSTOP)
		return in.hold(in.outage(), func() { signalAll(who(in), unix.SIGCONT) })
	}
}

func rollingRestart(in *injection) error {
	in.markInjected()
	for _, m := range in.members {
		if err := m.terminate(); err != nil {
			return err
		}
		m.start()
		if err := in.awaitWrites(m); err != nil {
			return err
		}
	}
	return nil
}

func clockJumps(in *injection) error {
	in.markInjected()
	for range 8 {
		for _, m := range in.members {
			m.shiftClock(in.random.seconds(-3600, 3600))
		}
		time.Sleep(in.random.seconds(0.1, 1.5))
	}
	for _, m := range in.members {
		m.shiftClock(0)
	}
	return nil
}
