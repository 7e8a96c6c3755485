package wait

import (
	"context"
	"sync/atomic"
	"time"
)

// Beat is how often a process that has nothing to do wakes up. A tenth of what it costs is one
// thing that wakes it five times a second by itself.
const Beat = 200 * time.Millisecond

var (
	began = time.Now()
	phase atomic.Int64 // of the beats, after began
)

// Align has the beats follow something else that wakes this process as often.
func Align() { phase.Store(int64(time.Since(began) + settle)) }

// settle is for how long that keeps it busy.
const settle = time.Millisecond

// sinceBeat is how long after a beat it will be in d.
func sinceBeat(d time.Duration) time.Duration {
	return ((time.Since(began)-time.Duration(phase.Load())+d)%Beat + Beat) % Beat
}

// Next is how long it takes until the next beat that is not just coming: beats move a little with what they
// follow, and none is to be taken for two.
func Next() time.Duration {
	next := Beat - sinceBeat(0)
	if next < Beat/4 {
		next += Beat
	}
	return next
}

// Within is how long it takes until the last beat in d; 0: there is none.
func Within(d time.Duration) time.Duration { return max(d-sinceBeat(d), 0) }

// About is d, or a little more or less, so that it ends with a beat.
func About(d time.Duration) time.Duration {
	past := sinceBeat(d)
	if past < Beat/2 {
		return max(d-past, 0)
	}
	return d + Beat - past
}

// Idle waits for [About] d. It is for what is looked at again and again, for as long as the process
// lives: many such looks wake it once.
func Idle(ctx context.Context, d time.Duration) error { return For(ctx, About(d)) }
