package raftfsm

import (
	"testing"
	"time"

	"ha/mysqlctl/gtid"
)

// raised returns a settled epoch in which k was just raised to 1. The primary's report predates the enabling
// of semi-sync.
func raised(t *testing.T) (State, View) {
	m := settledAlone(t)
	m.must(Command{Kind: CmdAcks, Ackers: []Acker{ackB}})
	m.must(Command{Kind: CmdIntent, Intent: &Intent{Kind: IntentRaise, K: 1}})
	token := Token{Epoch: 1, Index: m.State.AuthIndex, Step: 1}
	m.must(Command{Kind: CmdAcks, Ackers: []Acker{ackB}, K: 1})
	replica := &ReplicaReport{SourceUUID: uuidA, IORunning: true, IOWanted: true, SQLRunning: true, Ack: true, AckWanted: true}
	v := View{Self: "c", Leading: time.Hour, PhaseAge: time.Hour, Nodes: []NodeView{
		{ID: "a", Seen: 5, Report: &Report{Node: "a", Token: token, Mysqld: MysqldRunning, ServerUUID: uuidA, LeaseEpoch: 1, Attached: []string{uuidB}},
			Orders: []OrderView{{Order: Order{Token: token, To: "a", Op: OpSetAcks, K: 1}, Answer: &Answer{Token: token, Op: OpSetAcks, OK: true}, Seen: 7, Age: 10 * time.Millisecond}}},
		{ID: "b", Seen: 6, Report: &Report{Node: "b", Mysqld: MysqldRunning, ServerUUID: uuidB, SuperReadOnly: true, Replica: replica, Executed: gtid.Set{}}},
		{ID: "c", Age: time.Hour},
	}}
	return m.State, v
}

// An async primary has outrun the applier of its only acker. The acker stays and k is raised; it does not
// enter and leave forever.
func TestLaggingAckerStaysIfTooFew(t *testing.T) {
	m := settledAlone(t)
	m.must(Command{Kind: CmdAcks, Ackers: []Acker{ackB}})
	_, v := raised(t)
	v.Nodes[0].Orders, v.Nodes[0].Report.Token = nil, Token{Epoch: 1}
	v.Nodes[1].Report.Replica.Lag = time.Hour
	d := Decide(m.State, v)
	if len(d.Commit) != 1 || d.Commit[0].Kind != CmdIntent || d.Commit[0].Intent.Kind != IntentRaise {
		t.Fatalf("not a raise of k: %+v", d.Commit)
	}
}

// A replica that cannot apply does not enter the ack set, although its applier runs briefly after each start.
// Otherwise it would enter and leave forever.
func TestBrokenApplierDoesNotEnter(t *testing.T) {
	for _, broken := range []bool{false, true} {
		m := settledAlone(t)
		_, v := raised(t)
		v.Nodes[0].Orders, v.Nodes[0].Report.Token = nil, Token{Epoch: 1}
		b := v.Nodes[1].Report
		p, _ := m.State.Member("a")
		b.Replica.SourceHost, b.Replica.SourcePort = p.MySQLHost, p.MySQLPort
		b.Replica.Ack, b.Replica.AckWanted = false, false
		if broken {
			b.Replica.SQLError = "could not parse relay log event entry"
		}
		d := Decide(m.State, v)
		if enters := len(d.Commit) == 1 && d.Commit[0].Kind == CmdAcks && len(d.Commit[0].Ackers) == 1; enters == broken {
			t.Errorf("broken %v: %+v", broken, d.Commit)
		}
	}
}

func TestAckerThatIsSlowToConnect(t *testing.T) {
	for _, tc := range []struct {
		name          string
		k             int
		detached      time.Duration
		tries, leaves bool
	}{
		{"commits are asynchronous", 0, 5 * time.Second, true, false},
		{"it has stopped trying", 0, 5 * time.Second, false, true},
		{"it never connects", 0, time.Minute, true, true},
		{"another replica acknowledges", 1, 5 * time.Second, true, true},
	} {
		p := mariaCluster(t, "   ")
		s, b := &p.m.State, p.v.Node("b")
		s.K, b.Detached = tc.k, tc.detached
		b.Report.Replica.IORunning, b.Report.Replica.IOWanted = false, tc.tries
		if got := newDecider(s, &p.v).acks.shouldLeave(p.v.Node("a"), s.Ackers[0]); got != tc.leaves {
			t.Errorf("%s: leaves is %t", tc.name, got)
		}
	}
}
