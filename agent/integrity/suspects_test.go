package integrity

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ha/api"
	"ha/internal/statefile"
	"ha/raftfsm"
)

func TestNewPrimaryContinuesWithRecordedGaps(t *testing.T) {
	w := New(Config{Self: "b", File: filepath.Join(t.TempDir(), "history.json"), Log: slog.New(slog.DiscardHandler)})
	s := raftfsm.State{Cluster: "x", Epoch: 2, Primary: "b",
		Members: []raftfsm.Member{{ID: "a", ServerUUID: "1"}, {ID: "b", ServerUUID: "2"}, {ID: "c", ServerUUID: "3"}}}
	expect := func(when string, want ...raftfsm.Gap) {
		t.Helper()
		w.dropStaleFindings(&s)
		w.adoptGaps(&s)
		if i := w.Integrity(); !slices.Equal(i.Gaps, want) || i.Epoch != 2 {
			t.Fatalf("%s: %+v", when, i)
		}
	}
	expect("while the log is replayed")

	tables, rows := raftfsm.Gap{Node: "a", Text: "schema shop"}, raftfsm.Gap{Node: "c", Text: "a dump", Kind: raftfsm.GapDump}
	s.Gaps = []raftfsm.Gap{tables, rows}
	expect("with recorded gaps", tables, rows)

	s.Members[2].ServerUUID = "4"
	expect("after a truncation", tables, rows)

	s.Rebuilds = []raftfsm.Rebuild{{Recipient: "c", Donor: "b"}}
	expect("during a rebuild", tables, rows)

	s.Rebuilds, s.Members[2].ServerUUID = nil, "5"
	expect("after it, while the gap is still recorded", tables)
}

func TestComparisonByAnOperatorCounts(t *testing.T) {
	w := New(Config{Self: "a", File: filepath.Join(t.TempDir(), "history.json"), Log: slog.New(slog.DiscardHandler), Notify: func() {}})
	s := &raftfsm.State{Primary: "a", Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}}}
	if w.BeginComparison().Found(s, "b", "shop, table orders"); len(w.Integrity().Gaps) != 1 {
		t.Fatalf("after a difference: %+v", w.Integrity())
	}
	if w.BeginComparison().Found(s, "b", ""); len(w.Integrity().Gaps) != 0 {
		t.Errorf("after the repair: %+v", w.Integrity())
	}
}

// dumpCounter is a server that has only a count of dumps.
type dumpCounter struct {
	Server
	loads int64
}

func (d *dumpCounter) DumpLoads(context.Context) (int64, error) { return d.loads, nil }

func TestComparisonProvesNothingOfALaterDump(t *testing.T) {
	server := &dumpCounter{}
	w := New(Config{Self: "a", Server: server, File: filepath.Join(t.TempDir(), "history.json"), Log: slog.New(slog.DiscardHandler), Notify: func() {}})
	s := &raftfsm.State{Primary: "a", Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}}}
	w.suspectAfterDump(t.Context(), s)
	earlier := w.BeginComparison()
	server.loads++
	w.suspectAfterDump(t.Context(), s)
	if earlier.Found(s, "b", ""); len(w.Integrity().Gaps) != 1 {
		t.Errorf("after a comparison that began before the dump: %+v", w.Integrity())
	}
	if w.BeginComparison().Found(s, "b", ""); len(w.Integrity().Gaps) != 0 {
		t.Errorf("after a later one: %+v", w.Integrity())
	}
}

func TestEqualTableNamesDoNotHideADump(t *testing.T) {
	server, lacks := &dumpCounter{}, "schema shop"
	s := raftfsm.State{Primary: "a", Phase: raftfsm.PhaseSettled, Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}}}
	w := New(Config{Self: "a", Server: server, File: filepath.Join(t.TempDir(), "history.json"), Log: slog.New(slog.DiscardHandler),
		State:         func() (raftfsm.State, <-chan struct{}) { return s, nil },
		CompareTables: func(context.Context, raftfsm.Member) (string, string, error) { return lacks, "", nil }})
	w.countDumps(t.Context())
	w.compareAll(t.Context(), &s)
	server.loads, lacks = 1, ""
	w.compareAll(t.Context(), &s)
	if gaps := w.Integrity().Gaps; len(gaps) != 1 || gaps[0].Kind != raftfsm.GapDump {
		t.Errorf("gaps: %+v", gaps)
	}
}

type crashedServer struct {
	Server
	doubt string
}

