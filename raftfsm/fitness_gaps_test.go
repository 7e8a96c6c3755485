package raftfsm

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// gapsRecorded returns a cluster of three whose primary has found these gaps and then lost its host. The new
// coordinator has no report from that primary.
func gapsRecorded(t *testing.T, gaps ...Gap) *decisionLoop {
	s, v := healthyThree(t)
	s.Level = LevelCurrent
	s.Ackers, s.K = []Acker{{Node: "b", ServerUUID: uuidB}, {Node: "c", ServerUUID: uuidC}}, 1
	v.Nodes[0].Report.Integrity = &Integrity{Epoch: s.Epoch, Gaps: gaps}
	p := &decisionLoop{T: t, m: Machine{State: s}, v: v, index: 100}
	p.apply(Decide(s, v).Commit[0])

	if p.m.State.UnloggedAt == 0 {
		t.Error("the state does not say that earlier backups lack data")
	}

	p.v.Nodes[0] = NodeView{ID: "a", Age: time.Hour}
	p.apply(Command{Kind: CmdRevoke, Epoch: s.Epoch})
	for _, o := range Decide(p.m.State, p.v).Do {
		if n := p.v.Node(o.To); n.Report != nil {
			n.Orders = []OrderView{{Order: o, Age: time.Minute, Answer: &Answer{OK: true, Running: true, ServerUUID: n.Report.ServerUUID, Executed: n.Report.Executed}}}
		}
	}
	return p
}

func TestGapOutlivesThePrimaryThatFoundIt(t *testing.T) {
	p := gapsRecorded(t, Gap{Node: "b", Text: "a dump", Kind: GapDump})
	s := &p.m.State
	if p.apply(Decide(*s, p.v).Commit[0]); s.Primary != "c" {
		t.Fatalf("%s was promoted, and c has the rows", s.Primary)
	}
	c := p.v.Node("c").Report
	for _, i := range []*Integrity{nil, {}} {
		if c.Integrity = i; Fitness(s, &p.v, "b", UseBackup).Code != coded.CodeUnlogged {
			t.Errorf("b may supply a backup while the new primary reports %+v", i)
		}
	}
	if c.Integrity = (&Integrity{Epoch: s.Epoch}); Fitness(s, &p.v, "b", UseBackup).Code != "" {
		t.Error("b is refused after the new primary has found it equal")
	}
}

func TestReplicaWithDifferentRowsFeedsNoArchive(t *testing.T) {
	for kind, want := range map[GapKind]string{GapCompared: coded.CodeUnverified, GapAhead: coded.CodeUnlogged, GapDump: "", GapTables: ""} {
		s, v := healthyThree(t)
		s.Gaps = []Gap{{Node: "b", Kind: kind}}
		if got := OwnFitness(&s, v.Node("b").Report, UseArchive).Code; got != want {
			t.Errorf("gap %q: refused with %q, want %q", kind, got, want)
		}
	}
}

func TestImpasseNamesAReplicaThatMayNotBePromoted(t *testing.T) {
	p := gapsRecorded(t, Gap{Node: "b", Kind: GapDump})
	p.m.State.Members[2].NoPromote = true
	impasse, _ := FindImpasse(&p.m.State, &p.v, "")
	if want := "allow the promotion of " + p.m.State.Name("c"); !strings.Contains(impasse.Advice, want) {
		t.Errorf("the advice lacks %q: %+v", want, impasse)
	}
}

func TestImpasseDoesNotAdvisePromotingAnErrantReplica(t *testing.T) {
	p := gapsRecorded(t, Gap{Node: "b", Kind: GapDump})
	p.m.State.Members[2].NoPromote = true
	c, errant := p.v.Node("c"), gtid.MustParse(uuidC+":1")
	c.Report.Executed = c.Report.Executed.Union(errant)
	if a := okAnswer(c.lastOrder(OpSeal)); a != nil {
		a.Executed = a.Executed.Union(errant)
	}
	if impasse, blocked := FindImpasse(&p.m.State, &p.v, ""); !blocked || strings.Contains(impasse.Advice, "allow the promotion") {
		t.Errorf("blocked: %t, %+v", blocked, impasse)
	}
}

