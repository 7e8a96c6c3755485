package localdb

import (
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/component"
	"ha/raftfsm"
)

// adoptingNode is a node whose agent adopts its mysqld after a delay.
type adoptingNode struct {
	component.Node
	at     time.Time
	report raftfsm.Report
}

func (n adoptingNode) Report() raftfsm.Report {
	r := n.report
	if r.Mysqld == "" {
		if r.Mysqld = raftfsm.MysqldStarting; !time.Now().Before(n.at) {
			r.Mysqld = raftfsm.MysqldRunning
		}
	}
	return r
}

// A starting agent kills its predecessor's sessions, and would also kill those of a backup that began
// before mysqld was adopted.
func TestNoCopyBeforeMysqldIsAdopted(t *testing.T) {
	for name, tc := range map[string]struct {
		in     time.Duration
		report raftfsm.Report
		waits  time.Duration
		says   string
	}{
		"long ago":      {},
		"in a moment":   {in: time.Second, waits: time.Second},
		"too late":      {in: time.Minute, waits: adoptTimeout, says: "its mysqld is starting"},
		"mysqld down":   {report: raftfsm.Report{Mysqld: raftfsm.MysqldDown}, waits: adoptTimeout, says: "its mysqld is down"},
		"being rebuilt": {in: time.Minute, report: raftfsm.Report{Rebuild: &raftfsm.RebuildReport{Phase: "copy"}}, says: "it is being rebuilt"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				env := &component.Env{}
				env.SetNode(&component.LocalNode{Node: adoptingNode{at: began.Add(tc.in), report: tc.report}})
				says := AwaitReadable(env)
				if took := time.Since(began); says != tc.says || took < tc.waits || took > tc.waits+50*time.Millisecond {
					t.Errorf("%q after %s", says, took)
				}
			})
		})
	}
}
