package raftfsm

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/coded"
	"ha/mysqlctl/gtid"
)

// A primary that was stopped when its ackers had gone answered commits that they do not
// have: they close nothing, and it is the one that goes on, also for a coordinator that
// has not heard that from it.
func TestAckersDoNotKnowWhatAStoppedPrimaryAnswered(t *testing.T) {
	for _, level := range []int{levelFirst, levelCodes} { // the first has no causes
		t.Run(strconv.Itoa(level), func(t *testing.T) { ackersDoNotKnow(t, level) })
	}
}

func ackersDoNotKnow(t *testing.T, level int) {
	t.Helper()
	m := reigning(t)
	m.State.Level = level
	m.must(Command{Kind: CmdAcks, Ackers: []Acker{ackB}})
	m.must(Command{Kind: CmdIntent, Intent: &Intent{Kind: IntentRaise, K: 1}})
	m.must(Command{Kind: CmdAcks, Ackers: []Acker{ackB}, K: 1})
	shared, all := gtid.MustParse(uuidA+":1-10"), gtid.MustParse(uuidA+":1-15")
	down := &Report{Node: "a", Token: Token{Epoch: 1}, Mysqld: MysqldDown, Problems: []Problem{{Code: coded.CodeLetGo}}}
	v := View{Self: "c", Leading: time.Hour, PhaseAge: time.Hour, Nodes: []NodeView{
		{ID: "a", Seen: 5, Report: down},
		{ID: "b", Seen: 6, Report: &Report{Node: "b", Mysqld: MysqldRunning, ServerUUID: uuidB, SuperReadOnly: true, Executed: shared}},
		{ID: "c", Age: time.Hour},
	}}
	d := Decide(m.State, v)
	if len(d.Commit) != 1 || d.Commit[0].Kind != CmdRevoke || DecodeCause(d.Commit[0].Cause, d.Commit[0].Why) != CauseAnswered || level == levelCodes != (d.Commit[0].Cause == CauseAnswered) {
		t.Fatalf("%+v", d)
	}
	m.must(d.Commit[0])
	token := Token{Epoch: 1, Index: m.State.AuthIndex, Step: 1}
	answer := func(uuid string, set gtid.Set, running bool) []OrderView {
		seal := Order{Token: token, Op: OpSeal}
		if level == levelVoid {
			seal.Keep, seal.UUID = m.State.Floor, m.State.PrimaryUUID
		}
		return []OrderView{{Order: seal, Age: time.Second,
			Answer: &Answer{Token: token, Op: OpSeal, OK: true, ServerUUID: uuid, Executed: set, Running: running}}}
	}
	v.Nodes[1].Orders = answer(uuidB, shared, true)
	v.Nodes[1].Orders[0].Order.To = "b"
	for _, known := range []bool{true, false} {
		if !known {
			v.Nodes[0].Report, v.Nodes[0].Age = nil, time.Hour
		}
		if d := Decide(m.State, v); len(d.Commit) > 0 || !strings.Contains(d.Why, "need a") || strings.Contains(d.Why, " or ") {
			t.Errorf("its report known %v: %+v", known, d)
		}
	}
	v.Nodes[0] = NodeView{ID: "a", Seen: 7, Report: down, Orders: answer(uuidA, all, false)}
	v.Nodes[0].Orders[0].Order.To, v.Nodes[0].Orders[0].Order.Former = "a", true
	d = Decide(m.State, v)
	if len(d.Commit) > 0 || !slices.ContainsFunc(d.Do, func(o Order) bool { return o.To == "a" && o.Op == OpPrepare }) {
		t.Errorf("not the one that has all of it: %+v", d)
	}
}
