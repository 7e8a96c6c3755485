package raftfsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ha/mysqlctl/gtid"
)

// If some data may be in no binary log, an empty member is cloned however little data there is. It never
// replicates from the first log, which would give it only the GTIDs.
func TestEmptyMemberNeverReplaysWhatIsInNoLog(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(s *State, v *View)
		from   NodeID // a lease is granted
		why    string // it is left alone
	}{
		"little data":    {func(*State, *View) {}, "b", ""},
		"no size yet":    {func(_ *State, v *View) { v.Nodes[0].Report.DataSize = 0 }, "b", ""},
		"another series": {func(_ *State, v *View) { v.Nodes[2].Report.Version = "8.4.3" }, "", "CLONE needs the same series"},
		"no plugin": {func(_ *State, v *View) {
			v.Nodes[2].Report.Engines = []EngineReport{{Engine: EngineClone, Unavailable: "its plugin is off"}}
		},
			"", "its plugin is off"},
		"copies failed": {func(s *State, _ *View) {
			s.updateMember("c", func(m *Member) { m.RebuildsFailed = maxRebuildAttempts })
		}, "", "3 rebuilds failed"},
		"an operator has named the donor": {func(s *State, _ *View) { s.RebuildRequests = []RebuildRequest{{Recipient: "c", From: "a"}} }, "", ""},
		"rows that CLONE leaves behind": {func(_ *State, v *View) {
			leaves := EngineReport{Engine: EngineClone, SkippedTables: "shop.log (MyISAM)"}
			v.Nodes[0].Report.Engines = append(v.Nodes[0].Report.Engines, leaves)
			v.Nodes[1].Report.Engines = append(v.Nodes[1].Report.Engines, leaves)
		}, "", "shop.log (MyISAM)"},
		"the same, and a tool that takes them": {func(_ *State, v *View) {
			for i := range v.Nodes {
				v.Nodes[i].Report.Engines = append(v.Nodes[i].Report.Engines, EngineReport{Engine: EngineXtraBackup},
					EngineReport{Engine: EngineClone, SkippedTables: "shop.log (MyISAM)"})
			}
		}, "b", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			v.Nodes[0].Report.Engines, v.Nodes[0].Report.DataSize = []EngineReport{{Engine: EngineReplay, Unavailable: "x"}}, 70<<20
			tc.change(&s, &v)
			d := newDecider(&s, &v)
			m, _ := s.Member("c")
			if !d.rebuilds.provision(&v.Nodes[0], &v.Nodes[2], m) {
				t.Fatalf("it is not left alone: %+v", d.out)
			}
			var from NodeID
			if len(d.out.Commit) == 1 && d.out.Commit[0].Kind == CmdRebuild {
				from = d.out.Commit[0].Rebuild.Donor
			}
			if from != tc.from || !strings.Contains(d.out.Why, tc.why) {
				t.Errorf("copied from %q, want %q; said %q, want %q", from, tc.from, d.out.Why, tc.why)
			}
		})
	}
}

// On a server without CLONE, its own tool is the default, and a refusal is about that tool alone.
func TestDefaultEngineWithoutClone(t *testing.T) {
	s, v := replicated(t)
	s.Rebuilds = nil
	report := func(missing string) {
		for i := range v.Nodes {
			v.Nodes[i].Report.Engines = []EngineReport{{Engine: EngineClone, Unavailable: "no CLONE", Inapplicable: true},
				{Engine: EngineXtraBackup, Unavailable: "for MySQL", Inapplicable: true}, {Engine: EngineMariaDBBackup, Unavailable: missing}}
		}
	}
	m, _ := s.Member("c")
	for _, missing := range []string{"", "install it"} {
		report(missing)
		plan, _, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c"})
		donors, auto := newDecider(&s, &v).rebuilds.autoDonors(m)
		for _, refusal := range []Refusal{no, donors[0].refusal} {
			if (refusal.Code == "") != (missing == "") || !strings.HasSuffix(refusal.Text, missing) || strings.Contains(refusal.Text, "CLONE") {
				t.Errorf("%q: %+v", missing, refusal)
			}
		}
		if plan.Engine != EngineMariaDBBackup || auto.Engine != EngineMariaDBBackup {
			t.Errorf("%q: by %q on request, by %q automatically", missing, plan.Engine, auto.Engine)
		}
	}
	if _, _, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c", Copying: Copying{Engine: EngineClone}}); !strings.Contains(no.Text, "no CLONE") {
		t.Errorf("--engine clone: %+v", no)
	}
}

