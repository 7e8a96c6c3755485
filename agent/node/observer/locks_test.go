package observer

import (
	"context"
	"testing"
	"time"

	"ha/agent/node/mysqld"
)

// lockedBy is a server on which clients wait for the lock of the named sessions.
type lockedBy struct {
	mysqld.Monitor
	sessions string
}

func (l lockedBy) GlobalLockers(context.Context) (string, error) { return l.sessions, nil }

func TestLockCheck(t *testing.T) {
	var c lockCheck
	for _, step := range []struct {
		at       time.Duration
		sessions string
		reported bool
	}{
		{0, "session 1", false},
		{2, "", false}, // the client has timed out
		{6, "session 1", true},
		{8, "session 2", false},
		{60, "session 2", false}, // this is probably a new lock
		{66, "session 2", true},
		{68, "", false},
	} {
		found := c.problems(t.Context(), lockedBy{sessions: step.sessions}, step.at*time.Second)
		if reported := len(found) > 0; reported != step.reported {
			t.Errorf("%+v: found %v", step, found)
		}
	}
}
