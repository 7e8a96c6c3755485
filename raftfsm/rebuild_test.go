package raftfsm

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

const bigData = 5 << 30

// replicated returns a settled epoch with the primary a, the replica b, and the empty members c and d.
func replicated(t *testing.T) (State, View) {
	m := settledAlone(t)
	m.must(Command{Kind: CmdMember, Member: &Member{ID: "d", Name: "d", ServerUUID: "dddddddd-0000-0000-0000-000000000000"}})
	rows, err := gtid.Parse(uuidA + ":1-100")
	if err != nil {
		t.Fatal(err)
	}
	report := func(id NodeID, uuid string) *Report {
		return &Report{Node: id, Mysqld: MysqldRunning, ServerUUID: uuid, Version: "9.7.4", SuperReadOnly: true, DiskFree: 10 * bigData}
	}
	a, b, c, d := report("a", uuidA), report("b", uuidB), report("c", uuidC), report("d", "dddddddd-0000-0000-0000-000000000000")
	a.SuperReadOnly, a.Executed, a.DataSize, a.ClusterOnDisk = false, rows, bigData, "x"
	a.Accounts = []string{Member{ID: "c"}.ReplicationUser(), Member{ID: "d"}.ReplicationUser()}
	b.Executed, b.DataSize, b.ClusterOnDisk = rows, bigData, "x"
	b.Replica = &ReplicaReport{SourceUUID: uuidA, IORunning: true, IOWanted: true, SQLRunning: true}
	c.Blank, d.Blank = true, true
	return m.State, View{Self: "b", Leading: time.Hour, PhaseAge: time.Hour, Nodes: []NodeView{
		{ID: "a", Report: a}, {ID: "b", Report: b}, {ID: "c", Report: c}, {ID: "d", Report: d}}}
}

// The primary is spared until only one attempt is left: the best replica may be unreachable from the
// recipient.
func TestDonorOfTheLastAttempt(t *testing.T) {
	s, v := replicated(t)
	d := newDecider(&s, &v)
	for failed, want := range []NodeID{"b", "b", "a"} {
		s.updateMember("c", func(m *Member) { m.RebuildsFailed = failed })
		m, _ := s.Member("c")
		w := RebuildRequest{Recipient: "c"}
		if failed > 0 {
			w.Failed = "b"
		}
		cands := d.rebuilds.donors(m, w)
		if cands[0].m.ID != want || !slices.ContainsFunc(cands, func(c donor) bool { return c.m.ID == "d" && c.refusal.Code == coded.CodeNotFollowing }) {
			t.Errorf("after %d failures: %+v", failed, cands)
		}
	}
}

func TestRecipientInDoubtCopiesThePrimary(t *testing.T) {
	for name, doubt := range map[string]func(*State, *Report){
		"suspected":  func(_ *State, r *Report) { r.Suspicion = "error 1062" },
		"unverified": func(_ *State, r *Report) { r.Problems = []Problem{{Code: coded.CodeUnverified}} },
		"differs":    func(s *State, _ *Report) { s.Gaps = []Gap{{Node: "c", Kind: GapCompared}} },
	} {
		s, v := replicated(t)
		doubt(&s, v.Nodes[2].Report)
		if _, donors, refusal := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c"}); refusal.Code != "" || donors[0].Node != "a" {
			t.Errorf("%s: %+v, %+v", name, refusal, donors)
		}
	}
}

// A server that is being backed up is not chosen as a donor. A request that names it is refused as busy.
func TestDonorDuringBackup(t *testing.T) {
	s, v := replicated(t)
	v.Nodes[1].Report.BackupRunning = true
	if _, cands, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c"}); no.Code != "" || cands[0].Node != "a" {
		t.Errorf("best: %+v, %+v", no, cands)
	}
	if _, _, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c", From: "b"}); no.Code != coded.CodeDonorBusy {
		t.Errorf("by name: %+v", no)
	}
	d := newDecider(&s, &v)
	m, _ := s.Member("c")
	if alone := d.rebuilds.provision(&v.Nodes[0], &v.Nodes[2], m); !alone || len(d.out.Commit) > 0 {
		t.Errorf("an empty member does not wait for it: %v, %+v", alone, d.out)
	}
}