func TestRepairOfDifferentRowsNeedsANewBackup(t *testing.T) {
	s := State{}
	mutation{State: &s}.applyGaps(Command{At: 10, Gaps: []Gap{{Node: "b", Kind: GapCompared}}})
	if !s.RowsDiffer("b") || s.RowsDiffer("c") || s.UnloggedAt != 0 {
		t.Errorf("after the finding: %+v at %d", s.Gaps, s.UnloggedAt)
	}
	if (mutation{State: &s}).applyGaps(Command{At: 20}); s.RowsDiffer("b") || s.UnloggedAt != 20 {
		t.Errorf("after the repair: %+v at %d", s.Gaps, s.UnloggedAt)
	}
}

func TestRepairSpoilsEveryArchiveOnlyIfThePrimaryMayHaveChanged(t *testing.T) {
	b := Gap{Node: "b", Kind: GapCompared}
	for name, tc := range map[string]struct {
		other Member
		gaps  []Gap
		alone bool
	}{
		"the other replica agrees":        {Member{ID: "c"}, []Gap{b}, true},
		"it differs too":                  {Member{ID: "c"}, []Gap{b, {Node: "c", Kind: GapCompared}}, false},
		"it is a follower":                {Member{ID: "c", Follower: true}, []Gap{b}, false},
		"it is a witness":                 {Member{ID: "c", Witness: true}, []Gap{b}, false},
		"the primary is what lacked rows": {Member{ID: "c"}, []Gap{{Node: "b", Kind: GapAhead}}, false},
	} {
		s := State{Primary: "a", Members: []Member{{ID: "a"}, {ID: "b"}, tc.other}, Gaps: tc.gaps, Repairs: []Repair{{Node: "gone", At: 4}, {Node: "b", At: 5}}}
		mutation{State: &s}.applyGaps(Command{At: 20, Gaps: tc.gaps[1:]})
		if (s.UnloggedAt == 0) != tc.alone || slices.Equal(s.Repairs, []Repair{{Node: "b", At: 20}}) != tc.alone {
			t.Errorf("%s: unlogged at %d, repairs %v", name, s.UnloggedAt, s.Repairs)
		}
	}
}

func TestSecondDumpIsRecorded(t *testing.T) {
	s := State{Gaps: []Gap{{Node: "b", Kind: GapDump, Load: 1}, {Node: "c", Kind: GapDump, Load: 1}}, UnloggedAt: 10}
	record := func(at, load int64) int64 {
		mutation{State: &s}.applyGaps(Command{At: at, Gaps: []Gap{{Node: "b", Kind: GapDump, Load: load}}})
		return s.UnloggedAt
	}
	if got := record(20, 1); got != 10 {
		t.Errorf("clearing one member counts as a load at %d", got)
	}
	if got := record(30, 2); got != 30 {
		t.Errorf("the second dump is not recorded: the last load is at %d", got)
	}
}

func TestPromotionWithoutTheRowsPutsOthersInDoubt(t *testing.T) {
	p := gapsRecorded(t, Gap{Node: "b", Kind: GapDump}, Gap{Node: "c", Kind: GapDump})
	s := &p.m.State
	if d := Decide(*s, p.v); len(d.Commit) > 0 {
		t.Fatalf("without an operator: %+v", d.Commit)
	}
	p.apply(Command{Kind: CmdRequest, Request: &Request{Kind: RequestFailover, AllowLoss: true}})
	p.apply(Decide(*s, p.v).Commit[0])
	if no := Defect(s, &p.v, "a"); no.Code != coded.CodeUnlogged || !strings.Contains(no.Text, "rows that the primary lacks") {
		t.Errorf("the former primary: %+v", no)
	}
	if no := Defect(s, &p.v, s.Primary); no.Code != "" {
		t.Errorf("the new primary: %+v", no)
	}
}

