package raftfsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

var mariaDB = Flavor{Product: "MariaDB", OneAck: true, NoAgentAcks: true, NoCompression: true, EarlyGTIDs: true,
	DropsRelayLog: true, SafeShutdown: true, KillReleases: true, SlowSeal: true}

// serverOf returns the UUID of the member with a one-letter name: a has server_id 1, b has 2 and so on.
func serverOf(id NodeID) string { return gtid.ServerIDUUID(uint32(id[0]-'a') + 1) }

// mariaCluster returns a settled cluster with the primary a, the ackers b and c, and the members in zones, one
// letter for each. All servers have executed 0-9-100,0-1-5000.
func mariaCluster(t *testing.T, zones string) *decisionLoop {
	t.Helper()
	m, policy := &tester{T: t}, DefaultPolicy()
	m.must(Command{Kind: CmdBootstrap, Cluster: "x", Policy: &policy, Level: LevelCurrent})
	v := View{Self: "b", Leading: time.Hour, PhaseAge: time.Hour}
	for i, zone := range zones {
		id := NodeID(rune('a' + i))
		m.must(Command{Kind: CmdMember, Flavor: mariaDB, Member: &Member{ID: id, Name: string(id), MySQLHost: string(id), ServerUUID: serverOf(id), Zone: strings.TrimSpace(string(zone))}})
		v.Nodes = append(v.Nodes, NodeView{ID: id, Seen: uint64(100 - i), Report: &Report{Node: id, Token: Token{Epoch: 1, Index: 1000}, Level: LevelCurrent, Flavor: mariaDB,
			Mysqld: MysqldRunning, ClusterOnDisk: "x", ServerUUID: serverOf(id), Executed: gtid.MustParse("0-9-100,0-1-5000")}})
	}
	m.must(Command{Kind: CmdRevoke})
	m.must(Command{Kind: CmdPromote, Epoch: 1, Primary: "a", PrimaryUUID: serverOf("a"), Floor: gtid.MustParse("0-9-100"), K: 1,
		Ackers: []Acker{{"b", serverOf("b")}, {"c", serverOf("c")}}})
	m.must(Command{Kind: CmdSettle, Epoch: 1})
	p := &decisionLoop{T: t, m: m.Machine, v: v, index: 100}
	p.obey()
	return p
}

// obey makes the reports of the live members show the replication that the state asks for.
func (p *decisionLoop) obey() {
	s := &p.m.State
	primary := p.v.Node(s.Primary).Report
	primary.SourceOn, primary.WaitFor, primary.LeaseEpoch, primary.Attached = s.K > 0, 1, s.Epoch, nil
	for _, n := range p.v.Nodes {
		if acks := s.IsAcker(n.ID); n.ID != s.Primary && n.Age == 0 {
			n.Report.SuperReadOnly = true
			n.Report.Replica = &ReplicaReport{SourceHost: string(s.Primary), SourceUUID: s.PrimaryUUID, IORunning: true, IOWanted: true, SQLRunning: true, Ack: acks, AckWanted: acks}
			if acks && n.Detached == 0 {
				primary.Attached = append(primary.Attached, n.Report.ServerUUID)
			}
		}
	}
}

// converge carries out decisions, with orders that all succeed, and returns the resulting ack set.
func (p *decisionLoop) converge() string {
	p.Helper()
	for range 50 {
		d := Decide(p.m.State, p.v)
		if len(d.Commit) > 0 {
			p.apply(d.Commit[0])
		} else if p.m.State.Intent == nil {
			return strings.Join(p.m.State.Names(p.m.State.AckerIDs()), " ")
		}
		for _, o := range d.Do {
			n := p.v.Node(o.To)
			n.Orders = append(slices.DeleteFunc(n.Orders, func(old OrderView) bool { return old.Order.Op == o.Op }), OrderView{Order: o, Answer: &Answer{Token: o.Token, Op: o.Op, OK: true}})
		}
		p.obey()
		if s := p.m.State; s.K != 1 {
			p.Fatalf("k is %d with the ackers %v", s.K, s.AckerIDs())
		}
	}
	p.Fatalf("the ack set keeps changing: %v", p.m.State.AckerIDs())
	return ""
}

