package cores

import (
	"math"
	"os"
	"strconv"
	"time"
)

const (
	// punctual is how late the kernel wakes a thread that sleeps for a moment, if nobody says otherwise.
	punctual = 50 * time.Microsecond
	// lazy saves a sixth of what an idle agent costs.
	lazy = time.Millisecond
	// round is more than any id of a thread that Linux gives.
	round = 1 << 23
)

// slacken sets how late Go's watching thread is woken. That thread looks after the others, every 20 µs
// at first, whenever one of them has found work. Only root may set it; others go without.
func slacken(late time.Duration) error {
	tid, err := watcher()
	if err != nil {
		return err
	}
	return os.WriteFile("/proc/"+strconv.Itoa(tid)+"/timerslack_ns", strconv.AppendInt(nil, late.Nanoseconds(), 10), 0)
}

// watcher gives the id of that thread: Go starts it before any other. Ids rise, and begin anew
// when they have come to the end.
func watcher() (int, error) {
	threads, err := os.ReadDir("/proc/self/task")
	if err != nil {
		return 0, err
	}
	self, first := os.Getpid(), math.MaxInt
	for _, t := range threads {
		id, err := strconv.Atoi(t.Name())
		switch {
		case err != nil || id == self:
			continue
		case id < self:
			id += round
		}
		first = min(first, id)
	}
	if first == math.MaxInt {
		return 0, os.ErrNotExist
	}
	return first % round, nil
}
