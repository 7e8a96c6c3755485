package observer

import (
	"testing"
	"time"

	"ha/raftfsm"
)

func TestUnwritableTimer(t *testing.T) {
	open := raftfsm.Report{Mysqld: raftfsm.MysqldRunning, ServerUUID: "a"}
	waiting, fenced, down := open, open, open
	waiting.WaitingFor, fenced.SuperReadOnly, down.Mysqld = time.Second, true, raftfsm.MysqldDown
	replica := fenced
	replica.Replica = &raftfsm.ReplicaReport{IOWanted: true}
	var u unwritableTimer
	for second, step := range []struct {
		report  raftfsm.Report
		seconds int
	}{
		{fenced, 0}, {down, 0}, {open, 0}, {waiting, 1}, {down, 2}, {fenced, 3},
		{open, 0}, {fenced, 0}, {fenced, 1}, {replica, 0}, {down, 0}, {down, 0},
	} {
		if got := u.update(&step.report, time.Duration(second)*time.Second); got != time.Duration(step.seconds)*time.Second {
			t.Errorf("at second %d: %s, want %d s", second, got, step.seconds)
		}
	}
}
