package raftfsm

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

const (
	uuidOfFormerPrimary = uuidD
	uuidOfOutsider      = "eeeeeeee-0000-0000-0000-000000000000"
)

// The coordinator decides the same whichever UUID the primary's last transactions have, also in a failover.
func TestDecisionsDoNotDependOnReplayedGTIDs(t *testing.T) {
	for seed := range uint64(300) {
		want := decideAfterCommits(t, seed, uuidA)
		for _, uuid := range []string{uuidOfOutsider, uuidOfFormerPrimary} {
			if got := decideAfterCommits(t, seed, uuid); got != want {
				t.Fatalf("seed %d, with the UUID %s:\n%s\nwith the primary's:\n%s", seed, uuid, got, want)
			}
		}
	}
}

// decideAfterCommits lets the primary commit up to three transactions with a UUID, of which each server has a random
// part. It describes the decisions while the primary lives, and after its death.
func decideAfterCommits(t *testing.T, seed uint64, uuid string) string {
	random := rand.New(rand.NewPCG(seed, 0))
	floor := gtid.MustParse(uuidOfFormerPrimary + ":1-5")
	base := floor.Union(gtid.MustParse(uuidA + ":1-5"))
	with := func(commits int) gtid.Set {
		if commits == 0 {
			return base
		}
		return base.Union(gtid.MustParse(fmt.Sprintf("%s:6-%d", uuid, 5+commits)))
	}
	p := clusterWithFormerPrimary(t, floor, base)
	s, obs := &p.m.State, NewObservations("b", 0)
	obs.View(s, nil)
	observe := func(id NodeID) {
		n := p.v.Node(id)
		n.Report.Seq++
		obs.Reported(new(*n.Report))
		v := obs.View(s, nil)
		n.Arrivals = v.Node(id).Arrivals
	}
	for i, id := range []NodeID{"b", "c"} {
		observe(id)
		r, received := p.v.Node(id).Report, random.IntN(4)
		r.Received = with(received)
		r.Executed = with(random.IntN(received + 1))
		r.Replica.IOWanted = random.IntN(3) > 0
		r.Replica.IORunning = r.Replica.IOWanted
		s.Members[i+1].NoPromote = random.IntN(3) == 0
		observe(id)
	}
	p.v.Node("a").Report.Executed = with(random.IntN(2))

	var text strings.Builder
	describe := func(d Decision) {
		tail := func(set gtid.Set) uint64 { return set.Minus(base).Count() }
		for _, c := range d.Commit {
			fmt.Fprintln(&text, c.Kind, c.Primary, c.Lossy, tail(c.Floor), c.Ackers, c.Intent)
		}
		for _, o := range d.Do {
			fmt.Fprintln(&text, o.Op, o.To, o.Discard, o.Source != nil, tail(o.Skip), tail(o.Await))
		}
	}
	describe(Decide(*s, p.v))
	p.v.Node("a").Age = time.Minute
	p.apply(Command{Kind: CmdRevoke, Epoch: s.Epoch})
	for _, o := range Decide(*s, p.v).Do {
		if n := p.v.Node(o.To); o.To != "a" {
			a := Answer{Token: o.Token, Op: o.Op, OK: true, Running: true, ServerUUID: n.Report.ServerUUID}
			a.Executed, a.Received = n.Report.Executed, n.Report.Received
			n.Orders = []OrderView{{Order: o, Answer: &a}}
		}
	}
	describe(Decide(*s, p.v))
	return text.String()
}

// clusterWithFormerPrimary returns three settled members that have all executed a set. The primary's report is the latest.
func clusterWithFormerPrimary(t *testing.T, floor, executed gtid.Set) *decisionLoop {
	m, policy := &tester{T: t}, DefaultPolicy()
	m.must(Command{Kind: CmdBootstrap, Cluster: "x", Policy: &policy, Level: LevelCurrent})
	v := View{Self: "b", Leading: time.Hour, PhaseAge: time.Hour}
	for i, uuid := range []string{uuidA, uuidB, uuidC} {
		id := NodeID(rune('a' + i))
		m.must(Command{Kind: CmdMember, Member: &Member{ID: id, Name: string(id), MySQLHost: string(id), ServerUUID: uuid}})
		r := &Report{Node: id, Token: Token{Epoch: 1, Index: 1000}, Level: LevelCurrent, Mysqld: MysqldRunning,
			ClusterOnDisk: "x", ServerUUID: uuid, Executed: executed}
		v.Nodes = append(v.Nodes, NodeView{ID: id, Seen: uint64(100 - i), Report: r})
	}
	m.must(Command{Kind: CmdRevoke})
	m.must(Command{Kind: CmdPromote, Epoch: 1, Primary: "a", PrimaryUUID: uuidA, Floor: floor, K: 1, Ackers: []Acker{ackB, {"c", uuidC}}})
	m.must(Command{Kind: CmdSettle, Epoch: 1})
	p := &decisionLoop{T: t, m: m.Machine, v: v, index: 100}
	p.obey()
	p.m.State.History = append([]EpochRecord{{UUID: uuidOfFormerPrimary}}, p.m.State.History...)
	return p
}

