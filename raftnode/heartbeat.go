package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"ha/internal/wait"
)

// heartbeatLimiter limits heartbeats to five a second per peer, which is enough to detect a lost host.
// Raft would send one every 60 to 120 ms. Even at the lower rate, heartbeats are a quarter of an idle
// coordinator's work. Heartbeats for a leadership check are not delayed.
type heartbeatLimiter struct {
	interval time.Duration

	mu           sync.Mutex
	last         map[raft.ServerID]time.Time
	checks       int           // number of leadership checks in progress
	checkStarted chan struct{} // closed when a leadership check starts
}

func newHeartbeatLimiter(interval time.Duration) *heartbeatLimiter {
	return &heartbeatLimiter{interval: interval, last: map[raft.ServerID]time.Time{}, checkStarted: make(chan struct{})}
}

// wait blocks until the peer's next heartbeat is due or a leadership check starts. It returns false if stop closes.
func (s *heartbeatLimiter) wait(id raft.ServerID, stop <-chan struct{}) bool {
	s.mu.Lock()
	left, asked := s.interval-time.Since(s.last[id]), s.checkStarted
	left = wait.Within(left) // align the timers, so that the heartbeats to all peers are sent together
	if s.checks > 0 {
		left = 0
	}
	s.mu.Unlock()
	if left > 0 {
		due := time.NewTimer(left)
		defer due.Stop()
		select {
		case <-due.C:
		case <-asked:
		case <-stop:
			return false
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last[id] = time.Now()
	return true
}

// bypass suspends the heartbeat rate limit until the returned function is called.
func (s *heartbeatLimiter) bypass() (answered func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.checks++
	close(s.checkStarted)
	s.checkStarted = make(chan struct{})
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.checks--
	}
}
