package wait

import (
	"context"
	"sync/atomic"
	"time"
)

// Beat is the interval at which an idle process wakes up. Periodic work shares these wakeups,
// because a separate timer that fires five times a second is a tenth of the idle CPU cost.
const Beat = 200 * time.Millisecond

var (
	began = time.Now()
	phase atomic.Int64 // offset of the beats from began
)

// Align synchronizes the beats with the caller, which must wake the process at the same interval.
func Align() { phase.Store(int64(time.Since(began) + settle)) }

// settle is how long the caller of Align is expected to keep the process busy.
const settle = time.Millisecond

// sinceBeat returns how far past a beat the time now+d is.
func sinceBeat(d time.Duration) time.Duration {
	return ((time.Since(began)-time.Duration(phase.Load())+d)%Beat + Beat) % Beat
}

// Next returns the time until the next beat. It skips an imminent beat, because Align shifts
// beats slightly and the same beat must not fire twice.
func Next() time.Duration {
	next := Beat - sinceBeat(0)
	if next < Beat/4 {
		next += Beat
	}
	return next
}

// Within returns the time until the last beat within d, or 0 if there is none.
func Within(d time.Duration) time.Duration { return max(d-sinceBeat(d), 0) }

// About rounds d so that it ends on the nearest beat.
func About(d time.Duration) time.Duration {
	past := sinceBeat(d)
	if past < Beat/2 {
		return max(d-past, 0)
	}
	return d + Beat - past
}

// Idle waits for [About] d. Long-running polling loops use it so that they share one wakeup.
func Idle(ctx context.Context, d time.Duration) error { return For(ctx, About(d)) }
