package backups

import (
	"time"

	"ha/mysqlctl/gtid"
)

// maxBacklog limits a backlog to about an hour of observations. The oldest are kept, because they give the lag.
const maxBacklog = 2000

// backlog times how long the primary's transactions wait to be stored. It uses only GTIDs and the monotonic clock.
type backlog struct{ waiting []observation }

type observation struct {
	at       time.Time
	executed gtid.Set
}

// add notes what the primary had executed at a time.
func (b *backlog) add(at time.Time, executed gtid.Set) {
	for n := len(b.waiting); n > 0 && !executed.Contains(b.waiting[n-1].executed); n-- { // a failover has dropped them
		b.waiting = b.waiting[:n-1]
	}
	if len(b.waiting) < maxBacklog {
		b.waiting = append(b.waiting, observation{at, executed})
	}
}

// remove drops the observations whose transactions are stored, and returns the time of the last, or zero.
func (b *backlog) remove(stored gtid.Set) (at time.Time) {
	for len(b.waiting) > 0 && stored.Contains(b.waiting[0].executed) {
		at = b.waiting[0].at
		b.waiting = b.waiting[1:]
	}
	return at
}

// age returns how long the oldest transaction has waited at least.
func (b *backlog) age() time.Duration {
	if len(b.waiting) == 0 {
		return 0
	}
	return time.Since(b.waiting[0].at)
}
