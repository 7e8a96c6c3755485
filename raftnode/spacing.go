package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"ha/internal/wait"
)

// spacing keeps heartbeats to a peer apart. Raft sends one 60 to 120 ms after the last, and one more
// whenever somebody asks whether this node still leads. Five a second are enough to notice a lost host, and
// are a quarter of what an idle coordinator does.
type spacing struct {
	apart time.Duration

	mu     sync.Mutex
	last   map[raft.ServerID]time.Time
	asking int           // how many wait for an answer
	asked  chan struct{} // closed when somebody asks
}

func newSpacing(apart time.Duration) *spacing {
	return &spacing{apart: apart, last: map[raft.ServerID]time.Time{}, asked: make(chan struct{})}
}

// rest waits until the next heartbeat is due, or needed; false if stop was closed first.
func (s *spacing) rest(id raft.ServerID, stop <-chan struct{}) bool {
	s.mu.Lock()
	left, asked := s.apart-time.Since(s.last[id]), s.asked
	left = wait.Within(left) // the peers' go out together
	if s.asking > 0 {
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

// ask has heartbeats go out at once until what it returns is called.
func (s *spacing) ask() (answered func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asking++
	close(s.asked)
	s.asked = make(chan struct{})
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.asking--
	}
}