func TestPrecautionAfterACrashBlocksNoFailover(t *testing.T) {
	p := gapsRecorded(t, Gap{Node: "b", Kind: GapDump}, Gap{Node: "c", Kind: GapAhead, Load: 1})
	s := &p.m.State
	d := Decide(*s, p.v)
	if len(d.Commit) == 0 {
		t.Fatalf("no node is promoted: %s", d.Why)
	}
	p.apply(d.Commit[0])
	if no := Defect(s, &p.v, "a"); s.Primary != "c" || !strings.Contains(no.Text, "may have lost a change") {
		t.Errorf("%s was promoted, and the former primary has the defect %+v", s.Primary, no)
	}
}

func TestFormerPrimaryCanTakeItsRoleBackBeforeAComparison(t *testing.T) {
	s, v := healthyThree(t)
	s.Level = LevelCurrent
	s.Gaps = []Gap{{Node: "b", Kind: GapAhead, Load: 1}, {Node: "c", Kind: GapAhead, Load: 1}}
	promote := func(id NodeID, want map[NodeID]grade) {
		former := s.Primary
		s.Primary, s.PrimaryUUID = id, v.Node(id).Report.ServerUUID
		s.Epoch++
		mutation{State: &s}.rebaseGaps(Command{}, former)
		for node, want := range want {
			if got := newJudge(&s, &v).grade(node, UsePromote); got != want || !s.HasGap(node) {
				t.Errorf("under %s, %s has the grade %d, want %d and a gap: %+v", id, node, got, want, s.Gaps)
			}
		}
	}
	promote("b", map[NodeID]grade{"a": lastResort, "c": fit})
	promote("a", map[NodeID]grade{"b": fit, "c": fit})
}

// Whatever is compared and promoted, two members that were found to differ never both pass for equal to the primary,
// and no rebuild deletes the data of the one that does not.
func TestKnownDifferenceSurvivesChangesOfPrimary(t *testing.T) {
	ids := []NodeID{"a", "b", "c", "d"}
	for seed := range uint64(2000) {
		random := rand.New(rand.NewPCG(seed, 0))
		s := State{Level: LevelCurrent, Primary: "a"}
		rows := map[NodeID]int{}
		for _, id := range ids {
			s.Members = append(s.Members, Member{ID: id, Name: string(id)})
			rows[id] = random.IntN(2)
		}
		var different [][2]NodeID
		for step := range int64(12) {
			id, former := ids[random.IntN(len(ids))], s.Primary
			others := slices.DeleteFunc(slices.Clone(s.Gaps), func(g Gap) bool { return g.Node == id })
			switch {
			case id == former || random.IntN(3) == 0:
				s.Primary = id
				mutation{State: &s}.rebaseGaps(Command{At: step + 1}, former)
			case rows[id] == rows[former]:
				mutation{State: &s}.applyGaps(Command{Gaps: others})
			default:
				different = append(different, [2]NodeID{id, former})
				mutation{State: &s}.applyGaps(Command{Gaps: append(others, Gap{Node: id, Kind: GapCompared})})
			}
			for _, pair := range different {
				if !s.HasGap(pair[0]) && !s.HasGap(pair[1]) {
					t.Fatalf("seed %d, step %d: %v differ, but %s has only the gaps %+v", seed, step, pair, s.Primary, s.Gaps)
				}
				for _, member := range pair {
					if s.HasGap(member) && !newJudge(&s, &View{}).mayHaveRightRows(member) {
						t.Fatalf("seed %d, step %d: %v differ, but a rebuild would delete the data of %s", seed, step, pair, member)
					}
				}
			}
		}
	}
}