func (s *crashedServer) CrashDoubt() string { return s.doubt }

func (s *crashedServer) ForgetCrashDoubt() error {
	s.doubt = ""
	return nil
}

func TestReplicasAreComparedIfCrashedPrimaryKeepsItsRole(t *testing.T) {
	for successor, wantSuspects := range map[raftfsm.NodeID]int{"a": 1, "b": 0} {
		w := New(Config{Self: "a", File: statefile.Integrity.In(t.TempDir()).String(), Log: slog.New(slog.DiscardHandler), Notify: func() {},
			Server: &crashedServer{doubt: "the change 0-1-7"}, Distrust: func(string) error { return nil }})
		s := &raftfsm.State{Primary: "a", Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}}}
		for _, phase := range []raftfsm.Phase{raftfsm.PhaseSettled, raftfsm.PhaseRevoke} { // the first state is outdated
			s.Phase = phase
			w.compareAfterCrash(s, &raftfsm.Report{ReadOnly: true})
			if gaps := w.Integrity().Gaps; len(gaps) > 0 {
				t.Fatalf("before the failover has ended: %+v", gaps)
			}
		}
		s.Primary = successor
		s.Phase = raftfsm.PhaseSettled
		report := &raftfsm.Report{}
		if successor != "a" {
			report = &raftfsm.Report{ReadOnly: true, Replica: &raftfsm.ReplicaReport{}}
		}
		w.compareAfterCrash(s, report)
		restarted := New(w.cfg)
		gaps := restarted.Integrity().Gaps
		if len(gaps) != wantSuspects || len(gaps) > 0 && gaps[0].Kind != raftfsm.GapAhead || w.cfg.Server.CrashDoubt() != "" {
			t.Errorf("with the primary %s: %+v", successor, gaps)
		}
	}
}

// After an asynchronous epoch, a former primary is started without a truncation, which is what would have marked it.
func TestCrashedPrimaryThatBecomesAReplicaIsUnverified(t *testing.T) {
	distrusted := false
	w := New(Config{Self: "a", File: statefile.Integrity.In(t.TempDir()).String(), Log: slog.New(slog.DiscardHandler), Notify: func() {},
		Server: &crashedServer{doubt: "the change 0-1-7"},
		Distrust: func(string) error {
			distrusted = true
			return nil
		}})
	s := &raftfsm.State{Primary: "b", Phase: raftfsm.PhaseSettled, Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}}}
	w.compareAfterCrash(s, &raftfsm.Report{ReadOnly: true, Replica: &raftfsm.ReplicaReport{}})
	if !distrusted {
		t.Error("the data are not marked as unverified")
	}
}

// A failover accepts a replica with only a precaution, so none that is known to differ may have one.
func TestDifferenceOutranksThePrecautionAfterACrash(t *testing.T) {
	w := New(Config{Self: "a", File: statefile.Integrity.In(t.TempDir()).String(), Log: slog.New(slog.DiscardHandler), Notify: func() {},
		Server: &crashedServer{doubt: "the change 0-1-7"}})
	s := &raftfsm.State{Primary: "a", Epoch: 1, Phase: raftfsm.PhaseSettled, Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "d"}},
		Gaps: []raftfsm.Gap{{Node: "b", Kind: raftfsm.GapCompared}}}
	w.compareAfterCrash(s, &raftfsm.Report{})
	w.BeginComparison().Found(s, "c", "a row")
	var precautions []raftfsm.NodeID
	for _, gap := range w.Integrity().Gaps {
		if gap.Load != 0 {
			precautions = append(precautions, gap.Node)
		}
	}
	if len(precautions) != 1 || precautions[0] != "d" {
		t.Errorf("gaps: %+v", w.Integrity().Gaps)
	}
}

func watcherOf(t *testing.T, self raftfsm.NodeID) *Watcher {
	return New(Config{Self: self, File: statefile.Integrity.In(t.TempDir()).String(), Log: slog.New(slog.DiscardHandler), Notify: func() {}})
}

