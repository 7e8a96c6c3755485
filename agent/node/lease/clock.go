package lease

import (
	"time"

	"ha/internal/platform"
)

// Clock returns the time since boot, including time spent suspended. Leases need this clock, because Go's
// monotonic clock stops while the machine sleeps.
type Clock interface {
	Boottime() time.Duration
}

// SystemClock is the Clock that reads the kernel's CLOCK_BOOTTIME.
type SystemClock struct{}

// Boottime implements Clock.
func (SystemClock) Boottime() time.Duration { return platform.Boottime() }