// A server that is being backed up is not rebuilt meanwhile: the copy would fail immediately, and so would
// the next two.
func TestRecipientDuringBackup(t *testing.T) {
	s, v := replicated(t)
	v.Nodes[2].Report.BackupRunning = true
	if _, _, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c"}); no.Code != coded.CodeDonorBusy {
		t.Errorf("%+v", no)
	}
	d := newDecider(&s, &v)
	m, _ := s.Member("c")
	if alone := d.rebuilds.provision(&v.Nodes[0], &v.Nodes[2], m); !alone || len(d.out.Commit) > 0 {
		t.Errorf("an empty member does not wait for it: %v, %+v", alone, d.out)
	}
	s.RebuildRequests = []RebuildRequest{{Recipient: "c"}}
	if d.rebuilds.handleRequest(&v.Nodes[2], m); len(d.out.Commit) > 0 {
		t.Errorf("a request does not wait for it: %+v", d.out)
	}
	if donor, no := d.rebuilds.autoRebuildRefusal(m, "has diverged"); donor != "" || no == "" {
		t.Errorf("a diverged member is rebuilt from %q", donor)
	}
}

// A swap that has failed for good ends the lease, whatever phase the node is in by then.
func TestASwapThatFailedEndsTheLease(t *testing.T) {
	for _, phase := range []string{CopyReady, "swap"} {
		for code, ends := range map[string]bool{coded.CodeFailed: true, coded.CodeBusy: false} {
			s, v := replicated(t)
			lease := Rebuild{Recipient: "c", Donor: "b", Index: 9}
			s.Rebuilds = []Rebuild{lease}
			n := &v.Nodes[2]
			n.Report.Rebuild = &RebuildReport{Index: 9, Phase: phase}
			o := Order{To: "c", Op: OpSwap, Lease: 9, Token: Token{Epoch: s.Epoch}}
			n.Orders = []OrderView{{Order: o, Answer: &Answer{Op: OpSwap, Token: o.Token, Code: code, Err: "no space left"}, Age: time.Minute}}
			d := newDecider(&s, &v)
			m, _ := s.Member("c")
			d.rebuilds.run(lease, n, m)
			if got := len(d.out.Commit) == 1 && d.out.Commit[0].Kind == CmdRebuildEnd; got != ends {
				t.Errorf("in phase %q, answered %s: %+v", phase, code, d.out)
			}
		}
	}
}

// An in-place rebuild checks the old data again before the first attempt, but not once they are gone.
func TestInPlaceRechecksOldData(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(s *State, v *View)
		kind   Kind
	}{
		"as asked":     {func(*State, *View) {}, CmdRebuild},
		"errant since": {func(_ *State, v *View) { v.Nodes[2].Report.Executed = gtid.MustParse(uuidC + ":1") }, CmdRebuildEnd},
		"the only good copy": {func(_ *State, v *View) {
			v.Nodes[1].Report.Replica = nil
			v.Nodes[2].Report.Replica = v.Nodes[3].Report.Replica
		}, ""},
		"there after a failure, and errant": {func(s *State, v *View) {
			s.updateMember("c", func(m *Member) { m.RebuildsFailed = 1 })
			v.Nodes[2].FailedAge = time.Minute
			v.Nodes[2].Report.Executed = gtid.MustParse(uuidC + ":1")
		}, CmdRebuildEnd},
		"gone already": {func(s *State, v *View) {
			v.Nodes[2].Report.Mysqld, v.Nodes[2].Report.Level = MysqldDown, LevelCurrent
			s.updateMember("c", func(m *Member) { m.RebuildsFailed = 1 })
			v.Nodes[2].FailedAge = time.Minute
			s.Checkpoints = []Checkpoint{{Node: "c", Set: gtid.MustParse(uuidC + ":1")}}
		}, CmdRebuild},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			v.Nodes[3].Report.Replica = &ReplicaReport{SourceUUID: uuidA, IORunning: true, IOWanted: true, SQLRunning: true}
			s.RebuildRequests = []RebuildRequest{{Recipient: "c", Copying: Copying{Engine: EngineClone, InPlace: true}}}
			if name == "the only good copy" {
				v.Nodes[3].Age = time.Hour
			}
			tc.change(&s, &v)
			d := newDecider(&s, &v)
			m, _ := s.Member("c")
			d.rebuilds.handleRequest(&v.Nodes[2], m)
			var kind Kind
			if len(d.out.Commit) == 1 {
				kind = d.out.Commit[0].Kind
			}
			if kind != tc.kind {
				t.Errorf("%q, want %q: %+v", kind, tc.kind, d.out)
			}
		})
	}
}

