package observer

import (
	"context"
	"time"

	"ha/coded"
	"ha/raftfsm"
)

// lockedAfter is how long clients may wait for a global lock before that is reported. Backup tools hold one briefly.
const lockedAfter = 5 * time.Second

// lockCheck looks for sessions whose global lock keeps the primary's clients from writing.
type lockCheck struct {
	lockers string        // what the last check found
	since   time.Duration // when a check first found these sessions
}

func (c *lockCheck) problems(ctx context.Context, md Checkable, now time.Duration) []raftfsm.Problem {
	lockers, err := md.GlobalLockers(ctx)
	if err != nil {
		return nil
	}
	if lockers != c.lockers {
		*c = lockCheck{lockers: lockers, since: now}
	}
	if lockers == "" || now-c.since < lockedAfter {
		return nil
	}
	return []raftfsm.Problem{{Code: coded.CodeWritesLocked, Text: "writes are waiting for the global lock of " + lockers}}
}
