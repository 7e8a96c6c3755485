package lab_test

import (
	"context"
	"flag"
	"math/rand/v2"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/lab"
)

var stress = flag.Duration("stress", 0, "how long to see that nothing is failed over under stress")

const (
	busyLoops = 4 // per core
	stopFor   = 200 * time.Millisecond
	stopEvery = 2 * time.Second // at random, twice that at most
	lostShare = 0.05
	latency   = 300 * time.Millisecond // round trip
	diskWaits = 2 * time.Second        // how long the disk freezes
	diskEvery = 5
)

// TestStress checks that no node is declared dead under CPU overload and briefly suspended agents,
// combined in turn with packet loss, high latency and stalls of the primary's disk.
//
//ha:run mysql=release alone -stress=5m
func TestStress(t *testing.T) {
	if *stress == 0 {
		t.Skip("not asked for: make suite NAME=stress MINUTES=20")
	}
	s := newScene(t)
	before, err := s.AwaitHealthy(t.Context(), time.Minute)
	s.must(err)
	s.busy(busyLoops * runtime.NumCPU())
	stops := 0
	for _, w := range []struct {
		name   string
		begins func()
		each   func(stops int)
	}{
		{"lost packets", func() { s.must(s.Lose(lab.Loss{Share: lostShare})) }, func(int) {}},
		{"latency", func() {
			for _, h := range s.Hosts {
				s.must(h.Delay(latency/4, 0)) // there and back, at either end
			}
		}, func(int) {}},
		{"a disk that waits", func() {}, func(stops int) {
			if stops%diskEvery == 0 {
				s.slow(s.host(before.Primary), lab.MySQLDisk, diskWaits, 0, 1)
			}
		}},
	} {
		w.begins()
		stops += s.suspendAgents(w.name, before, *stress/3, w.each)
		s.must(s.Heal())
	}
	v, err := s.Check(context.WithoutCancel(t.Context()), 2*time.Minute)
	s.must(err)
	if v.Status.Epoch != before.Epoch {
		t.Errorf("epoch %d became %d", before.Epoch, v.Status.Epoch)
	}
	t.Logf("%s with %d busy loops per core and %d stops of an agent for %s, a third each with %.0f %% loss, %s of latency and a disk that waits for %s: no failover; %s",
		*stress, busyLoops, stops, stopFor, 100*lostShare, latency, diskWaits, v.Rows)
}

// suspendAgents repeatedly suspends agents for a moment and returns how often it did.
func (s *scene) suspendAgents(name string, before api.Status, long time.Duration, each func(stops int)) (stops int) {
	s.Helper()
	for end := time.Now().Add(long); time.Now().Before(end); stops++ {
		h := s.Hosts[rand.IntN(len(s.Hosts))]
		h.Signal(lab.Agent, unix.SIGSTOP)
		s.wait(stopFor)
		h.Signal(lab.Agent, unix.SIGCONT)
		s.wait(rand.N(2 * stopEvery))
		each(stops)
		if st, err := s.Status(s.Context()); err == nil && st.Epoch != before.Epoch {
			s.Fatalf("%s: failed over after %d stops: %s of epoch %d was succeeded by %s, epoch %d", name, stops, before.Primary, before.Epoch, st.Primary, st.Epoch)
		}
	}
	return stops
}

// busy runs n CPU-bound loops until the test ends.
func (s *scene) busy(n int) {
	s.Helper()
	_, stop, err := lab.Busy(n)
	s.Cleanup(stop)
	s.must(err)
}