// A replica that may lack rows despite equal GTIDs cannot be a donor.
func TestDonorThatMayLackRows(t *testing.T) {
	for _, code := range missingRowProblems {
		s, v := replicated(t)
		d := newDecider(&s, &v)
		b, _ := s.Member("b")
		if no := d.fitness(b.ID, UseDonate); no.Code != "" {
			t.Fatalf("%+v", no)
		}
		v.Nodes[1].Report.Problems = []Problem{{Code: code}}
		if no := d.fitness(b.ID, UseDonate); no.Code != coded.CodeUnverified {
			t.Errorf("with %s: %+v", code, no)
		}
	}
}

// Canceling the rebuild of an acker before it has started does not block later automatic rebuilds.
func TestCancelBeforeItBegan(t *testing.T) {
	for id, want := range map[NodeID]int{"b": 0, "c": maxRebuildAttempts} {
		s, _ := raised(t)
		s.Level, s.RebuildRequests = LevelCurrent, []RebuildRequest{{Recipient: id}}
		s.updateMember(id, func(m *Member) { m.RebuildsFailed = 1 })
		if why := (mutation{&s}).cancelRebuild(Command{Node: id}); why != "" {
			t.Fatal(why)
		}
		if m, _ := s.Member(id); m.RebuildsFailed != want {
			t.Errorf("%s: %d copies count as failed, want %d", id, m.RebuildsFailed, want)
		}
	}
}

// A tool must be installed on both hosts, and the refusal names the host that lacks it. CLONE needs no tool.
func TestEngineOfARebuild(t *testing.T) {
	const tool = EngineXtraBackup
	none, can := []EngineReport(nil), []EngineReport{{Engine: EngineMariaDBBackup, Unavailable: "other"}, {Engine: tool}}
	missing := []EngineReport{{Engine: tool, Unavailable: "xbstream is not installed"}}
	for name, tc := range map[string]struct {
		want              Engine
		recipient, a, b   []EngineReport
		donor             NodeID
		code, text, other string
	}{
		"on all":                   {tool, can, can, can, "b", "", "", ""},
		"only the primary has":     {tool, can, can, missing, "a", "", "", ""},
		"not on the recipient":     {tool, missing, can, can, "", coded.CodeNoEngine, "c cannot copy with xtrabackup: xbstream is not installed", ""},
		"only there":               {tool, can, missing, missing, "", coded.CodeNoEngine, "b cannot copy with xtrabackup: xbstream is not installed; a cannot", ""},
		"an agent that is old":     {tool, none, can, can, "", coded.CodeNoEngine, "c cannot copy with xtrabackup: its agent does not report", ""},
		"CLONE":                    {EngineClone, none, none, none, "b", "", "", ""},
		"no such":                  {"tar", can, can, can, "", coded.CodeNoEngine, "there is no engine tar", ""},
		"by CLONE, another series": {EngineClone, can, can, can, "", coded.CodeVersion, "CLONE needs the same series", "8.4.3"},
		"no plugin":                {EngineClone, []EngineReport{{Engine: EngineClone, Unavailable: "no plugin"}}, can, can, "", coded.CodeNoEngine, "c cannot copy with clone: no plugin", ""},
		"one without a plugin":     {EngineClone, can, can, []EngineReport{{Engine: EngineClone, Unavailable: "no plugin"}}, "a", "", "", ""},
		"another series":           {tool, can, can, can, "", coded.CodeVersion, "of another series cannot be prepared", "8.4.3"},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			v.Nodes = v.Nodes[:3]
			s.Members = s.Members[:3]
			v.Nodes[0].Report.Engines, v.Nodes[1].Report.Engines, v.Nodes[2].Report.Engines = tc.a, tc.b, tc.recipient
			if tc.other != "" {
				v.Nodes[2].Report.Version = tc.other
			}
			w, cands, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c", Copying: Copying{Engine: tc.want}})
			if no.Code != tc.code || !strings.Contains(no.Text, tc.text) || w.Engine != tc.want {
				t.Fatalf("%+v", no)
			}
			if no.Code == "" && cands[0].Node != tc.donor {
				t.Errorf("from %s: %+v", cands[0].Node, cands)
			}
		})
	}
}