// A copy must have the rows of all tables. Otherwise it is refused, and the tables are named. Another engine
// may work.
func TestCopyThatWouldLackRows(t *testing.T) {
	s, v := replicated(t)
	s.Rebuilds = nil
	for i := range v.Nodes {
		v.Nodes[i].Report.Engines = []EngineReport{{Engine: EngineClone, SkippedTables: "a.a (CSV), a.b (CSV)"}}
	}
	_, _, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c"})
	if no.Code == "" || !strings.Contains(no.Text, "a.a (CSV), a.b (CSV)") {
		t.Errorf("refused: %+v", no)
	}
	for i := range v.Nodes {
		v.Nodes[i].Report.Engines = append(v.Nodes[i].Report.Engines, EngineReport{Engine: EngineXtraBackup})
	}
	if w, _, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c"}); no.Code != "" || w.Engine != EngineXtraBackup {
		t.Errorf("with a tool that copies all tables: %+v, %+v", w, no)
	}
}

// An empty member does not replicate while it cannot be cloned yet either: while a primary is being opened,
// or as an acker whose disk was wiped. If the logs hold all data, it replicates immediately.
func TestEmptyMemberWaitsForItsCopy(t *testing.T) {
	for name, tc := range map[string]struct {
		change  func(s *State, v *View)
		follows bool
	}{
		"an acker that was emptied": {func(s *State, _ *View) { s.Ackers = []Acker{ackC} }, false},
		"the same, and the logs hold all": {func(s *State, v *View) {
			s.Ackers = []Acker{ackC}
			v.Nodes[0].Report.Engines = nil
		}, true},
		"a primary is being opened": {func(s *State, _ *View) { s.Phase, s.Epoch = PhasePromote, 3 }, false},
		"the same, and nothing is known of it": {func(s *State, v *View) {
			s.Phase, s.Epoch = PhasePromote, 3
			v.Nodes[0].Report.Engines, v.Nodes[0].Report.ClusterOnDisk = nil, ""
		}, false},
		"the same, and its logs hold all": {func(s *State, v *View) {
			s.Phase, s.Epoch = PhasePromote, 3
			v.Nodes[0].Report.Engines = nil
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			v.Nodes[0].Report.Engines, v.Nodes[0].Report.DataSize = []EngineReport{{Engine: EngineReplay, Unavailable: "x"}}, 70<<20
			tc.change(&s, &v)
			d := newDecider(&s, &v)
			if m, _ := s.Member("c"); s.Phase == PhasePromote {
				d.replication.repointAll()
			} else {
				d.replication.reconcile(&v.Nodes[0], m)
			}
			if got := slices.ContainsFunc(d.out.Do, func(o Order) bool { return o.To == "c" && o.Op == OpFollow }); got != tc.follows {
				t.Errorf("follows %v: %+v, %q", got, d.out.Do, d.out.Why)
			}
		})
	}
}

// A founder that died before its first barrier has no GTIDs, but may have data. An empty member does not
// succeed it unless an operator names that member.
func TestEmptyMemberSucceedsNoFounderWithData(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(s *State, p *Report)
		passed bool
	}{
		"bootstrapped on data": {func(*State, *Report) {}, true},
		"its data may be in no log": {func(_ *State, p *Report) {
			p.ClusterOnDisk, p.Engines = "x", []EngineReport{{Engine: EngineReplay, Unavailable: "x"}}
		}, true},
		"bootstrapped empty":             {func(_ *State, p *Report) { p.Blank = true }, false},
		"its logs hold all":              {func(_ *State, p *Report) { p.ClusterOnDisk = "x" }, false},
		"an operator names it":           {func(s *State, _ *Report) { s.Request = &Request{Kind: RequestFailover, Target: "c"} }, false},
		"an operator names another one":  {func(s *State, _ *Report) { s.Request = &Request{Kind: RequestFailover, Target: "b"} }, true},
		"an operator names no successor": {func(s *State, _ *Report) { s.Request = &Request{Kind: RequestFailover, AllowLoss: true} }, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			p := v.Nodes[0].Report
			s.Floor, p.Executed, p.ClusterOnDisk = gtid.Set{}, gtid.Set{}, ""
			tc.change(&s, p)
			before := slices.Clone(s.Members)
			d := newDecider(&s, &v)
			d.failover.skipEmptyMembers()
			c, _ := s.Member("c")
			b, _ := s.Member("b")
			if c.NoPromote != tc.passed || b.NoPromote || slices.ContainsFunc(before, func(m Member) bool { return m.NoPromote }) {
				t.Errorf("c is passed over %v, b %v", c.NoPromote, b.NoPromote)
			}
		})
	}
}

