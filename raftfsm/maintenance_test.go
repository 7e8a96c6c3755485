package raftfsm

import (
	"testing"
	"time"

	"ha/internal/coded"
)

// A server under maintenance gets no orders in any phase, even if its acknowledgements still count because it
// was not sealed.
func TestMaintainedIsLeftAlone(t *testing.T) {
	for name, change := range map[string]func(*State, *View){
		"it runs":              func(*State, *View) {},
		"it is down":           func(_ *State, v *View) { v.Nodes[2].Report.Mysqld = MysqldDown },
		"it takes writes":      func(_ *State, v *View) { v.Nodes[2].Report.SuperReadOnly = false },
		"it follows elsewhere": func(_ *State, v *View) { v.Nodes[2].Report.Replica = &ReplicaReport{SourceHost: "x", IORunning: true} },
		"a promotion":          func(s *State, _ *View) { s.Phase, s.Epoch = PhasePromote, 2 },
		"a promotion that counts it": func(s *State, _ *View) {
			s.Phase, s.Epoch, s.Ackers = PhasePromote, 2, []Acker{{Node: "b", ServerUUID: uuidB}, {Node: "c", ServerUUID: uuidC}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			s.Ackers, s.K = []Acker{{Node: "b", ServerUUID: uuidB}}, 1
			m, _ := s.Member("c")
			m.Maintenance = "by an operator"
			s.updateMember("c", func(to *Member) { *to = m })
			v.Nodes[2].Report.Blank = false
			change(&s, &v)
			for _, o := range Decide(s, v).Do {
				if o.To == "c" {
					t.Errorf("it got an order: %+v", o)
				}
			}
		})
	}
}

// An acker under maintenance still counts, and may take over, while the remaining members need it.
func TestMaintainedAckerCounts(t *testing.T) {
	s, v := replicated(t)
	s.Ackers, s.K = []Acker{{Node: "b", ServerUUID: uuidB}}, 1
	s.updateMember("b", func(m *Member) { m.Maintenance = "by an operator" })
	if s.HandsOff("b") {
		t.Error("an acker is out of reach")
	}
	v.Nodes[0].Age = time.Hour
	if d := newDecider(&s, &v); !d.fresh(&v.Nodes[1]) {
		t.Error("it counts as silent")
	}
}

func TestStrictPolicyKeepsItsLastAcker(t *testing.T) {
	p := mariaCluster(t, "   ")
	p.converge()
	s := p.m.State
	s.Policy.Availability = Strict
	if no := CanDoWithout(&s, &p.v, "b", ForMaintenance); no.Code != "" {
		t.Errorf("with another replica: %s", no.Text)
	}
	s.updateMember("c", func(m *Member) { m.Follower = true })
	if no := CanDoWithout(&s, &p.v, "b", ForMaintenance); no.Code != coded.CodeNeeded || no.WaitFor != "" {
		t.Errorf("with only a follower: %+v", no)
	}
}

// Like a node under maintenance, a follower that was not sealed is counted in the ack set, but does not acknowledge.
func TestUnsealedFollowerDoesNotAcknowledge(t *testing.T) {
	p := mariaCluster(t, "   ")
	s := &p.m.State
	s.Phase, s.Floor, s.Members[2].Follower = PhasePromote, p.v.Node("a").Report.Executed, true
	d := newDecider(s, &p.v)
	d.replication.repointAll()
	if orders := d.out.Do; len(orders) != 1 || orders[0].To != "b" || !orders[0].Ack {
		t.Errorf("only b should acknowledge: %+v", orders)
	}
}

// The follower cannot leave the ack set while the only other acker is down. It still must not acknowledge.
func TestFollowerDoesNotReplaceADeadAcker(t *testing.T) {
	for _, follower := range []bool{false, true} {
		p := mariaCluster(t, "   ")
		s := &p.m.State
		s.Members[2].Follower = follower
		p.v.Node("b").Report.Mysqld = MysqldDown
		p.v.Node("c").Report.Replica = nil
		d := newDecider(s, &p.v)
		d.replication.reconcile(p.v.Node("a"), s.Members[2])
		if ordered := len(d.out.Do) == 1 && d.out.Do[0].Ack; ordered == follower {
			t.Errorf("with follower=%t, the orders are %+v", follower, d.out.Do)
		}
	}
}

// An acker that is entering maintenance is promoted only if no other has every acknowledged transaction.
func TestFailoverAvoidsMaintenance(t *testing.T) {
	const all, fewer = "0-9-100,0-1-5001", "0-9-100,0-1-5000"
	for other, want := range map[string]NodeID{all: "c", fewer: "b"} {
		p := mariaCluster(t, "   ")
		p.m.State.Members[1].Maintenance = "by an operator"
		if d := p.failOver(map[NodeID]string{"b": all, "c": other}); len(d.Commit) != 1 || d.Commit[0].Primary != want {
			t.Errorf("c has %s, but %s is not promoted: %+v", other, want, d)
		}
	}
}

// An acker counts as attached for acks_short after it has gone, but cannot replace one that enters maintenance.
func TestMaintenanceAfterOtherAckerStopped(t *testing.T) {
	p := mariaCluster(t, "   ")
	p.m.State.Members[2].Maintenance = "by an operator"
	stopped := p.v.Node("b").Report
	stopped.Mysqld, stopped.Replica = MysqldDown, nil
	if d := newDecider(&p.m.State, &p.v); d.acks.removeAcker(p.v.Node("a")) {
		t.Errorf("the last live acker is removed: %+v", d.out)
	}
}

// The other acker dies when the one that enters maintenance has already stopped acknowledging.
func TestNeededAckerResumesBeforeMaintenance(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(other, own *Report)
		resumes bool
	}{
		"it was excluded":          {func(_, _ *Report) {}, true},
		"its mysqld has restarted": {func(_, own *Report) { own.Replica.IOWanted, own.Replica.IORunning = false, false }, true},
		"it is not needed":         {func(other, _ *Report) { other.Mysqld = MysqldRunning }, false},
		"it missed the promotion":  {func(_, own *Report) { own.Token.Epoch-- }, false},
		"it has another source":    {func(_, own *Report) { own.Replica.SourceHost = "x" }, false},
		"it is writable":           {func(_, own *Report) { own.SuperReadOnly = false }, false},
	} {
		p := mariaCluster(t, "   ")
		s := &p.m.State
		s.Policy.Availability, s.Members[2].Maintenance = Strict, "by an operator"
		other, own := p.v.Node("b").Report, p.v.Node("c").Report
		other.Mysqld, own.Replica.AckWanted = MysqldDown, false
		c.change(other, own)
		d := newDecider(s, &p.v)
		d.replication.reconcile(p.v.Node("a"), s.Members[2])
		if resumes := len(d.out.Do) == 1 && d.out.Do[0].Ack; resumes != c.resumes {
			t.Errorf("%s: the orders are %+v", name, d.out.Do)
		}
	}
}
