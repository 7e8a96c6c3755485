package acks

import (
	"sync"
	"time"

	"ha/mysqlctl"
)

const (
	// quickBelow is where it makes little difference.
	quickBelow = 400 * time.Microsecond
	// slowLasts is how long a decision lasts at least: for a moment after each change nobody acknowledges
	// on this host.
	slowLasts = 10 * time.Minute
)

// Slow decides, where the policy leaves it to the host, whether syncs take so long that the agent is to
// acknowledge. The zero value says no.
type Slow struct {
	mu sync.Mutex
	is bool
	at time.Time // when that was decided
}

// Look takes how long a sync took of late; 0: that is not known yet.
func (s *Slow) Look(now time.Time, sync time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slow := sync >= mysqlctl.SlowSync || s.is && sync >= quickBelow; sync > 0 && slow != s.is && now.Sub(s.at) >= slowLasts {
		s.is, s.at = slow, now
	}
	return s.is
}
