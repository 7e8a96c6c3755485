package wait

import (
	"context"
	"sync/atomic"
	"time"
)

// Beat is the interval at which an idle agent wakes up. All periodic work shares these wakeups (beats),
// because each separate timer that fires five times a second adds a tenth to the idle CPU usage.
const Beat = 200 * time.Millisecond

var (
	began = time.Now()
	phase atomic.Int64 // the time from began to a beat
)

// Align shifts the shared wakeups so that they coincide with the caller's own timer, which must fire
// once per [Beat].
func Align() { phase.Store(int64(time.Since(began) + settle)) }

// settle is how long the caller of Align is expected to keep the process busy.
const settle = time.Millisecond

// sinceBeat returns the time between now+d and the last shared wakeup (see Beat) before it.
func sinceBeat(d time.Duration) time.Duration {
	return ((time.Since(began)-time.Duration(phase.Load())+d)%Beat + Beat) % Beat
}

// Next returns the time until the next shared wakeup (see [Beat]). It skips a wakeup that is imminent,
// because Align shifts wakeups slightly and the same wakeup must not happen twice.
func Next() time.Duration {
	next := Beat - sinceBeat(0)
	if next < Beat/4 {
		next += Beat
	}
	return next
}

// Within returns the time until the last shared wakeup (see [Beat]) that is at most d away, or 0 if there is none.
func Within(d time.Duration) time.Duration { return max(d-sinceBeat(d), 0) }

// About rounds d so that a sleep of that length ends at the nearest shared wakeup (see [Beat]).
func About(d time.Duration) time.Duration {
	past := sinceBeat(d)
	if past < Beat/2 {
		return max(d-past, 0)
	}
	return d + Beat - past
}

// Idle sleeps for roughly d (see [About]). Polling loops use it so that they all wake up together.
func Idle(ctx context.Context, d time.Duration) error { return For(ctx, About(d)) }