func TestLimitedAckSet(t *testing.T) {
	for _, tt := range []struct {
		name, zones string
		change      func(*decisionLoop)
		want        string
	}{
		{"spares stay out", "     ", func(*decisionLoop) {}, "b c"},
		{"a spare replaces a dead acker", "     ", func(p *decisionLoop) { p.v.Node("b").Age, p.v.Node("b").Detached = time.Minute, time.Minute }, "c d"},
		{"a spare steps in before commits stop waiting", "    ", func(p *decisionLoop) {
			p.v.Node("b").Detached, p.v.Node("c").Detached = time.Second, time.Second
		}, "b c d"},
		{"silent ackers do not displace a live one", "    ", func(p *decisionLoop) {
			p.apply(Command{Kind: CmdAcks, K: 1, Ackers: append(slices.Clone(p.m.State.Ackers), Acker{"d", serverOf("d")})})
			p.obey()
			p.v.Node("c").Age, p.v.Node("d").Age = 2*time.Second, 2*time.Second
			if newDecider(&p.m.State, &p.v).acks.displaced(p.v.Node("a"), "b") {
				p.Error("b is displaced")
			}
		}, "b c d"},
		{"a spare replaces a diverged acker", "     ", func(p *decisionLoop) {
			p.m.State.Policy.RebuildDiverged = false
			p.v.Node("c").Report.Executed = gtid.MustParse("0-9-100,0-1-5000,0-3-5001")
		}, "b d"},
		{"the preferred successor steps in", "     ", func(p *decisionLoop) {
			p.m.State.Members[1].Follower, p.m.State.Members[4].Priority = true, 1
		}, "c e"},
		{"ackers are outside the primary's zone", "xxyyz", func(*decisionLoop) {}, "c d"},
		{"without spread_zones, the primary's zone fills a free place", "xxxy", func(p *decisionLoop) { p.m.State.Policy.SpreadZones = false }, "c d"},
		{"a spare that is a few transactions behind a new primary", "    ", func(p *decisionLoop) {
			p.m.State.Members[1].Follower = true
			p.v.Node("a").Report.Executed, p.v.Node("c").Report.Executed = gtid.MustParse("0-9-9000,0-1-9005"), gtid.MustParse("0-9-9000")
			p.v.Node("b").Report.Executed, p.v.Node("d").Report.Executed = gtid.MustParse("0-9-9000"), gtid.MustParse("0-9-9000")
		}, "c d"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			p := mariaCluster(t, tt.zones)
			tt.change(p)
			if got := p.converge(); got != tt.want {
				t.Errorf("the ack set is %q, want %q", got, tt.want)
			}
		})
	}
}

// The dead primary's binary log is read before the second acker is sealed. Starting that primary would commit its
// unacknowledged transactions, and it would have to be rebuilt after the acker's promotion.
func TestDeadPrimaryIsNotStartedBeforeSlowSeal(t *testing.T) {
	p := mariaCluster(t, "   ")
	p.failOver(map[NodeID]string{"a": "0-9-100,0-1-5002", "b": "0-9-100,0-1-5000", "c": "0-9-100,0-1-5000"})
	a, b, c := p.v.Node("a"), p.v.Node("b"), p.v.Node("c")
	a.Report.Mysqld, a.Orders[0].Answer.Running = MysqldDown, false
	c.Orders[0].Answer, c.Orders[0].InFlight = nil, true
	for _, tc := range []struct {
		slowSeal bool
		age      time.Duration
		started  bool
	}{
		{false, 900 * time.Millisecond, false},
		{false, 1100 * time.Millisecond, true},
		{true, 2 * time.Second, false},
		{true, 2200 * time.Millisecond, true},
	} {
		p.m.State.Flavor.SlowSeal = tc.slowSeal
		a.Orders[0].Age, b.Orders[0].Age = tc.age, tc.age
		d := Decide(p.m.State, p.v)
		if got := slices.ContainsFunc(d.Do, func(o Order) bool { return o.To == "a" && o.Op == OpPrepare }); got != tc.started {
			t.Errorf("the old primary is started: %t, want %+v: %s", got, tc, d.Why)
		}
	}
}

