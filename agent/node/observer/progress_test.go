package observer

import (
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/raftfsm"
)

func TestOnlyALongTransactionIsProgress(t *testing.T) {
	var r receiving
	now := time.Hour
	progress := func(gtid string, age time.Duration) time.Duration {
		now += 200 * time.Millisecond
		r.update(&mysqlctl.ReplicaStatus{QueueingGTID: gtid, HeartbeatAge: age}, now)
		var c raftfsm.ReplicaReport
		r.fill(&c, now)
		return c.Progress
	}
	for _, gtid := range []string{"u:1", "u:2", "", "u:3", "u:4"} {
		if p := progress(gtid, time.Millisecond); p != 0 {
			t.Errorf("short transactions, and %s since a part of a long one", p)
		}
	}
	progress("u:5", time.Millisecond)
	if p := progress("u:5", 3*time.Millisecond); p != 3*time.Millisecond {
		t.Errorf("%s since the last part", p)
	}
	if p := progress("u:5", 203*time.Millisecond); p != 203*time.Millisecond {
		t.Errorf("nothing has come since, and %s", p)
	}
	if p := progress("", time.Millisecond); p != 403*time.Millisecond {
		t.Errorf("it has come, and %s", p)
	}
}
