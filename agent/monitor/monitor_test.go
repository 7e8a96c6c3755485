package monitor

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/monitor/web"
	"ha/raftfsm"
)

// A switchover that can still be abandoned removes no server from a load balancer.
func TestBalancersDuringASwitchover(t *testing.T) {
	switchover := &raftfsm.Request{Kind: raftfsm.RequestSwitchover, Target: "b", Chain: []raftfsm.NodeID{"c"}}
	for _, c := range []struct {
		name          string
		phase         raftfsm.Phase
		request       *raftfsm.Request
		repointing    bool
		open          bool
		writes, reads bool
	}{
		{"it is prepared", raftfsm.PhaseSettled, switchover, false, true, true, true},
		{"a session blocks it", raftfsm.PhaseRevoke, switchover, false, true, true, true},
		{"the primary is read-only, and its report is old", raftfsm.PhaseRevoke, switchover, false, false, false, true},
		{"it was just given up", raftfsm.PhaseSettled, nil, true, true, true, true},
		{"it was given up long ago", raftfsm.PhaseSettled, nil, false, true, true, false},
		{"a failover", raftfsm.PhaseRevoke, &raftfsm.Request{Kind: raftfsm.RequestFailover}, false, true, false, false},
	} {
		s := raftfsm.State{Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}, Primary: "a", PrimaryUUID: "a",
			Ackers: []raftfsm.Acker{{Node: "b"}, {Node: "c"}}, Policy: raftfsm.DefaultPolicy(), Phase: c.phase, Request: c.request}
		primary := dataNode(&s, "a", &raftfsm.Report{Mysqld: raftfsm.MysqldRunning}, c.open, c.repointing)
		closed := dataNode(&s, "a", &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, SuperReadOnly: true}, c.open, c.repointing)
		if closed.Primary() {
			t.Errorf("%s: a primary that reports super_read_only: %+v", c.name, closed)
		}
		chained := dataNode(&s, "c", &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, ReadOnly: true,
			Replica: &raftfsm.ReplicaReport{SourceUUID: "b", IORunning: true, SQLRunning: true}}, false, c.repointing)
		if primary.Primary() != c.writes || chained.Replica(0) != c.reads || chained.Role != web.RoleReplica {
			t.Errorf("%s: primary %+v, replica %+v", c.name, primary, chained)
		}
		s.Members[2].Follower = true // it is in the ack set because it was sealed too late, and its lag is unknown
		if dataNode(&s, "c", &raftfsm.Report{Mysqld: raftfsm.MysqldRunning, Replica: &raftfsm.ReplicaReport{}}, false, c.repointing).Replica(0) {
			t.Errorf("%s: a follower that does not replicate gets reads", c.name)
		}
	}
}

func TestHandOverWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w handOverWatch
		var mu sync.Mutex
		var s raftfsm.State
		changed := make(chan struct{})
		go w.run(t.Context(), func() (raftfsm.State, <-chan struct{}) {
			mu.Lock()
			defer mu.Unlock()
			return s, changed
		})
		request := func(r *raftfsm.Request) {
			mu.Lock()
			s.Request = r
			mu.Unlock()
			changed <- struct{}{}
			synctest.Wait()
		}
		request(&raftfsm.Request{Kind: raftfsm.RequestFailover})
		request(nil)
		if w.recent() {
			t.Error("a failover counts as a switchover")
		}
		request(&raftfsm.Request{Kind: raftfsm.RequestSwitchover})
		time.Sleep(time.Minute)
		request(nil)
		if !w.recent() {
			t.Error("no time is left after a switchover")
		}
		time.Sleep(repointTime)
		if w.recent() {
			t.Error("the time does not run out")
		}
	})
}