// Without a requested engine CLONE is used or, if no donor supports it, the first tool that works. A refusal
// that is about engines gives the reason for each.
func TestEngineIsChosen(t *testing.T) {
	can := []EngineReport{{Engine: EngineXtraBackup}}
	old := func(v *View, versions ...string) {
		for i, version := range versions {
			v.Nodes[i].Report.Version = version
		}
	}
	all := func(v *View) {
		for i := range v.Nodes {
			v.Nodes[i].Report.Engines = can
		}
	}
	for name, tc := range map[string]struct {
		change func(s *State, v *View)
		engine Engine
		donor  NodeID
		code   string
		texts  []string
	}{
		"CLONE":                      {func(_ *State, v *View) { all(v) }, EngineClone, "b", "", nil},
		"CLONE without tools":        {func(*State, *View) {}, EngineClone, "b", "", nil},
		"the tool, to a newer patch": {func(_ *State, v *View) { all(v); old(v, "8.0.30", "8.0.30", "8.0.36") }, EngineXtraBackup, "b", "", nil},
		"not to an older one":        {func(_ *State, v *View) { all(v); old(v, "8.0.30", "8.0.30", "8.0.28") }, "", "", coded.CodeVersion, []string{"before 8.0.37 CLONE", "data of a newer one", "c cannot copy with mariadb-backup"}},
		"CLONE from another":         {func(_ *State, v *View) { all(v); old(v, "8.0.36", "8.0.30", "8.0.36") }, EngineClone, "a", "", nil},
		"the tool, without a plugin": {func(_ *State, v *View) {
			all(v)
			v.Nodes[2].Report.Engines = append([]EngineReport{{Engine: EngineClone, Unavailable: "no plugin"}}, can...)
		}, EngineXtraBackup, "b", "", nil},
		"no plugin, no tool": {func(_ *State, v *View) {
			v.Nodes[2].Report.Engines = []EngineReport{{Engine: EngineClone, Unavailable: "no plugin"}}
		}, "", "", coded.CodeNoEngine, []string{"c cannot copy with clone: no plugin", "c cannot copy with xtrabackup"}},
		"a mount point":                {func(_ *State, v *View) { all(v); v.Nodes[2].Report.NoCopy = "a mount point" }, "", "", coded.CodePlace, []string{"data of c: a mount point"}},
		"older, where servers can":     {func(_ *State, v *View) { all(v); old(v, "8.0.40", "8.0.40", "8.0.39") }, EngineClone, "b", "", nil},
		"no tool":                      {func(_ *State, v *View) { old(v, "8.0.30", "8.0.30", "8.0.36") }, "", "", coded.CodeVersion, []string{"CLONE needs equal", "c cannot copy with xtrabackup: its agent"}},
		"another series":               {func(_ *State, v *View) { all(v); old(v, "8.4.6", "8.4.6") }, "", "", coded.CodeVersion, []string{"CLONE needs the same series", "cannot be prepared"}},
		"one is late, the other older": {func(_ *State, v *View) { all(v); old(v, "8.0.30", "8.0.36", "8.0.36"); v.Nodes[1].Report.Replica = nil }, EngineXtraBackup, "a", "", nil},
		"no engine helps":              {func(_ *State, v *View) { all(v); v.Nodes[2].Report.DiskFree = 1 << 20 }, "", "", coded.CodeNoSpace, []string{"free some disk space"}},
		"mixed, and no engine helps": {func(_ *State, v *View) {
			old(v, "8.0.30", "8.0.30", "8.0.36")
			v.Nodes[1].Report.Replica = nil
		}, "", "", coded.CodeNoCandidate, []string{"CLONE needs equal", "b does not replicate"}},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			v.Nodes, s.Members = v.Nodes[:3], s.Members[:3]
			tc.change(&s, &v)
			w, cands, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c"})
			if no.Code != tc.code || no.Code == "" && (w.Engine != tc.engine || cands[0].Node != tc.donor) {
				t.Fatalf("%s, %+v, %+v", w.Engine, no, cands)
			}
			for _, text := range tc.texts {
				if strings.Count(no.Text, text) == 0 {
					t.Errorf("%q is not in %q", text, no.Text)
				}
			}
		})
	}
}