func TestFormerPrimaryThatDiffersIsNotOverwritten(t *testing.T) {
	s, v := healthyThree(t)
	s.History = []EpochRecord{{Primary: "b"}, {Primary: "a"}, {Primary: "a"}}
	for node, keeps := range map[NodeID]bool{"b": true, "c": false} {
		s.Gaps = []Gap{{Node: node, Kind: GapCompared}}
		m, _ := s.Member(node)
		d := newJudge(&s, &v)
		if refusal := d.fitToOverwrite(m); d.mayHaveOwnWrites(node) != keeps || (refusal.Code != "") != keeps {
			t.Errorf("%s: want its old data kept: %v; an in-place rebuild gets %+v", node, keeps, refusal)
		}
		if _, text := d.describeGap(s.Gaps[0]); strings.Contains(text, "may be the right ones") != keeps {
			t.Errorf("%s %s", node, text)
		}
	}
}

func TestEqualRowsAfterACrashSpoilNoArchive(t *testing.T) {
	precaution, difference := Gap{Node: "b", Kind: GapAhead, Load: 1}, Gap{Node: "b", Kind: GapAhead}
	for name, tc := range map[string]struct {
		level int
		gap   Gap
		want  int64
	}{
		"equal":               {LevelCurrent, precaution, 0},
		"no longer suspected": {LevelCurrent, Gap{Node: "b", Kind: GapSuspected, Load: 1}, 0},
		"repaired":            {LevelCurrent, difference, 20},
		"with older agents":   {LevelPrecautions - 1, precaution, 20},
	} {
		s := State{Level: tc.level, Gaps: []Gap{tc.gap}}
		mutation{State: &s}.applyGaps(Command{At: 20})
		if s.UnloggedAt != tc.want {
			t.Errorf("%s: unlogged at %d, want %d", name, s.UnloggedAt, tc.want)
		}
	}
}

// The primary's mysqld has crashed, and only it has some table.
func TestCrashedPrimaryComesBeforeALastResort(t *testing.T) {
	s, v := healthyThree(t)
	s.Ackers, s.K = []Acker{{Node: "b", ServerUUID: uuidB}, {Node: "c", ServerUUID: uuidC}}, 1
	s.Gaps = []Gap{{Node: "b"}, {Node: "c"}}
	v.Nodes[0].Report.Mysqld, v.PhaseAge = MysqldDown, 0
	p := &decisionLoop{T: t, m: Machine{State: s}, v: v, index: 100}
	p.apply(Command{Kind: CmdRevoke, Epoch: s.Epoch})
	for range 10 {
		d := Decide(p.m.State, p.v)
		if len(d.Commit) > 0 {
			if c := d.Commit[0]; c.Kind != CmdPromote || c.Primary != "a" {
				t.Fatalf("committed %+v", c)
			}
			return
		}
		for _, o := range d.Do {
			n := p.v.Node(o.To)
			answer := &Answer{OK: true, Running: o.To != "a" || o.Op == OpPrepare, ServerUUID: n.Report.ServerUUID, Executed: n.Report.Executed}
			n.Orders = append(n.Orders, OrderView{Order: o, Age: time.Second, Answer: answer})
		}
		p.v.PhaseAge += 100 * time.Millisecond
	}
	t.Fatalf("no node is promoted: %s", Decide(p.m.State, p.v).Why)
}

