package wait

import (
	"context"
	"sync/atomic"
	"time"
)

// Beat is the interval at which an idle agent wakes up. All periodic work shares these wakeups (beats),
// because each separate timer at this rate would raise the agent's idle CPU usage by about 10%.
const Beat = 200 * time.Millisecond

var (
	began = time.Now()
	phase atomic.Int64 // the time from began to a beat
)

// Align makes the wakeups that all periodic work shares coincide with the caller's own timer, which must fire
// once per [Beat].
func Align() { phase.Store(int64(time.Since(began) + settle)) }

// settle delays the shared wakeups slightly, so that the caller of Align can finish its own work first.
const settle = time.Millisecond

// sinceBeat returns the time from the preceding tick of the common timer (see Beat) to the end of a sleep of length d.
func sinceBeat(d time.Duration) time.Duration {
	return ((time.Since(began)-time.Duration(phase.Load())+d)%Beat + Beat) % Beat
}

// Next returns the time until the next shared wakeup (see [Beat]). It skips a wakeup that is very close, because
// that may be the one that just woke the caller, moved slightly by Align.
func Next() time.Duration {
	next := Beat - sinceBeat(0)
	if next < Beat/4 {
		next += Beat
	}
	return next
}

// Within shortens d so that a sleep of that length ends at a shared wakeup (see [Beat]). The result may be 0.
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
