package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
)

// The account of a member outside the ack set stays locked for as long as its agent may
// acknowledge without its mysqld.
func TestAgentWithoutMysqldStaysLockedOut(t *testing.T) {
	excluded := func(code string) func(*State, *View) {
		return func(s *State, v *View) {
			v.Nodes[2].Report.Level = 2
			v.Nodes[2].Orders = []OrderView{{Order: Order{Token: Token{Epoch: s.Epoch, Index: s.AuthIndex}, To: "c", Op: OpExclude}, Answer: &Answer{Code: code}, Age: time.Minute}}
		}
	}
	attached := func(s *State, v *View) {
		m, _ := s.Member("c")
		v.Nodes[0].Report.Attached = append(v.Nodes[0].Report.Attached, m.ServerUUID)
	}
	for name, c := range map[string]struct {
		change func(*State, *View)
		want   []Op
	}{
		"its receiver ends with mysqld":   {func(*State, *View) {}, []Op{OpAccounts}},
		"the primary sees it attached":    {attached, []Op{OpLockOut, OpExclude}},
		"an older agent":                  {func(_ *State, v *View) { v.Nodes[2].Report.Level = 2 }, []Op{OpExclude}},
		"an older one that got the order": {excluded(coded.CodeFailed), []Op{OpAccounts}},
		"an older one that was busy":      {excluded(coded.CodeBusy), []Op{OpExclude}},
	} {
		s, v := raised(t)
		s.Policy.AcksBy, s.Level = AcksByAgent, LevelCurrent
		p := v.Nodes[0].Report
		v.Nodes[0].Seen, v.Nodes[0].Orders = 9, nil
		p.SourceOn, p.WaitFor, p.Accounts = true, 1, []string{"ha_r_a", "ha_r_b"}
		v.Nodes[2] = NodeView{ID: "c", Seen: 8, Report: &Report{Node: "c", Level: LevelCurrent, Mysqld: MysqldStarting}}
		c.change(&s, &v)
		var got []Op
		for _, o := range Decide(s, v).Do {
			if o.To != "b" {
				got = append(got, o.Op)
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: orders %v, want %v", name, got, c.want)
		}
	}
}

func TestDismissed(t *testing.T) {
	s, _ := raised(t)
	now, later := Token{Index: s.AuthIndex}, Token{Index: s.AuthIndex + 1}
	if s.Dismissed("a", now) || s.Dismissed("b", now) || !s.Dismissed("c", now) {
		t.Error("only the member outside the ack set is dismissed")
	}
	if s.Dismissed("c", later) {
		t.Error("a state that is older than the node's last order dismisses it")
	}
}

// The primary's host is lost while a server outside the cluster may be the only one that has its last commits.
func TestOutsideAckerBlocksFailover(t *testing.T) {
	for _, outsider := range []bool{false, true} {
		p := twoAcknowledge(t)
		s, a := &p.m.State, p.v.Node("a")
		if a.Age, a.Report.Token.Epoch = time.Hour, s.Epoch; outsider {
			a.Report.Attached = append(a.Report.Attached, "outsider")
		}
		for _, id := range []NodeID{"b", "c"} {
			p.v.Node(id).Report.Replica.IORunning = false
		}
		p.settle()
		for _, o := range Decide(*s, p.v).Do {
			if n := p.v.Node(o.To); n != a {
				n.Orders = []OrderView{{Order: o, Age: lookValidFor, Answer: &Answer{OK: true, Running: true, ServerUUID: n.Report.ServerUUID, Executed: a.Report.Executed}}}
			}
		}
		if p.settle(); (s.Epoch == 1) != outsider {
			t.Errorf("outsider=%v: epoch %d: %s", outsider, s.Epoch, Decide(*s, p.v).Why)
		}
	}
}