// b may lack a row. c has all, but needs time to apply them.
func TestSlowReplicaComesBeforeALastResort(t *testing.T) {
	s, v := healthyThree(t)
	s.Level = LevelCurrent
	s.Ackers, s.K = []Acker{{Node: "b", ServerUUID: uuidB}}, 1
	v.Nodes[0] = NodeView{ID: "a", Age: time.Hour}
	last := v.Node("b").Report.Executed.Union(gtid.MustParse(s.PrimaryUUID + ":1-1000"))
	v.Node("b").Report.Executed = last
	v.Node("b").Report.Suspicion = "error 1062"
	v.Node("c").Report.Problems = []Problem{{Code: coded.CodeDelay}}
	p := &decisionLoop{T: t, m: Machine{State: s}, v: v, index: 100}
	p.apply(Command{Kind: CmdRevoke, Epoch: s.Epoch})
	for _, o := range Decide(p.m.State, p.v).Do {
		if n := p.v.Node(o.To); n.Report != nil {
			answer := &Answer{OK: true, Running: true, ServerUUID: n.Report.ServerUUID, Executed: n.Report.Executed, Received: last}
			n.Orders = []OrderView{{Order: o, Age: time.Minute, Answer: answer}}
		}
	}
	if d := Decide(p.m.State, p.v); len(d.Commit) > 0 || !strings.Contains(d.Why, "ha failover --to b --allow-data-loss") {
		t.Fatalf("committed %+v: %s", d.Commit, d.Why)
	}
	c := p.v.Node("c")
	for _, o := range Decide(p.m.State, p.v).Do {
		if o.To == "c" && o.Op == OpPrepare { // the order times out
			c.Orders = append(c.Orders, OrderView{Order: o, Failed: 1})
		}
	}
	c.Report.Received = last
	if d := Decide(p.m.State, p.v); len(c.Orders) != 2 || len(d.Commit) > 0 {
		t.Fatalf("after the orders %+v, committed %+v", c.Orders, d.Commit)
	}
	c.Report.Replica.SQLRunning = false
	if d := Decide(p.m.State, p.v); len(d.Commit) == 0 || d.Commit[0].Primary != "b" {
		t.Errorf("the failover waits for an applier that has stopped: %s", d.Why)
	}
	c.Report.Replica.SQLRunning = true
	p.m.State.Request = &Request{Kind: RequestFailover, Target: "b", AllowLoss: true}
	if d := Decide(p.m.State, p.v); len(d.Commit) == 0 || d.Commit[0].Primary != "b" {
		t.Errorf("the operator's choice is not promoted: %s", d.Why)
	}
}

// A failover needs a successor that has the last commits, so a replica that lacks rows must not be
// the only one to receive them. It acknowledges only while the others are too few.
func TestReplicaThatLacksRowsAcknowledgesOnlyIfNeeded(t *testing.T) {
	b, c := Acker{Node: "b", ServerUUID: uuidB}, Acker{Node: "c", ServerUUID: uuidC}
	for name, tc := range map[string]struct {
		change func(s *State, c *NodeView)
		needed bool
	}{
		"c is fit":         {func(*State, *NodeView) {}, false},
		"c lacks rows too": {func(s *State, _ *NodeView) { s.Gaps = append(s.Gaps, Gap{Node: "c", Kind: GapDump}) }, true},
		"c lacks rows too, and acks is 0": {func(s *State, _ *NodeView) {
			s.Gaps, s.K, s.Policy.Acks = append(s.Gaps, Gap{Node: "c", Kind: GapDump}), 0, 0
		}, true},
		"c is errant": {func(s *State, c *NodeView) {
			c.Report.Executed = c.Report.Executed.Union(gtid.MustParse(uuidC + ":1"))
			s.Checkpoints = []Checkpoint{{Node: "c", Set: c.Report.Executed}}
		}, true},
		"c is detached":          {func(s *State, c *NodeView) { c.Detached = s.Policy.AcksShort }, true},
		"c has no agent":         {func(_ *State, c *NodeView) { c.Age = time.Hour }, true},
		"c is under maintenance": {func(s *State, _ *NodeView) { s.Members[2].Maintenance = "x" }, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := healthyThree(t)
			s.Ackers, s.K, s.Gaps = []Acker{b, c}, 1, []Gap{{Node: "b", Kind: GapDump}}
			tc.change(&s, v.Node("c"))
			d, p := newDecider(&s, &v), v.Node("a")
			if leaves := d.acks.shouldLeave(p, b); leaves == tc.needed {
				t.Errorf("b leaves the ack set: %v", leaves)
			}
			s.Ackers = []Acker{c}
			m, _ := s.Member("b")
			channel := v.Node("b").Report.Replica
			channel.SourceHost, channel.SourcePort, channel.SQLRunning = s.Members[0].MySQLHost, s.Members[0].MySQLPort, true
			if enters := d.acks.mayEnter(p, m); enters != tc.needed {
				t.Errorf("b enters the ack set: %v", enters)
			}
		})
	}
}