// A node whose applier has been stopped by an error for as long as the policy says is rebuilt. If that would
// be harmful or useless, the applier keeps being restarted instead.
func TestBrokenMemberIsRebuilt(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(s *State, v *View)
		from   NodeID
		alone  bool
	}{
		"for long":               {func(*State, *View) {}, "a", true},
		"not long enough":        {func(_ *State, v *View) { v.Nodes[2].ApplierErrorFor -= time.Second }, "", false},
		"the applier runs again": {func(_ *State, v *View) { v.Nodes[2].Report.Replica.SQLError = "" }, "", false},
		"never by policy":        {func(s *State, _ *View) { s.Policy.RebuildBroken = 0 }, "", false},
		"left to an operator":    {func(s *State, _ *View) { s.Policy.RebuildDiverged = false }, "", false},
		"it has failed": {func(s *State, _ *View) {
			s.updateMember("c", func(m *Member) { m.RebuildsFailed = maxRebuildAttempts })
		}, "", false},
		"copies did not help": {func(s *State, _ *View) {
			s.updateMember("c", func(m *Member) { m.RepairRebuilds = maxRebuildAttempts })
		}, "", false},
		"asked for already":     {func(s *State, _ *View) { s.RebuildRequests = []RebuildRequest{{Recipient: "c"}} }, "", false},
		"still in the ack set":  {func(s *State, _ *View) { s.Ackers = []Acker{ackC} }, "", false},
		"may acknowledge":       {func(_ *State, v *View) { v.Nodes[2].Report.Replica.AckWanted = true }, "", true},
		"foreign data":          {func(_ *State, v *View) { v.Nodes[2].Report.ClusterOnDisk = "y" }, "", false},
		"no room":               {func(_ *State, v *View) { v.Nodes[2].Report.DiskFree = 1 << 20 }, "", false},
		"all copies are in use": {func(s *State, _ *View) { s.Policy.MaxRebuilds, s.Rebuilds = 1, []Rebuild{{Recipient: "d", Donor: "a"}} }, "", false},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			s.Cluster, s.Policy.RebuildDiverged, s.Policy.RebuildBroken = "x", true, time.Minute
			r := v.Nodes[2].Report
			r.Blank, r.ClusterOnDisk, r.Executed, v.Nodes[2].ApplierErrorFor = false, "x", v.Nodes[1].Report.Executed, time.Minute
			r.Replica = &ReplicaReport{SourceUUID: uuidA, IORunning: true, IOWanted: true, SQLError: "1062 duplicate"}
			tc.change(&s, &v)
			d := newDecider(&s, &v)
			m, _ := s.Member("c")
			alone := d.rebuilds.rebuildIfBroken(&v.Nodes[2], m)
			var got Rebuild
			if len(d.out.Commit) == 1 && d.out.Commit[0].Kind == CmdRebuild {
				got = *d.out.Commit[0].Rebuild
			}
			if got.Donor != tc.from || alone != tc.alone {
				t.Errorf("copied from %q, left alone: %v; want %q, %v; %+v", got.Donor, alone, tc.from, tc.alone, d.out)
			}
			if tc.from != "" && (got.Recipient != "c" || !strings.Contains(got.Why, "its applier has been stopped for 1m0s by this error: 1062 duplicate")) {
				t.Errorf("%+v", got)
			}
			if name == "not long enough" && d.recheckIn != time.Second {
				t.Errorf("rechecked after %s", d.recheckIn)
			}
		})
	}
}

// An in-place rebuild removes the old data before there is a copy. It is refused if they may hold rows that
// no other member has, according to the report or, if mysqld is down, to the checkpoint.
func TestInPlaceKeepsASurplus(t *testing.T) {
	own, lost := gtid.MustParse(uuidC+":1"), gtid.MustParse(uuidD+":7")
	down := func(v *View) { v.Nodes[2].Report.Mysqld = MysqldDown }
	checkpoint := func(s *State, set gtid.Set) { s.Checkpoints = append(s.Checkpoints, Checkpoint{Node: "c", Set: set}) }
	wasPrimary := func(s *State, async bool) {
		s.History = append([]EpochRecord{{Epoch: s.Epoch - 1, UUID: uuidC, Async: async}}, s.History...)
	}
	for name, tc := range map[string]struct {
		change func(s *State, v *View)
		code   string
	}{
		"broken":                      {func(_ *State, v *View) { down(v) }, ""},
		"errant":                      {func(_ *State, v *View) { v.Nodes[2].Report.Executed = own }, coded.CodeErrant},
		"in the checkpoint, and down": {func(s *State, v *View) { down(v); checkpoint(s, own) }, coded.CodeErrant},
		"the primary's own":           {func(s *State, v *View) { down(v); checkpoint(s, gtid.MustParse(uuidA+":1-200")) }, ""},
		"lossy epoch, and down":       {func(s *State, v *View) { down(v); wasPrimary(s, true) }, coded.CodeNeeded},
		"an epoch that was closed":    {func(s *State, v *View) { down(v); wasPrimary(s, false) }, ""},
		// An acker had stopped applying when data loss was accepted without it. Its relay log has the last
		// copy.
		"received, not applied": {func(_ *State, v *View) { v.Nodes[2].Report.Received = lost }, coded.CodeErrant},
		"received from the primary": {func(_ *State, v *View) {
			v.Nodes[2].Report.Received = gtid.MustParse(uuidA + ":1-200")
			v.Nodes[2].Report.Replica = nil // not following
		}, ""},
		"a loss since its checkpoint, and down": {func(s *State, v *View) {
			down(v)
			s.History = append([]EpochRecord{{Epoch: s.Epoch - 1, UUID: uuidD, Lossy: true}}, s.History...)
		}, coded.CodeNeeded},
		"not proven to be the primary's":     {func(_ *State, v *View) { v.Nodes[2].Report.Problems = []Problem{{Code: coded.CodeUnverified}} }, coded.CodeUnverified},
		"tables on some nodes only":          {func(_ *State, v *View) { v.Nodes[0].Report.Problems = []Problem{{Code: coded.CodeUnlogged}} }, coded.CodeUnlogged},
		"a loss that is forgotten, and down": {func(s *State, v *View) { down(v); s.LossForgotten = true }, coded.CodeNeeded},
	} {
		t.Run(name, func(t *testing.T) {
			s, v := replicated(t)
			s.updateMember("c", func(m *Member) { m.ServerUUID = uuidC })
			v.Nodes[2].Report.Blank = false
			tc.change(&s, &v)
			if _, _, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "c", Copying: Copying{InPlace: true}}); no.Code != tc.code {
				t.Errorf("%+v, want %q", no, tc.code)
			}
		})
	}
}

