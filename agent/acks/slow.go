package acks

import (
	"sync"
	"time"

	"ha/mysqlctl"
)

const (
	// quickBelow is the sync latency below which the agent gains little over mysqld.
	quickBelow = 400 * time.Microsecond
	// slowLasts is the minimum time between switches: each briefly interrupts acknowledgements on this host.
	slowLasts = 10 * time.Minute
)

// Slow decides, where the policy leaves it to the host, whether syncs take so long that the agent is to
// acknowledge. The zero value decides against it.
type Slow struct {
	mu sync.Mutex
	is bool
	at time.Time // when that was decided
}

// Look takes the recent sync latency (0 if unknown) and reports whether the agent should acknowledge.
func (s *Slow) Look(now time.Time, sync time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slow := sync >= mysqlctl.SlowSync || s.is && sync >= quickBelow; sync > 0 && slow != s.is && now.Sub(s.at) >= slowLasts {
		s.is, s.at = slow, now
	}
	return s.is
}
