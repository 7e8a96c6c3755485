package raftfsm

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// A primary that was shut down after its ackers returned OK for commits that they do not have. Their seals do
// not close the epoch, and the primary is promoted again, even by a coordinator that has no report from it.
func TestAckersDoNotKnowWhatAStoppedPrimaryAnswered(t *testing.T) {
	for _, level := range []int{levelFirst, levelCodes} { // the first level stores no causes
		t.Run(strconv.Itoa(level), func(t *testing.T) { ackersDoNotKnow(t, level) })
	}
}

func ackersDoNotKnow(t *testing.T, level int) {
	t.Helper()
	m := settledAlone(t)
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
		if level == levelNoOps {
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
		t.Errorf("the member with all commits is not being prepared: %+v", d)
	}
}

// If the only candidate is empty, a failover would lose all data. The operator has to name it explicitly.
func TestFailoverToEmptyMemberNeedsItsName(t *testing.T) {
	s, v := raised(t)
	v.Nodes[0].Age = time.Hour
	set, err := gtid.Parse(uuidA + ":1-8")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name   string
		to     NodeID
		lossy  bool
		change func(r *Report)
		want   string // code
	}{
		{"empty", "", true, func(*Report) {}, coded.CodeNoCandidate},
		{"named", "b", true, func(*Report) {}, ""},
		{"no loss accepted", "", false, func(*Report) {}, ""},
		{"holds rows", "", true, func(r *Report) { r.Executed = set }, ""},
		{"received rows", "", true, func(r *Report) { r.Received = set }, ""},
		{"mysqld is down", "", true, func(r *Report) { r.Mysqld = MysqldDown }, ""},
	} {
		r := *v.Nodes[1].Report
		c.change(&r)
		w := v
		w.Nodes = slices.Clone(v.Nodes)
		w.Nodes[1].Report = &r
		if _, no := PlanFailover(&s, &w, c.to, c.lossy); no.Code != c.want {
			t.Errorf("%s: refused with %q (%s), want %q", c.name, no.Code, no.Text, c.want)
		}
	}
}

// A failover that is requested while a new primary is being opened would later depose that primary.
func TestFailoverDuringPromotionIsRefused(t *testing.T) {
	s, v := raised(t)
	s.Phase = PhasePromote
	if _, no := PlanFailover(&s, &v, "", false); no.Code != coded.CodeNotSettled {
		t.Errorf("refused with %q", no.Code)
	}
}

// An unhealthy disk triggers a failover if another member with a healthy disk could take over. A persistent
// disk wait, which only killing mysqld can end, always does.
func TestDiskTrigger(t *testing.T) {
	for name, tc := range map[string]struct {
		code   string
		change func(s *State, v *View)
		want   bool
	}{
		"full":                     {"HA-DISK-FULL", func(*State, *View) {}, true},
		"for a moment":             {"HA-DISK-FULL", func(s *State, v *View) { v.Nodes[0].Report.Problems[0].For = s.Policy.HungAfter - 1 }, false},
		"the other's too":          {"HA-DISK-FULL", func(_ *State, v *View) { v.Nodes[1].Report.Problems = v.Nodes[0].Report.Problems }, false},
		"no other node":            {"HA-DISK-FULL", func(_ *State, v *View) { v.Nodes[1].Age = time.Hour }, false},
		"cannot be closed":         {"HA-DISK-FULL", func(s *State, _ *View) { s.Ackers, s.K = nil, 0 }, false},
		"waits":                    {"HA-DISK-WAIT", func(*State, *View) {}, true},
		"waits for a moment":       {"HA-DISK-WAIT", func(s *State, v *View) { v.Nodes[0].Report.Problems[0].For = s.Policy.HungAfter - 1 }, false},
		"waits, and no other node": {"HA-DISK-WAIT", func(_ *State, v *View) { v.Nodes[1].Age = time.Hour }, true},
		"waits, without ackers":    {"HA-DISK-WAIT", func(s *State, _ *View) { s.Ackers, s.K = nil, 0 }, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := raised(t)
			v.Nodes[0].Report.Problems = []Problem{{Code: tc.code, For: s.Policy.HungAfter}}
			tc.change(&s, &v)
			d := newDecider(&s, &v)
			if why, dead := d.failover.detectFailure(&v.Nodes[0]); (why.text != "") != tc.want || dead || tc.want && !strings.Contains(why.text, tc.code) {
				t.Errorf("%q, dead %v", why, dead)
			}
		})
	}
}

func TestTimeOfDataLossIsRecorded(t *testing.T) {
	for _, tt := range []struct {
		lossy bool
		level int
		want  int64
	}{{true, levelBreaks, 77}, {false, levelBreaks, 0}, {true, levelBreaks - 1, 0}} {
		s, _ := healthyThree(t)
		s.Level, s.Phase, s.Request = tt.level, PhaseRevoke, &Request{Kind: RequestFailover, AllowLoss: true}
		c := Command{Epoch: s.Epoch + 1, Primary: "b", PrimaryUUID: uuidB, Floor: s.Floor, Lossy: tt.lossy, At: 77}
		if why := (mutation{&s}).promote(99, c); why != "" || s.LossAt != tt.want {
			t.Errorf("%+v: LossAt is %d; %s", tt, s.LossAt, why)
		}
	}
}