func TestRepairOfAFormerPrimaryThatLostAChangeIsRecorded(t *testing.T) {
	m := raftfsm.Machine{State: raftfsm.State{Cluster: "x", Level: raftfsm.LevelCurrent, Epoch: 1, Primary: "a", Phase: raftfsm.PhaseRevoke,
		Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}},
		Gaps:    []raftfsm.Gap{{Node: "b", Kind: raftfsm.GapAhead, Load: 1}}}}
	index := uint64(100)
	apply := func(c raftfsm.Command) {
		index++
		c.On, c.At = m.State.Version, 20
		if r := m.Apply(index, c); r.Dropped != "" {
			t.Fatalf("%s was dropped: %s", c.Kind, r.Dropped)
		}
	}
	apply(raftfsm.Command{Kind: raftfsm.CmdPromote, Epoch: 2, Primary: "b", PrimaryUUID: "bbbbbbbb-0000-0000-0000-000000000000"})
	w := watcherOf(t, "b")
	w.adoptGaps(&m.State)
	w.BeginComparison().Found(&m.State, "a", "shop, table orders")
	apply(raftfsm.Command{Kind: raftfsm.CmdGaps, Gaps: w.Integrity().Gaps})
	if !m.State.RowsDiffer("a") {
		t.Errorf("a was found to differ, but may go on archiving: %+v", m.State.Gaps)
	}
	apply(raftfsm.Command{Kind: raftfsm.CmdGaps}) // a was rebuilt
	if m.State.UnloggedAt == 0 && len(m.State.Repairs) == 0 {
		t.Error("nothing calls for a new backup, or discredits those of a")
	}
}

func TestComparisonEndsTheGapOfAFollower(t *testing.T) {
	s := raftfsm.State{Cluster: "x", Epoch: 1, Primary: "a", Phase: raftfsm.PhaseSettled,
		Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b", Follower: true}, {ID: "c", Name: "c", Follower: true}},
		Gaps:    []raftfsm.Gap{{Node: "b", Kind: raftfsm.GapCompared}, {Node: "c", Text: "c lacks shop.audit"}}}
	w := watcherOf(t, "a")
	w.cfg.Server = idleServer{}
	w.cfg.State = func() (raftfsm.State, <-chan struct{}) { return s, nil }
	w.cfg.CompareTables = func(context.Context, raftfsm.Member) (lacks, extra string, err error) { return "", "", nil }
	w.adoptGaps(&s)
	w.compareAll(t.Context(), &s)
	recordComparison(w.BeginComparison(), &s, api.AskVerify{}, api.VerifyResult{Nodes: []string{"b"}})
	if gaps := w.Integrity().Gaps; len(gaps) > 0 {
		t.Errorf("the followers are equal, but have %+v", gaps)
	}
}

func TestSuspectIsComparedWhenItReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := raftfsm.State{Level: raftfsm.LevelPrecautions - 1, Primary: "b", Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}}
		returns := time.Now().Add(time.Hour)
		w := watcherOf(t, "b")
		w.cfg.Server = idleServer{}
		w.cfg.State = func() (raftfsm.State, <-chan struct{}) { return s, nil }
		w.cfg.CompareRows = func(context.Context, raftfsm.Member) (string, error) {
			if time.Now().Before(returns) {
				return "", errors.New("it does not answer")
			}
			return "a row", nil
		}
		w.suspectReplica(&s, "a")
		if gaps := w.Integrity().Gaps; len(gaps) > 0 {
			t.Fatalf("older agents would get %+v", gaps)
		}
		s.Level = raftfsm.LevelPrecautions
		w.suspectReplica(&s, "a")
		for _, want := range []raftfsm.GapKind{raftfsm.GapSuspected, raftfsm.GapCompared} {
			ctx, cancel := context.WithTimeout(t.Context(), 40*time.Minute)
			w.compareRowsLoop(ctx)
			cancel()
			if gaps := w.Integrity().Gaps; len(gaps) != 1 || gaps[0].Node != "a" || gaps[0].Kind != want || len(w.Differences()) > 0 {
				t.Errorf("want a gap of the kind %q, which blames no unlogged write: %+v", want, gaps)
			}
		}
	})
}

