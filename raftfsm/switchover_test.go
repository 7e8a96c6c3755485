package raftfsm

import (
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// An IO thread that is restarting, as when its node enters the ack set, does not refuse or abort a
// switchover. One that is stopped or failing does.
func TestSwitchoverToleratesReconnectingTarget(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(r *ReplicaReport)
		ordered *OrderView
		want    string
	}{
		"receives":            {func(*ReplicaReport) {}, nil, ""},
		"connects":            {func(r *ReplicaReport) { r.IORunning = false }, nil, ""},
		"cannot connect":      {func(r *ReplicaReport) { r.IORunning, r.IOError = false, "no" }, nil, coded.CodeNotFollowing},
		"is off":              {func(r *ReplicaReport) { r.IORunning, r.IOWanted = false, false }, nil, coded.CodeNotFollowing},
		"is being restarted":  {func(r *ReplicaReport) { r.IORunning, r.IOWanted = false, false }, &OrderView{InFlight: true, Age: time.Minute}, ""},
		"was, and is off":     {func(r *ReplicaReport) { r.IORunning, r.IOWanted = false, false }, &OrderView{Age: time.Minute}, coded.CodeNotFollowing},
		"goes to another one": {func(r *ReplicaReport) { r.IORunning, r.SourceHost = false, "elsewhere" }, nil, coded.CodeNotFollowing},
	} {
		s, v := raised(t)
		rows := gtid.MustParse(uuidA + ":1-9")
		v.Nodes[0].Report.Executed, v.Nodes[1].Report.Executed = rows, rows
		p, _ := s.Member("a")
		r := v.Nodes[1].Report.Replica
		r.SourceHost, r.SourcePort = p.MySQLHost, p.MySQLPort
		c.change(r)
		if c.ordered != nil {
			c.ordered.Order = Order{To: "b", Op: OpFollow}
			v.Nodes[1].Orders = []OrderView{*c.ordered}
		}
		if _, no := PlanSwitchover(&s, &v, "b"); no.Code != c.want {
			t.Errorf("%s: %+v, want %q", name, no, c.want)
		}
	}
}

// twoAckers returns a cluster with b and c in the ack set. ordered says whether c has been ordered to acknowledge.
func twoAckers(t *testing.T, ordered bool) (State, View) {
	s, v := raised(t)
	s.Ackers = append(s.Ackers, Acker{Node: "c", ServerUUID: uuidC})
	c := *v.Nodes[1].Report
	replica := *c.Replica
	replica.Ack, replica.AckWanted = ordered, ordered
	c.Node, c.ServerUUID, c.Replica = "c", uuidC, &replica
	v.Nodes[2] = NodeView{ID: "c", Report: &c}
	if a := v.Nodes[0].Report; ordered {
		a.Attached = append(a.Attached, uuidC)
	}
	return s, v
}

// An acker that has just entered is ordered to acknowledge only after the switchover, so the only acker that
// already does stays with the primary.
func TestChainLeavesOneThatAcknowledges(t *testing.T) {
	for ordered, want := range map[bool]int{true: 1, false: 0} {
		s, v := twoAckers(t, ordered)
		if r, no := PlanSwitchover(&s, &v, "c"); no.Code != "" || len(r.Chain) != want {
			t.Errorf("the target acknowledges: %v; chain %v, %+v", ordered, r.Chain, no)
		}
	}
}

// Under a light load, a replica whose applier waits for a lock lacks only a few transactions.
func TestSwitchoverAvoidsBlockedApplier(t *testing.T) {
	blocked := Applying{Missing: 3, Backlog: 3, StalledFor: 3 * time.Second}
	s, v := healthyThree(t)
	v.Nodes[1].Applying = blocked
	if r, no := PlanSwitchover(&s, &v, ""); r.Target != "c" {
		t.Errorf("chose %q (%s), want c, whose applier works", r.Target, no.Text)
	}
	for drops, want := range map[bool]int{false: 1, true: 0} {
		s, v := twoAckers(t, true)
		s.Flavor.DropsRelayLog, v.Nodes[1].Applying = drops, blocked
		if r, no := PlanSwitchover(&s, &v, "c"); no.Code != "" || len(r.Chain) != want {
			t.Errorf("the server drops its relay log: %v; chain %v, %+v", drops, r.Chain, no)
		}
	}
}

func TestSwitchoverPrefersLongerLogs(t *testing.T) {
	s, v := healthyThree(t)
	v.Nodes[1].Report.Purged = gtid.MustParse(uuidA + ":1-90")
	if r, no := PlanSwitchover(&s, &v, ""); r.Target != "c" {
		t.Errorf("chose %q (%s), want c, whose logs hold everything", r.Target, no.Text)
	}
}

func TestSwitchoverWaitsForFreshCheck(t *testing.T) {
	s, v := healthyThree(t)
	s.Request = &Request{Kind: RequestSwitchover, Target: "b", Index: s.AuthIndex}
	a := v.Nodes[0].Report
	a.Integrity = &Integrity{}
	ready := Order{Token: Token{Epoch: s.Epoch, Index: s.AuthIndex, Step: 1}, To: "b", Op: OpReady, Await: a.Executed}
	v.Nodes[1].Orders = []OrderView{{Order: ready, Answer: &Answer{OK: true}, Age: time.Second}}
	if d := Decide(s, v); len(d.Commit) > 0 {
		t.Fatalf("before the check: %+v", d.Commit)
	}
	a.Integrity.Checked = s.Request.Index
	if d := Decide(s, v); len(d.Commit) != 1 || d.Commit[0].Kind != CmdRevoke {
		t.Errorf("after a clean check: %+v", d)
	}
	a.Integrity.Gaps = []Gap{{Node: "b", Text: "schema shop"}}
	if d := Decide(s, v); len(d.Commit) != 1 || d.Commit[0].Kind != CmdRequest || !strings.Contains(d.Commit[0].Why, "schema shop") {
		t.Errorf("after a check that found a gap: %+v", d)
	}
}
