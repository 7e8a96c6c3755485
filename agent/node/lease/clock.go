package lease

import (
	"time"

	"ha/internal/platform"
)

// Clock returns the time since boot, including suspend. Go's monotonic clock stops while the
// machine sleeps, and a lease must not.
type Clock interface {
	Boottime() time.Duration
}

// SystemClock is CLOCK_BOOTTIME.
type SystemClock struct{}

// Boottime implements Clock.
func (SystemClock) Boottime() time.Duration { return platform.Boottime() }
