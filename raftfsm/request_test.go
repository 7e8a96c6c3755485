package raftfsm

import (
	"testing"
	"time"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// A receiver that begins anew, as when its node enters the ack set, is no reason to refuse
// a switchover or to give one up; one that is off, or fails, is.
func TestReceiverThatBeginsAnew(t *testing.T) {
	for name, c := range map[string]struct {
		change func(r *ReplicaReport)
		told   *OrderView
		want   string
	}{
		"receives":              {func(*ReplicaReport) {}, nil, ""},
		"connects":              {func(r *ReplicaReport) { r.IORunning = false }, nil, ""},
		"cannot connect":        {func(r *ReplicaReport) { r.IORunning, r.IOError = false, "no" }, nil, coded.CodeNotFollowing},
		"is off":                {func(r *ReplicaReport) { r.IORunning, r.IOWanted = false, false }, nil, coded.CodeNotFollowing},
		"is being started anew": {func(r *ReplicaReport) { r.IORunning, r.IOWanted = false, false }, &OrderView{Flight: true, Age: time.Minute}, ""},
		"was, and is off":       {func(r *ReplicaReport) { r.IORunning, r.IOWanted = false, false }, &OrderView{Age: time.Minute}, coded.CodeNotFollowing},
		"goes to another one":   {func(r *ReplicaReport) { r.IORunning, r.SourceHost = false, "elsewhere" }, nil, coded.CodeNotFollowing},
	} {
		s, v := raised(t)
		rows := gtid.MustParse(uuidA + ":1-9")
		v.Nodes[0].Report.Executed, v.Nodes[1].Report.Executed = rows, rows
		p, _ := s.Member("a")
		r := v.Nodes[1].Report.Replica
		r.SourceHost, r.SourcePort = p.MySQLHost, p.MySQLPort
		c.change(r)
		if c.told != nil {
			c.told.Order = Order{To: "b", Op: OpFollow}
			v.Nodes[1].Orders = []OrderView{*c.told}
		}
		if _, no := PlanSwitchover(&s, &v, "b"); no.Code != c.want {
			t.Errorf("%s: %+v, want %q", name, no, c.want)
		}
	}
}

// An acker that has just entered is told to acknowledge after the switchover: the only one that does stays
// with the primary.
func TestChainLeavesOneThatAcknowledges(t *testing.T) {
	for told, want := range map[bool]int{true: 1, false: 0} {
		s, v := raised(t)
		s.Ackers = append(s.Ackers, Acker{Node: "c", ServerUUID: uuidC})
		c := *v.Nodes[1].Report
		replica := *c.Replica
		replica.Ack, replica.AckWanted = told, told
		c.Node, c.ServerUUID, c.Replica = "c", uuidC, &replica
		v.Nodes[2] = NodeView{ID: "c", Report: &c}
		if r, no := PlanSwitchover(&s, &v, "c"); no.Code != "" || len(r.Chain) != want {
			t.Errorf("the target acknowledges: %v; chain %v, %+v", told, r.Chain, no)
		}
	}
}
