// This file implements acks_by=auto: it decides from the latency of fsync whether the agent or mysqld acknowledges.

package acks

import (
	"sync"
	"time"

	"ha/mysqlctl"
)

const (
	// fastSync is the fsync latency below which a disk is so fast that mysqld can take over acknowledging again.
	fastSync = 400 * time.Microsecond
	// minSwitchInterval is the minimum time between two switches between the agent and mysqld, because each
	// switch briefly interrupts this host's acknowledgements.
	minSwitchInterval = 10 * time.Minute
)

// Slow implements acks_by=auto: it decides whether fsync on this host is so slow that the agent, instead of
// mysqld, should acknowledge commits. The zero value starts with mysqld acknowledging.
type Slow struct {
	mu   sync.Mutex
	slow bool
	at   time.Time // when the decision last changed
}

// Observe takes the recent sync latency (0 if unknown) and reports whether the agent should acknowledge.
func (s *Slow) Observe(now time.Time, sync time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	stillSlow := s.slow && sync >= fastSync
	slow := sync >= mysqlctl.SlowSync || stillSlow
	if sync > 0 && slow != s.slow && now.Sub(s.at) >= minSwitchInterval {
		s.slow = slow
		s.at = now
	}
	return s.slow
}
