package agentlog

import (
	"testing"
	"time"

	"ha/mysqlctl/binlog"
	"ha/raftfsm"
)

// Receiving parts of a long transaction counts as progress; receiving many short transactions does not.
func TestOnlyALongTransactionIsProgress(t *testing.T) {
	l := &Log{to: &target{}}
	progress := func() time.Duration {
		var r raftfsm.Report
		l.Fill(&r)
		return r.Replica.Progress
	}
	a := &acker{l: l}
	for n := range uint64(3) {
		a.lastActivity = time.Time{}
		a.recordActivity(&binlog.TxHeader{Number: n}, true)
		a.lastActivity = time.Time{}
		a.recordActivity(nil, true)
	}
	if _, long := l.Activity(); long != "" || progress() != 0 {
		t.Errorf("short transactions: %q, progress %s ago", long, progress())
	}
	a.began = a.began.Add(-time.Second)
	a.lastActivity = time.Time{}
	a.recordActivity(nil, true)
	if _, long := l.Activity(); long != ":2" || progress() == 0 || progress() > time.Second {
		t.Errorf("a long one: %q, progress %s ago", long, progress())
	}
	a.lastActivity = time.Time{}
	a.recordActivity(nil, false)
	if _, long := l.Activity(); long != "" || progress() == 0 {
		t.Errorf("a heartbeat behind it: %q, progress %s ago", long, progress())
	}
}
