package observer

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"ha/agent/node/mysqld"
)

// withTablespaces answers each check with the next of its results; "error" fails.
type withTablespaces struct {
	mysqld.Monitor
	pid     int
	results []string
}

func (m *withTablespaces) UnreadableTablespaces(context.Context) (string, error) {
	next := m.results[0]
	m.results = m.results[1:]
	if next == "error" {
		return "", errors.New("check failed")
	}
	return next, nil
}

func TestTablespaceCheck(t *testing.T) {
	var c tablespaceCheck
	var now time.Duration
	for i, step := range []struct {
		pid          int
		after        time.Duration
		asked, named string // asked is "-" where no check is due
	}{
		{1, 0, "app/new", ""}, // DDL
		{1, checkEvery, "", ""},
		{1, time.Hour, "-", ""},
		{2, checkEvery, "app/lost", ""},
		{2, checkEvery, "app/lost", "app/lost"},
		{2, checkEvery, "-", "app/lost"},
		{2, tablespaceRetry, "error", "app/lost"},
		{2, tablespaceRetry, "", ""}, // the table was dropped
	} {
		md := &withTablespaces{pid: step.pid, results: []string{step.asked}}
		now += step.after
		got := c.problems(t.Context(), md, md.pid, now)
		if asked := len(md.results) == 0; asked != (step.asked != "-") {
			t.Errorf("step %d: asked: %t", i, asked)
		}
		if (len(got) > 0) != (step.named != "") || len(got) > 0 && !strings.Contains(got[0].Text, step.named) {
			t.Errorf("step %d: %v, want %q", i, got, step.named)
		}
	}
}
