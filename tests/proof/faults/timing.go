package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// patience bounds every wait for the cluster. It is far above what a healthy cluster needs on a loaded machine.
const patience = 90 * time.Second

// now reads the monotonic clock that all processes of the lab share.
func now() time.Duration {
	var reading unix.Timespec
	must(unix.ClockGettime(unix.CLOCK_MONOTONIC, &reading))
	return time.Duration(reading.Nano())
}

// sleep waits for duration, and returns false if ctx ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
	return ctx.Err() == nil
}

// retry repeats an attempt until it succeeds or patience is exhausted.
func retry(goal string, attemptLimit time.Duration, attempt func(context.Context) error) error {
	for deadline := now() + patience; ; time.Sleep(50 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), attemptLimit)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return nil
		}
		if now() > deadline {
			return fmt.Errorf("could not %s within %v: %w", goal, patience, err)
		}
	}
}

func waitUntil(goal string, done func() bool) error {
	for deadline := now() + patience; !done(); time.Sleep(10 * time.Millisecond) {
		if now() > deadline {
			return fmt.Errorf("could not %s within %v", goal, patience)
		}
	}
	return nil
}

// random is a seeded generator that goroutines may share.
type random struct{ *rand.Rand }

type lockedSource struct {
	mutex  sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.source.Uint64()
}

// newRandom returns a generator whose sequence is determined by both seed and name.
func newRandom(seed uint64, name string) random {
	var key [32]byte
	copy(key[:], fmt.Sprint(seed, "/", name))
	return random{rand.New(&lockedSource{source: rand.NewChaCha8(key)})}
}

func (r random) seconds(least, most float64) time.Duration {
	return time.Duration((least + r.Float64()*(most-least)) * float64(time.Second))
}

func pick[T any](r random, choices []T) T { return choices[r.IntN(len(choices))] }