// An empty member is cloned if there is a lot of data and a donor. Otherwise it replicates from the first
// binary log.
func TestEmptyMemberIsCloned(t *testing.T) {
	lease := func(to, from NodeID) func(s *State, v *View) {
		return func(s *State, v *View) { s.Rebuilds = append(s.Rebuilds, Rebuild{Recipient: to, Donor: from}) }
	}
	for name, tc := range map[string]struct {
		change func(s *State, v *View)
		from   NodeID // a lease is granted
		alone  bool   // it is left alone although there is no lease yet
	}{
		"from the replica":           {func(*State, *View) {}, "b", false},
		"from the primary, if alone": {func(_ *State, v *View) { v.Nodes[1].Report.Replica = nil }, "a", false},
		"little data":                {func(_ *State, v *View) { v.Nodes[0].Report.DataSize = 70 << 20 }, "", false},
		"it has something":           {func(_ *State, v *View) { v.Nodes[2].Report.Executed = v.Nodes[0].Report.Executed }, "", false},
		"rows without GTIDs":         {func(_ *State, v *View) { v.Nodes[2].Report.Blank = false }, "", false},
		"it has received something":  {func(_ *State, v *View) { v.Nodes[2].Report.Received = v.Nodes[0].Report.Executed }, "", false},
		"of another cluster":         {func(_ *State, v *View) { v.Nodes[2].Report.ClusterOnDisk = "y" }, "", false},
		"no account yet":             {func(_ *State, v *View) { v.Nodes[0].Report.Accounts = nil }, "", true},
		"datadir cannot be replaced": {func(_ *State, v *View) { v.Nodes[2].Report.NoCopy = "a mount point" }, "", false},
		"no plugin": {func(_ *State, v *View) {
			v.Nodes[2].Report.Engines = []EngineReport{{Engine: EngineClone, Unavailable: "x"}}
		}, "", false},
		"no room":        {func(_ *State, v *View) { v.Nodes[2].Report.DiskFree = 1 << 30 }, "", false},
		"another series": {func(_ *State, v *View) { v.Nodes[2].Report.Version = "8.4.3" }, "", false},
		"copies failed": {func(s *State, _ *View) {
			s.updateMember("c", func(m *Member) { m.RebuildsFailed = maxRebuildAttempts })
		}, "", false},
		"acknowledges":                  {func(s *State, _ *View) { s.Ackers = []Acker{ackC} }, "", false},
		"may acknowledge":               {func(_ *State, v *View) { v.Nodes[2].Report.Replica = &ReplicaReport{AckWanted: true} }, "", true},
		"the replica copies already":    {lease("d", "b"), "", true}, // and the primary is spared
		"all copies are in use":         {func(s *State, v *View) { s.Policy.MaxRebuilds = 1; lease("d", "a")(s, v) }, "", true},
		"the primary alone, and busy":   {func(s *State, v *View) { v.Nodes[1].Report.Replica = nil; lease("d", "a")(s, v) }, "", true},
		"the primary copies, b is free": {lease("d", "a"), "b", false},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			tc.change(&s, &v)
			d := newDecider(&s, &v)
			m, _ := s.Member("c")
			alone := d.rebuilds.provision(&v.Nodes[0], &v.Nodes[2], m)
			var from NodeID
			if len(d.out.Commit) == 1 && d.out.Commit[0].Kind == CmdRebuild && d.out.Commit[0].Rebuild.Recipient == "c" {
				from = d.out.Commit[0].Rebuild.Donor
			}
			if from != tc.from || alone != (tc.alone || tc.from != "") {
				t.Errorf("copied from %q, left alone: %v; want %q, %v; %+v", from, alone, tc.from, tc.alone, d.out)
			}
		})
	}
}

// Older logs may have been written under other options than the replay would have.
func TestEmptyMemberIsCopiedIfOptionsShapeTables(t *testing.T) {
	for _, configured := range []bool{false, true} {
		s, v := replicated(t)
		v.Nodes[0].Report.DataSize, v.Nodes[0].Report.TableOptions = 70<<20, configured
		m, _ := s.Member("c")
		if copied := newDecider(&s, &v).rebuilds.provision(&v.Nodes[0], &v.Nodes[2], m); copied != configured {
			t.Errorf("with such options %t: copied %t", configured, copied)
		}
	}
}