// Successful rebuilds for applier errors are counted until an operator requests a rebuild.
func TestRepairRebuildsAreCounted(t *testing.T) {
	s, _ := replicated(t)
	repairs := func() int { m, _ := s.Member("c"); return m.RepairRebuilds }
	for i, r := range []struct {
		lease Rebuild
		err   string
		want  int
	}{
		{Rebuild{Broken: true}, "", 1}, {Rebuild{Broken: true}, "no room", 1}, {Rebuild{}, "", 1}, {Rebuild{Broken: true}, "", 2},
	} {
		r.lease.Recipient, r.lease.Donor = "c", "b"
		if no := (mutation{&s}).startRebuild(uint64(100+i), Command{Rebuild: &r.lease}); no != "" {
			t.Fatal(no)
		}
		if no := (mutation{&s}).endRebuild(Command{Node: "c", Why: r.err}); no != "" || repairs() != r.want {
			t.Errorf("%d: %q, counted %d, want %d", i, no, repairs(), r.want)
		}
	}
	if no := (mutation{&s}).requestRebuild(200, Command{RebuildRequest: &RebuildRequest{Recipient: "c"}}); no != "" || repairs() != 0 {
		t.Errorf("%q, counted %d", no, repairs())
	}
}

func TestNoRebuildWhileKeptDown(t *testing.T) {
	s, v := healthyThree(t)
	r := v.Node("b").Report
	r.Mysqld, r.Problems = MysqldDown, []Problem{{Code: coded.CodeKeptDown}}
	if _, _, no := PlanRebuild(&s, &v, RebuildRequest{Recipient: "b"}); no.Code != coded.CodeKeptDown {
		t.Errorf("the copy could never be started, but the answer is %+v", no)
	}
	s.Ackers, s.RebuildRequests = nil, []RebuildRequest{{Recipient: "b"}}
	d := newDecider(&s, &v)
	if d.replication.rebuilds.handleRequest(v.Node("b"), s.Members[1]); len(d.out.Commit)+len(d.out.Do) > 0 {
		t.Errorf("an earlier request goes ahead: %+v", d.out)
	}
}

// The donor would refuse only after a rebuild in place has deleted the recipient's data.
func TestRebuildIsRefusedIfTheToolCannotCopyATable(t *testing.T) {
	for skipped, want := range map[string]string{"": "", "shop/orders": coded.CodeNoEngine} {
		p := mariaCluster(t, "   ")
		for _, n := range p.v.Nodes {
			n.Report.Engines = []EngineReport{{Engine: EngineMariaDBBackup, SkippedTables: skipped}}
		}
		req := RebuildRequest{Recipient: "b", From: "a", Copying: Copying{Engine: EngineMariaDBBackup}}
		if _, _, no := PlanRebuild(&p.m.State, &p.v, req); no.Code != want {
			t.Errorf("%q: %+v", skipped, no)
		}
	}
}
