// This file reports sessions whose global lock keeps the primary's clients waiting.

package observer

import (
	"context"
	"time"

	"ha/agent/node/mysqld"
	"ha/internal/coded"
	"ha/raftfsm"
)

// lockedAfter is how long clients may wait for a global lock before that is reported. Backup tools hold one briefly.
const lockedAfter = 5 * time.Second

// lockRemembered is how long a lock counts as held although no client waits for it, for example because
// the clients have timed out.
const lockRemembered = 30 * time.Second

// lockCheck looks for sessions whose global lock keeps the primary's clients from writing.
type lockCheck struct {
	lockers     string        // the sessions that were last found
	since, last time.Duration // when a check first and last found them
}

func (c *lockCheck) problems(ctx context.Context, monitor mysqld.Monitor, now time.Duration) []raftfsm.Problem {
	lockers, err := monitor.GlobalLockers(ctx)
	if err != nil || lockers == "" {
		return nil
	}
	if lockers != c.lockers || now-c.last > lockRemembered {
		*c = lockCheck{lockers: lockers, since: now}
	}
	c.last = now
	if now-c.since < lockedAfter {
		return nil
	}
	return []raftfsm.Problem{{Code: coded.CodeWritesLocked, Text: "writes are waiting for the global lock of " + lockers}}
}