// The logs lack the rows that were written without them, whether or not anyone has noticed those. In any phase and under
// any policy, an empty member of a cluster with tables is therefore copied, or told that it has to be compared.
func TestEmptyMemberIsCopiedOrCompared(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		maybe := func() bool { return random.IntN(3) == 0 }
		s, v := replicated(t)
		primary, empty := v.Nodes[0].Report, v.Nodes[2].Report
		primary.DataSize = 70 << 20
		primary.HasTables = true
		if maybe() {
			s.Policy.Availability = Strict
			primary.Attached = nil
		}
		if maybe() {
			empty.Engines = []EngineReport{{Engine: EngineClone, Unavailable: "its plugin is off"}}
		}
		if maybe() {
			s.updateMember("c", func(m *Member) { m.RebuildsFailed = maxRebuildAttempts })
		}
		acker := maybe() // a promotion puts any member into the ack set if it finds no better one
		if acker {
			s.Ackers = []Acker{{Node: "c", ServerUUID: empty.ServerUUID}}
		}
		d := newDecider(&s, &v)
		m, _ := s.Member("c")
		switch {
		case maybe():
			s.Phase = PhasePromote
			s.Epoch++
			d.replication.repointAll()
		case !d.rebuilds.provision(&v.Nodes[0], &v.Nodes[2], m):
			d.replication.follow(&v.Nodes[0], &v.Nodes[2], m, acker)
		}
		seen["copy"] += len(d.out.Commit)
		for _, o := range d.out.Do {
			if o.To != "c" || o.Op != OpFollow {
				continue
			}
			seen[fmt.Sprint("replay in phase ", s.Phase, " as an acker: ", o.Ack)]++
			if !o.Unlogged {
				t.Errorf("seed %d: the empty member replays the logs, and is not compared", seed)
			}
		}
	}
	if len(seen) != 5 || seen["copy"] == 0 {
		t.Errorf("some ways to get data were not taken: %v", seen)
	}
}

// A follower releases no commit, and one with a delay could not be compared after a replay.
func TestEmptyFollowerWaitsForItsCopy(t *testing.T) {
	s, v := replicated(t)
	s.Policy.Availability = Strict
	s.K = 1
	primary := v.Nodes[0].Report
	primary.DataSize, primary.HasTables, primary.Attached = 70<<20, true, nil
	for _, follower := range []bool{false, true} {
		s.updateMember("c", func(m *Member) { m.Follower = follower })
		m, _ := s.Member("c")
		if copied := newDecider(&s, &v).rebuilds.provision(&v.Nodes[0], &v.Nodes[2], m); copied != follower {
			t.Errorf("while commits wait, it is a follower: %t; it is copied: %t", follower, copied)
		}
	}

	s.Phase = PhasePromote
	s.Epoch++
	d := newDecider(&s, &v)
	d.replication.repointAll()
	if slices.ContainsFunc(d.out.Do, func(o Order) bool { return o.To == "c" }) {
		t.Errorf("it replays the logs during a promotion: %+v", d.out.Do)
	}
}

// A delayed replica of a new cluster looks empty until its delay has passed, also when it is repointed or restarted.
func TestReplayIsJudgedWhenItBegins(t *testing.T) {
	own := Member{ID: "c"}.ReplicationUser()
	for _, tc := range []struct {
		name     string
		received bool
		user     string
		compared bool
	}{
		{"it has received nothing", false, own, true},
		{"someone else has set up its replication", true, "repl", true},
		{"its account is unknown", true, "", true},
		{"it has begun under an earlier order", true, own, false},
	} {
		s, v := replicated(t)
		primary, empty := v.Nodes[0].Report, v.Nodes[2].Report
		primary.HasTables = true
		empty.Replica = &ReplicaReport{User: tc.user}
		if tc.received {
			empty.Received = primary.Executed
		}
		m, _ := s.Member("c")
		d := newDecider(&s, &v)
		d.replication.follow(&v.Nodes[0], &v.Nodes[2], m, false)
		if len(d.out.Do) != 1 || d.out.Do[0].Op != OpFollow || d.out.Do[0].Unlogged != tc.compared {
			t.Errorf("%s: want one order to follow, with a comparison: %t; got %+v", tc.name, tc.compared, d.out.Do)
		}
	}
}
