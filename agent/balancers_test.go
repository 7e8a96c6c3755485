package agent

import (
	"testing"
	"time"

	"ha/agent/web"
	"ha/raftfsm"
)

// A switchover that may yet be given up takes no server out of a balancer.
func TestBalancersDuringASwitchover(t *testing.T) {
	now := time.Now()
	switchover := &raftfsm.Request{Kind: raftfsm.RequestSwitchover, Target: "b", Chain: []raftfsm.NodeID{"c"}}
	givenUp := func(ago time.Duration) []raftfsm.Event {
		return []raftfsm.Event{{Kind: raftfsm.CmdResume, At: now.Add(-ago).UnixMilli()}}
	}
	for _, c := range []struct {
		name          string
		phase         raftfsm.Phase
		request       *raftfsm.Request
		events        []raftfsm.Event
		open          bool
		writes, reads bool
	}{
		{"it is prepared", raftfsm.PhaseSettled, switchover, nil, true, true, true},
		{"a session blocks it", raftfsm.PhaseRevoke, switchover, nil, true, true, true},
		{"the primary is read-only, and its report is old", raftfsm.PhaseRevoke, switchover, nil, false, false, true},
		{"it was just given up", raftfsm.PhaseSettled, nil, givenUp(time.Second), true, true, true},
		{"it was given up long ago", raftfsm.PhaseSettled, nil, givenUp(time.Minute), true, true, false},
		{"a failover", raftfsm.PhaseRevoke, &raftfsm.Request{Kind: raftfsm.RequestFailover}, nil, true, false, false},
	} {
		s := raftfsm.State{Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}, Primary: "a", PrimaryUUID: "a",
			Ackers: []raftfsm.Acker{{Node: "b"}, {Node: "c"}}, Policy: raftfsm.DefaultPolicy(), Phase: c.phase, Request: c.request, Events: c.events}
		primary := dataNode(&s, "a", &raftfsm.Report{Mysqld: raftfsm.MysqldRunning}, c.open, now)
		blocked := dataNode(&s, "a", &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, SuperReadOnly: true}, c.open, now)
		if want := c.writes && c.reads; blocked.Primary() != want { // only as long as the switchover explains it
			t.Errorf("%s: a primary that reports super_read_only: %+v", c.name, blocked)
		}
		chained := dataNode(&s, "c", &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, ReadOnly: true,
			Replica: &raftfsm.ReplicaReport{SourceUUID: "b", IORunning: true, SQLRunning: true}}, false, now)
		if primary.Primary() != c.writes || chained.Replica(0) != c.reads || chained.Role != web.RoleReplica {
			t.Errorf("%s: primary %+v, replica %+v", c.name, primary, chained)
		}
	}
}