// A replica that is only suspected can still be promoted, so it protects commits better than one that differs, or
// than one in the primary's zone.
func TestRankOfASuspectedAcker(t *testing.T) {
	suspect := func(id NodeID) Gap { return Gap{Node: id, Kind: GapSuspected, Load: 1} }
	differs := Gap{Node: "c", Kind: GapCompared}
	for name, tc := range map[string]struct {
		gaps  []Gap
		zones [3]string
		want  []NodeID // the ackers that stay
	}{
		"beside a fit one":             {gaps: []Gap{suspect("b")}, want: []NodeID{"c"}},
		"beside another suspect":       {gaps: []Gap{suspect("b"), suspect("c")}, want: []NodeID{"b", "c"}},
		"beside one that differs":      {gaps: []Gap{suspect("b"), differs}, want: []NodeID{"b"}},
		"as the only remote one":       {gaps: []Gap{suspect("b")}, zones: [3]string{"x", "y", "x"}, want: []NodeID{"b"}},
		"beside a fit remote one":      {gaps: []Gap{suspect("b")}, zones: [3]string{"x", "y", "z"}, want: []NodeID{"c"}},
		"local, and the other differs": {gaps: []Gap{suspect("b"), differs}, zones: [3]string{"x", "x", "y"}, want: []NodeID{"b"}},
		"in the only zone":             {gaps: []Gap{suspect("b")}, zones: [3]string{"x", "x", "x"}, want: []NodeID{"c"}},
	} {
		s, v := ackersWithGaps(t, tc.gaps, tc.zones)
		if got := stayingAckers(&s, &v); !slices.Equal(got, tc.want) {
			t.Errorf("%s: %v stay in the ack set, want %v", name, got, tc.want)
		}
	}
}

func TestNoAckerBlocksAFailoverNeedlessly(t *testing.T) {
	gapsOf := func(id NodeID) [][]Gap {
		all := [][]Gap{nil, {{Node: id, Kind: GapAhead, Load: 1}}}
		for _, kind := range []GapKind{GapTables, GapDump, GapCompared, GapAhead, GapSuspected} {
			all = append(all, []Gap{{Node: id, Kind: kind}})
		}
		return all
	}
	for _, zones := range [][3]string{{}, {"x", "x", "x"}, {"x", "x", "y"}, {"x", "y", "y"}, {"x", "y", "z"}} {
		for _, b := range gapsOf("b") {
			for _, c := range gapsOf("c") {
				s, v := ackersWithGaps(t, slices.Concat(b, c), zones)
				blocks := func(id NodeID) bool { return newJudge(&s, &v).grade(id, UsePromote) == unfit }
				staying := stayingAckers(&s, &v)
				avoidable := !blocks("b") || !blocks("c")
				if len(staying) == 0 || avoidable && slices.ContainsFunc(staying, blocks) {
					t.Errorf("zones %v, gaps %+v: %v stay in the ack set", zones, s.Gaps, staying)
				}
			}
		}
	}
}

// ackersWithGaps returns a cluster whose replicas b and c both acknowledge.
func ackersWithGaps(t *testing.T, gaps []Gap, zones [3]string) (State, View) {
	s, v := healthyThree(t)
	s.Level, s.Gaps, s.Policy.SpreadZones = LevelCurrent, gaps, true
	s.Ackers, s.K = []Acker{{Node: "b", ServerUUID: uuidB}, {Node: "c", ServerUUID: uuidC}}, 1
	v.Node("a").Report.Attached = uuids(s.Ackers)
	for i, zone := range zones {
		s.Members[i].Zone = zone
	}
	for _, a := range s.Ackers {
		channel := v.Node(a.Node).Report.Replica
		channel.Ack, channel.SourceUUID = true, s.PrimaryUUID
	}
	return s, v
}

func stayingAckers(s *State, v *View) (staying []NodeID) {
	for _, a := range s.Ackers {
		if !newDecider(s, v).acks.shouldLeave(v.Node(s.Primary), a) {
			staying = append(staying, a.Node)
		}
	}
	return staying
}

