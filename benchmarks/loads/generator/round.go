package main

import (
	"encoding/binary"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	stampBytes = 8
	eventWait  = time.Minute
)

var processStart = time.Now()

// stamped appends the time at which a write was due, from which its watchers take the event's delay.
func stamped(value []byte, due time.Time) []byte {
	return binary.BigEndian.AppendUint64(slices.Clip(value), uint64(due.Sub(processStart)))
}

func stampOf(value []byte) time.Time {
	return processStart.Add(time.Duration(binary.BigEndian.Uint64(value[len(value)-stampBytes:])))
}

type samples struct {
	mutex sync.Mutex
	taken []time.Duration
}

func (s *samples) addSince(begin time.Time) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.taken = append(s.taken, time.Since(begin))
}

func (s *samples) count() int {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return len(s.taken)
}

// moveTo reports the quantiles under names that begin with prefix, and forgets the samples.
func (s *samples) moveTo(figures map[string]float64, prefix string) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if len(s.taken) == 0 {
		return
	}
	slices.Sort(s.taken)
	figures[prefix+"p50_ms"] = s.taken[len(s.taken)/2].Seconds() * 1000
	figures[prefix+"p99_ms"] = s.taken[len(s.taken)*99/100].Seconds() * 1000
	s.taken = nil
}

// A chore runs beside the operations. Its period counts only the time under load, from one round to the next.
type chore struct {
	period, next time.Duration
	run          func()
}

type load struct {
	operation func(due time.Time)
	chores    []*chore
	// Each operation must cause this many events.
	eventsEach    int
	events, lists samples
}

// arrivals yields the time at which each operation is due: a Poisson process, or the zero time at once for rate 0.
func arrivals(rate float64, begin, end time.Time) <-chan time.Time {
	times := make(chan time.Time)
	go func() {
		defer close(times)
		// Even a round that starts late has one operation.
		for due, more := begin, true; more; more = time.Now().Before(end) {
			if rate == 0 {
				times <- time.Time{}
				continue
			}
			due = due.Add(time.Duration(rand.ExpFloat64() / rate * float64(time.Second)))
			time.Sleep(time.Until(due))
			times <- due
		}
	}()
	return times
}

// round counts latency from the time at which an operation was due, so a stall is charged for all that it holds up.
func (l *load) round(rate float64, length time.Duration) map[string]float64 {
	var latencies samples
	var workers, chores sync.WaitGroup
	begin := time.Now()
	for _, c := range l.chores {
		chores.Go(func() {
			for ; c.next < length; c.next += c.period {
				time.Sleep(time.Until(begin.Add(c.next)))
				c.run()
			}
			c.next -= length
		})
	}
	times := arrivals(rate, begin, begin.Add(length))
	for range *inFlight {
		workers.Go(func() {
			for due := range times {
				if due.IsZero() {
					due = time.Now()
				}
				l.operation(due)
				latencies.addSince(due)
			}
		})
	}
	workers.Wait()
	done := latencies.count()
	for deadline := time.Now().Add(eventWait); l.events.count() != done*l.eventsEach; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			log.Fatalf("%d operations caused %d events instead of %d", done, l.events.count(), done*l.eventsEach)
		}
	}
	figures := map[string]float64{"operations": float64(done), "per_second": float64(done) / time.Since(begin).Seconds()}
	chores.Wait()
	latencies.moveTo(figures, "")
	l.events.moveTo(figures, "event_")
	l.lists.moveTo(figures, "list_")
	return figures
}

// inParallel calls work for each number below count.
func inParallel(count int, work func(int)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range 16 {
		workers.Go(func() {
			for i := int(next.Add(1)) - 1; i < count; i = int(next.Add(1)) - 1 {
				work(i)
			}
		})
	}
	workers.Wait()
}
