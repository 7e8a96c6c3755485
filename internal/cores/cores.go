// Package cores has a process run on one processor while it has little to do. On several, Go wakes a
// second thread each time one of them finds work, to see whether there is more.
package cores

import (
	"context"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"ha/internal/wait"
)

const (
	look = time.Second
	// busy is the share of one processor from which on all are used: a copy, a backup, hundreds of nodes.
	busy = 0.4
	// quiet is the share below which one is enough, after calm looks in a row.
	quiet = 0.1
	calm  = 10
)

// answers counts what clients of mysqld have waited for.
var answers atomic.Int64

// Answered says that clients wait for what this process does between two syncs of a disk. While they do it
// uses all processors, so that nothing else stands behind a sync.
func Answered() { answers.Add(1) }

// Keep does so until ctx ends. Who has set GOMAXPROCS has decided it.
func Keep(ctx context.Context) {
	all := runtime.GOMAXPROCS(0)
	if os.Getenv("GOMAXPROCS") != "" || all == 1 {
		return
	}
	defer use(all, false)
	n := need{all: all, now: all}
	before, at, answered := used(), time.Now(), answers.Load()
	for wait.Idle(ctx, look) == nil {
		spent, now, given := used(), time.Now(), answers.Load()
		if was := n.now; n.after(float64(spent-before)/float64(now.Sub(at)), given != answered) != was {
			use(n.now, n.now < all)
		}
		before, at, answered = spent, now, given
	}
}

func use(processors int, quiet bool) {
	runtime.GOMAXPROCS(processors)
	late := punctual
	if quiet {
		late = lazy
	}
	_ = slacken(late) // it saves something, and that is all
}

// need is how many processors are to be used.
type need struct{ all, now, calm int }

// after takes the share of one processor that was used since the last look, and whether clients waited.
func (n *need) after(share float64, awaited bool) int {
	switch {
	case share > busy || awaited:
		n.now, n.calm = n.all, 0
	case share > quiet:
		n.calm = 0
	default:
		if n.calm++; n.calm >= calm {
			n.now = 1
		}
	}
	return n.now
}

// used is the processor time of this process so far.
func used() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