func TestPromotionLimitsTheAckSet(t *testing.T) {
	p := mariaCluster(t, "xyyzz")
	const has = "0-9-100,0-1-5000"
	d := p.failOver(map[NodeID]string{"b": has, "c": has, "d": has, "e": has})
	if len(d.Commit) != 1 {
		t.Fatalf("no promotion: %s", d.Why)
	}
	p.apply(d.Commit[0])
	if s := p.m.State; fmt.Sprint(s.Primary, s.AckerIDs(), s.K) != "b[d e] 1" {
		t.Errorf("primary %s, ackers %v, k %d", s.Primary, s.AckerIDs(), s.K)
	}
}

func TestFlavorRefusals(t *testing.T) {
	m := &tester{T: t, Machine: mariaCluster(t, "     ").m, index: 100}
	m.State.Level, m.State.Policy.AcksBy = levelFlavor, ""
	for _, setting := range []string{"acks=2", "acks_by=agent", "acks_by=auto", "compress_log=true"} {
		p, _ := m.State.Policy.With(setting)
		m.refused(Command{Kind: CmdPolicy, Policy: &p})
		if err := new(State).CheckPolicy(p); err != nil {
			t.Errorf("MySQL refuses %s: %v", setting, err)
		}
	}
	m.refused(Command{Kind: CmdMember, Member: &Member{ID: "m", Name: "m"}})
	m.refused(Command{Kind: CmdMember, Member: &Member{ID: "w", Name: "w", Witness: true, KeepsLog: true}})
	m.must(Command{Kind: CmdMember, Member: &Member{ID: "w", Name: "w", Witness: true}})
	m.must(Command{Kind: CmdLevel, Level: levelAgentAcks})
	if m.State.Policy.AcksBy != "" {
		t.Errorf("the upgrade has changed acks_by to %s", m.State.Policy.AcksBy)
	}
	m.must(Command{Kind: CmdPolicy, Policy: new(DefaultPolicy())})
	m.must(Command{Kind: CmdMember, Member: &Member{ID: "w", Name: "w", Witness: true, KeepsLog: true}})
	if s := settledAlone(t).State; s.CheckFlavor(Member{Name: "m"}, mariaDB).Code != coded.CodeOtherFlavor {
		t.Error("MariaDB may join a cluster of MySQL")
	}
}

func TestOtherFlavorIsNotRebuilt(t *testing.T) {
	p := mariaCluster(t, "    ")
	p.v.Node("d").Report.Problems = []Problem{{Code: coded.CodeOtherFlavor}}
	if _, _, no := PlanRebuild(&p.m.State, &p.v, RebuildRequest{Recipient: "d"}); no.Code != coded.CodeOtherFlavor {
		t.Errorf("refusal: %+v", no)
	}
}

// A witness has bootstrapped the cluster, so the first data member determines its flavor.
func TestFirstDataMemberSetsTheFlavor(t *testing.T) {
	for _, tt := range []struct {
		level    int
		keepsLog bool
		acks     int
		want     string
	}{{LevelCurrent, false, -1, ""}, {2, false, -1, coded.CodeOldRelease}, {levelFlavor, true, -1, coded.CodeMySQLOnly}, {LevelCurrent, true, -1, ""}, {LevelCurrent, false, 2, coded.CodeMySQLOnly}} {
		m, policy := &tester{T: t}, DefaultPolicy()
		policy.Acks, policy.AcksBy = tt.acks, ""
		m.must(Command{Kind: CmdBootstrap, Cluster: "x", Policy: &policy, Level: tt.level, Member: &Member{ID: "w", Name: "w", Witness: true, KeepsLog: tt.keepsLog}})
		first := Member{ID: "a", Name: "a"}
		refusal := m.State.CheckFlavor(first, mariaDB)
		m.apply(Command{Kind: CmdMember, Member: &first, Flavor: mariaDB})
		if refusal.Code != tt.want || (m.State.Flavor == mariaDB) != (tt.want == "") {
			t.Errorf("%+v: refusal %+v, flavor %+v", tt, refusal, m.State.Flavor)
		}
	}
}
