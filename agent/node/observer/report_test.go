package observer

import (
	"testing"
	"time"

	"ha/raftfsm"
)

// A failed applier runs for a moment after each START REPLICA. The error is reported until it has run
// for a while.
func TestApplierErrorOutlastsAStart(t *testing.T) {
	var o Observer
	reported := func(now time.Duration, running bool, err string) string {
		c := &raftfsm.ReplicaReport{SQLRunning: running, SQLError: err}
		o.holdApplierError(c, now)
		return c.SQLError
	}
	for _, c := range []struct {
		at      time.Duration
		running bool
		err     string
		want    string
	}{
		{time.Second, true, "", ""},
		{time.Minute, false, "duplicate key", "duplicate key"},
		{time.Minute + time.Second, true, "", "duplicate key"},
		{time.Minute + 2*time.Second, false, "duplicate key", "duplicate key"},
		{time.Minute + 6*time.Second, true, "", "duplicate key"},
		{time.Minute + 8*time.Second, true, "", ""},
		{time.Minute + 9*time.Second, false, "", ""}, // stopped, and no error
	} {
		if got := reported(c.at, c.running, c.err); got != c.want {
			t.Errorf("at %s: %q, want %q", c.at, got, c.want)
		}
	}
	reported(time.Hour, false, "gone away")
	o.holdApplierError(nil, time.Hour) // no channel any more
	if got := reported(time.Hour+time.Second, true, ""); got != "" {
		t.Errorf("of an earlier channel: %q", got)
	}
}