func TestSuspectIsComparedAfterACanceledRebuild(t *testing.T) {
	for difference, wantGaps := range map[string]int{"": 0, "a row": 1} {
		synctest.Test(t, func(t *testing.T) {
			s := raftfsm.State{Cluster: "x", Level: raftfsm.LevelPrecautions, Primary: "b",
				Members:  []raftfsm.Member{{ID: "a", ServerUUID: "old"}, {ID: "b"}},
				Rebuilds: []raftfsm.Rebuild{{Recipient: "a"}}}
			comparisons := 0
			w := watcherOf(t, "b")
			w.cfg.Server = idleServer{}
			w.cfg.State = func() (raftfsm.State, <-chan struct{}) { return s, nil }
			w.cfg.CompareRows = func(context.Context, raftfsm.Member) (string, error) {
				comparisons++
				return difference, nil
			}
			w.suspectReplica(&s, "a")
			w.dropStaleFindings(&s)
			for _, want := range []int{0, 1} {
				ctx, cancel := context.WithTimeout(t.Context(), 3*retryAfterDifference)
				w.compareRowsLoop(ctx)
				cancel()
				if comparisons != want {
					t.Errorf("with %d rebuilds: %d comparisons, want %d", len(s.Rebuilds), comparisons, want)
				}
				s.Rebuilds = nil
			}
			if gaps := w.Integrity().Gaps; len(gaps) != wantGaps {
				t.Errorf("after the result %q: %+v", difference, gaps)
			}
		})
	}
}

func TestLateResultDoesNotOutliveARebuild(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := raftfsm.State{Cluster: "x", Level: raftfsm.LevelPrecautions, Primary: "b",
			Members: []raftfsm.Member{{ID: "a", ServerUUID: "old"}, {ID: "b"}}}
		w := watcherOf(t, "b")
		w.cfg.Server = idleServer{}
		w.cfg.State = func() (raftfsm.State, <-chan struct{}) { return s, nil }
		setRebuilds := func(rebuilds ...raftfsm.Rebuild) {
			s.Rebuilds = rebuilds
			w.dropStaleFindings(&s)
		}
		w.cfg.CompareRows = func(context.Context, raftfsm.Member) (string, error) {
			setRebuilds(raftfsm.Rebuild{Recipient: "a"}) // the second rebuild starts during the comparison
			return "a row", nil
		}
		w.BeginComparison().Found(&s, "a", "a row")
		setRebuilds(raftfsm.Rebuild{Recipient: "a"})
		setRebuilds() // it is canceled
		ctx, cancel := context.WithTimeout(t.Context(), retryAfterDifference)
		defer cancel()
		w.compareRowsLoop(ctx)

		s.Members[0].ServerUUID = "new"
		setRebuilds()
		if gaps := w.Integrity().Gaps; len(gaps) > 0 {
			t.Errorf("after a successful rebuild: %+v", gaps)
		}
	})
}

func TestMemberThatDifferedIsComparedOnceItHasOtherData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := raftfsm.State{Cluster: "x", Primary: "b", Members: []raftfsm.Member{{ID: "a", ServerUUID: "old"}, {ID: "b"}}}
		w := watcherOf(t, "b")
		w.cfg.Server = idleServer{}
		w.cfg.State = func() (raftfsm.State, <-chan struct{}) { return s, nil }
		w.cfg.CompareRows = func(context.Context, raftfsm.Member) (string, error) { return "", nil }
		w.BeginComparison().Found(&s, "a", "a row")
		for _, uuid := range []string{"old", "new"} {
			s.Members[0].ServerUUID = uuid
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			w.compareRowsLoop(ctx)
			cancel()
			if differs := len(w.Integrity().Gaps) > 0; differs != (uuid == "old") {
				t.Errorf("with the %s data, it counts as different: %t", uuid, differs)
			}
		}
	})
}

type idleServer struct{ Server }

func (idleServer) DumpLoads(context.Context) (int64, error) { return 0, nil }

func (idleServer) UnloggedSessions(context.Context) ([]string, error) { return nil, nil }

func TestDifferenceDelaysNoOtherComparison(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := raftfsm.State{Primary: "a", Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}, {ID: "c"}}}
		returns := time.Now().Add(recheckEvery + time.Second)
		w := New(Config{Self: "a", Server: idleServer{}, File: statefile.Integrity.In(t.TempDir()).String(), Log: slog.New(slog.DiscardHandler),
			State: func() (raftfsm.State, <-chan struct{}) { return s, nil },
			CompareRows: func(_ context.Context, m raftfsm.Member) (string, error) {
				switch {
				case m.ID == "b":
					return "a row", nil
				case time.Now().Before(returns):
					return "", ErrBehind
				}
				return "", nil
			}})
		w.suspectAll(&s, "a dump")
		ctx, cancel := context.WithTimeout(t.Context(), retryAfterDifference/2)
		defer cancel()
		w.compareRowsLoop(ctx)
		if gaps := w.Integrity().Gaps; len(gaps) != 1 || gaps[0].Node != "b" {
			t.Errorf("gaps: %+v", gaps)
		}
	})
}
