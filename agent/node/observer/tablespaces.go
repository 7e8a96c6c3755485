package observer

import (
	"context"
	"time"

	"ha/agent/node/mysqld"
	"ha/internal/coded"
	"ha/raftfsm"
)

// tablespaceRetry is the delay before tablespaces are checked again after an error or a confirmed problem.
const tablespaceRetry = 30 * time.Second

// tablespaceCheck looks for tablespaces that mysqld could not open. mysqld opens them only at startup, so once
// a check finds them all readable, it is not repeated until mysqld restarts.
type tablespaceCheck struct {
	pid       int
	due       time.Duration
	clean     bool
	last      string // what the last check found
	confirmed bool   // the previous check found a problem too; DDL can make a tablespace unreadable briefly
}

func (c *tablespaceCheck) problems(ctx context.Context, monitor mysqld.Monitor, pid int, now time.Duration) []raftfsm.Problem {
	if pid != c.pid {
		*c = tablespaceCheck{pid: pid}
	}
	if !c.clean && now >= c.due {
		found, err := monitor.UnreadableTablespaces(ctx)
		if err == nil {
			c.clean = found == ""
			c.confirmed = found != "" && c.last != ""
			c.last = found
		}
		if err != nil || c.confirmed {
			c.due = now + tablespaceRetry
		}
	}
	if !c.confirmed {
		return nil
	}
	return []raftfsm.Problem{{
		Code: coded.CodeTablespace,
		Text: "mysqld cannot open " + c.last + ": a file is missing or damaged, or the keyring lacks its key",
	}}
}
