// This file asks the kernel whether a process that does not answer is short of CPU time or memory.

package process

import (
	"context"
	"time"

	"github.com/prometheus/procfs"

	"ha/internal/wait"
)

// maxSampled limits the threads that are read, because a server can have thousands and its host is already busy.
const maxSampled = 64

// scheduling is what the kernel has counted for one thread.
type scheduling struct {
	runnable bool
	ran      uint64        // CPU time, in a unit that depends on the kernel
	waited   time.Duration // for a processor; a wait is counted only when it has ended
	pagedIn  uint
}

// Starved watches a process for d. It reports whether one of its threads had work to do, but spent most of that time
// waiting for a processor, or had to be paged in. That is not so for a process that is stopped or deadlocked.
func Starved(ctx context.Context, pid int, d time.Duration) bool {
	threads, err := procfs.AllThreads(pid)
	before := map[int]scheduling{}
	for i := 0; i < len(threads); i += len(threads)/maxSampled + 1 {
		before[i] = readScheduling(threads[i])
	}
	if !wait.Sleep(ctx, d) || err != nil {
		return false
	}
	for i, was := range before {
		is := readScheduling(threads[i])
		if is.waited-was.waited > d/2 || was.runnable && is.runnable && is.ran == was.ran || is.pagedIn > was.pagedIn {
			return true
		}
	}
	return false
}

// readScheduling returns zeros for a thread that has exited.
func readScheduling(thread procfs.Proc) scheduling {
	stat, err := thread.Stat()
	if err != nil {
		return scheduling{}
	}
	s := scheduling{runnable: stat.State == "R", ran: uint64(stat.UTime + stat.STime), pagedIn: stat.MajFlt}
	if exact, err := thread.Schedstat(); err == nil && exact.RunningNanoseconds > 0 { // a kernel option
		s.ran, s.waited = exact.RunningNanoseconds, time.Duration(exact.WaitingNanoseconds)
	}
	return s
}