// A replica is not errant for being ahead of the primary's report, but for what it has from elsewhere.
func TestReplayedTransactionsAreNotErrant(t *testing.T) {
	uuids := strings.NewReplacer("X", uuidOfOutsider, "F", uuidOfFormerPrimary, "B", uuidB)
	set := func(text string) gtid.Set { return gtid.MustParse(uuids.Replace(text)) }
	otherSource := func(_ *State, r *Report) { r.Replica.SourceUUID = "other" }
	secondChannel := func(_ *State, r *Report) { r.Problems = []Problem{{Code: coded.CodeChannels}} }
	nextEpoch := func(s *State, _ *Report) { s.Epoch = 4 }
	// X is a server outside the cluster, F a former primary, and B the replica. The primary's reports always show X:1-5.
	for _, tc := range []struct {
		name, first, received, executed string
		then                            func(*State, *Report)
		atOnce, later                   string
	}{
		{"a replay", "X:1-5", "X:1-9", "X:1-9", nil, "", ""},
		{"a replay of a former primary's log", "X:1-5", "F:1-9", "F:1-9", nil, "", ""},
		{"leftovers of a replay", "X:1-6", "X:1-6", "X:1-6", nil, "", "X:6"},
		{"leftovers of a former primary", "F:1", "F:1", "F:1", nil, "F:1", "F:1"},
		{"a replay on the replica", "X:1-5", "X:1-5", "X:1-6", nil, "", "X:6"},
		{"a write on the replica", "X:1-5", "X:1-5", "X:1-5,B:1", nil, "B:1", "B:1"},
		{"another source", "X:1-5", "X:1-6", "X:1-6", otherSource, "X:6", "X:6"},
		{"a second channel", "X:1-5", "X:1-6", "X:1-6", secondChannel, "X:6", "X:6"},
		{"the primary has lost it in a crash", "X:1-5", "X:1-6", "X:1-6", nextEpoch, "", "X:6"},
	} {
		s, obs := observedState(), NewObservations("c", 0)
		s.History = []EpochRecord{{UUID: uuidOfFormerPrimary}, {UUID: s.PrimaryUUID}}
		now, seq := time.Duration(0), uint64(0)
		report := func(received, executed string, change func(*State, *Report)) View {
			now += 100 * time.Millisecond
			seq++
			obs.Tick(now)
			replica, primary := replicaReport("b", seq), replicaReport("a", seq)
			replica.ServerUUID = uuidB
			replica.Received = set(received)
			replica.Executed = set(executed)
			primary.Executed = set("X:1-5")
			if change != nil {
				change(&s, replica)
			}
			obs.View(&s, nil)
			obs.Reported(replica)
			obs.Reported(primary)
			return obs.View(&s, nil)
		}
		report(tc.first, tc.first, nil)
		for now < 4*reportDelay {
			v := report(tc.received, tc.executed, tc.then)
			d := newJudge(&s, &v)
			if refused := d.checkNotErrant(s.Members[1]).Code != ""; refused != (tc.later != "") {
				t.Fatalf("%s, after %s: refused: %t", tc.name, now, refused)
			}
			want := tc.atOnce
			if now > 2*reportDelay+time.Second {
				want = tc.later
			} else if now > reportDelay {
				continue
			}
			lasting, shown := d.lastingErrant(v.Node("a"), v.Node("b")), ErrantOf(&s, &v, "b")
			if !lasting.Equal(set(want)) || !shown.Equal(set(want)) {
				t.Fatalf("%s, after %s: lasting %q, shown %q, want %q", tc.name, now, lasting, shown, want)
			}
		}
	}
}
