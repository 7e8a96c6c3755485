package observer

import (
	"time"

	"ha/raftfsm"
)

// stalledAfter is how long commits must have waited for their wait to count as the start of an outage.
const stalledAfter = time.Second

// unwritableTimer measures how long a primary has been unable to commit. The coordinator cannot measure that
// itself, because there is none during a loss of quorum.
type unwritableTimer struct {
	primary bool // the server was writable, and has not replicated since
	stopped bool
	since   time.Duration // when commits stopped
}

// update returns the value of UnwritableFor for the next report.
func (u *unwritableTimer) update(r *raftfsm.Report, now time.Duration) time.Duration {
	writable := r.Mysqld == raftfsm.MysqldRunning && r.ServerUUID != "" && !r.ReadOnly && !r.SuperReadOnly
	switch {
	case writable:
		*u = unwritableTimer{primary: true, stopped: r.WaitingFor >= stalledAfter, since: now - r.WaitingFor}
	case r.Replica != nil && r.Replica.IOWanted:
		*u = unwritableTimer{}
	case u.primary && !u.stopped:
		u.stopped = true
		u.since = now - r.HungFor
	}
	if !u.stopped {
		return 0
	}
	return now - u.since
}