func TestRemoteSuspectLeavesUnlessThePolicyWantsItsZone(t *testing.T) {
	s, v := ackersWithGaps(t, []Gap{{Node: "b", Kind: GapSuspected, Load: 1}}, [3]string{"x", "y", "x"})
	s.Policy.SpreadZones = false
	if got := stayingAckers(&s, &v); !slices.Equal(got, []NodeID{"c"}) {
		t.Errorf("%v stay in the ack set, want [c]", got)
	}
}

func TestReadersLeaveAReplicaThatAloneDiffers(t *testing.T) {
	b, working := Gap{Node: "b", Kind: GapCompared}, []Acker{{Node: "c"}}
	for name, tc := range map[string]struct {
		gaps   []Gap
		ackers []Acker
		want   bool
	}{
		"the other replica agrees":  {[]Gap{b}, working, true},
		"the other replica is down": {[]Gap{b}, nil, false},
		"all replicas differ":       {[]Gap{b, {Node: "c", Kind: GapCompared}}, working, false},
		"it is not compared yet":    {[]Gap{{Node: "b", Kind: GapAhead, Load: 1}}, working, false},
	} {
		s := State{Primary: "a", Members: []Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}, Gaps: tc.gaps, Ackers: tc.ackers}
		if got := s.MisleadsReaders("b", nil); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// The state has no gap for a follower that has found its own difference.
func TestFollowerThatDiffersMisleadsReaders(t *testing.T) {
	s := State{Primary: "a", Members: []Member{{ID: "a"}, {ID: "b", Follower: true}, {ID: "c"}}, Ackers: []Acker{{Node: "c"}}}
	r := &Report{Node: "b", Problems: []Problem{{Code: coded.CodeUnverified, Text: FirstDifference + "shop, orders"}}}
	if !s.MisleadsReaders("b", r) {
		t.Error("it keeps its readers")
	}
	r.Problems = append(r.Problems, Problem{Code: coded.CodeFilter})
	if s.MisleadsReaders("b", r) {
		t.Error("a filtered follower loses its readers")
	}
}

// After the primary's crash every replica has a precaution, which must not hide that only one of them has a defect.
func TestPrecautionKeepsTheOrderOfCandidates(t *testing.T) {
	for _, code := range []string{coded.CodeSkipErrors, coded.CodeExecMode, coded.CodeRefusesWrites, coded.CodeOfflineMode} {
		p := gapsRecorded(t, Gap{Node: "b", Kind: GapDump})
		s := &p.m.State
		p.v.Node("b").Report.Problems = []Problem{{Code: code}}
		for _, s.Gaps = range [][]Gap{nil, {{Node: "b", Kind: GapAhead, Load: 1}, {Node: "c", Kind: GapAhead, Load: 1}}} {
			if d := Decide(*s, p.v); len(d.Commit) == 0 || d.Commit[0].Primary != "c" {
				t.Errorf("b has %s, and with %d precautions the healthy c is not promoted: %s", code, len(s.Gaps), d.Why)
			}
		}
	}
}

func TestEqualRowsAfterACrashAndAFailoverSpoilNoArchive(t *testing.T) {
	s := State{Level: LevelCurrent, Primary: "b", Members: []Member{{ID: "a"}, {ID: "b"}, {ID: "c"}},
		Gaps: []Gap{{Node: "b", Kind: GapAhead, Load: 1}, {Node: "c", Kind: GapAhead, Load: 1}}}
	mutation{State: &s}.rebaseGaps(Command{}, "a")
	rest := slices.DeleteFunc(slices.Clone(s.Gaps), func(g Gap) bool { return g.Node == "c" })
	mutation{State: &s}.applyGaps(Command{At: 20, Gaps: rest})
	if s.UnloggedAt != 0 {
		t.Errorf("c has the primary's rows, but the archive is cut at %d", s.UnloggedAt)
	}
}
