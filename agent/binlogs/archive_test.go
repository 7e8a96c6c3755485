package binlogs

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/component"
	"ha/backup"
	"ha/backup/archive"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// A swap waits for an archive that is making progress, but not for one that has failed.
const (
	serverA = "11111111-1111-1111-1111-111111111111"
)

func TestAwaitArchived(t *testing.T) {
	some, all := gtid.MustParse(serverA+":1-5"), gtid.MustParse(serverA+":1-9")
	const late = 5 * time.Second
	for name, tc := range map[string]struct {
		first, then archive.Status
		want        time.Duration
	}{
		"it has them":   {archive.Status{Has: all}, archive.Status{Has: all}, 0},
		"soon":          {archive.Status{Has: some}, archive.Status{Has: all}, late},
		"it is stopped": {archive.Status{Has: some, Code: coded.CodeArchiveFailed}, archive.Status{Has: all}, 0},
		"never":         {archive.Status{Has: some}, archive.Status{Has: some}, 3 * late},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				ctx, cancel := context.WithTimeout(t.Context(), 3*late)
				defer cancel()
				awaitArchived(ctx, func() archive.Status {
					if time.Since(began) < late {
						return tc.first
					}
					return tc.then
				}, all, slog.New(slog.DiscardHandler))
				if took := time.Since(began); took != tc.want {
					t.Errorf("waited for %s, want %s", took, tc.want)
				}
			})
		})
	}
}

func TestArchiveAcceptsTheBinlogFilterOfThePrimary(t *testing.T) {
	s := raftfsm.State{Primary: "a", Members: []raftfsm.Member{{ID: "a"}, {ID: "b"}}}
	filter := []raftfsm.Problem{{Code: coded.CodeBinlogFilter, Text: "binlog-ignore-db=test"}}
	var primary *raftfsm.Report
	fitness := localFitness(func() raftfsm.State { return s },
		func() raftfsm.Report {
			return raftfsm.Report{Node: "b", Mysqld: raftfsm.MysqldRunning, Problems: filter}
		},
		func(raftfsm.Member) *raftfsm.Report { return primary })
	for _, step := range []struct {
		name    string
		primary *raftfsm.Report
		code    string
	}{
		{"the primary has no filter", &raftfsm.Report{}, coded.CodeBinlogFilter},
		{"it has the same", &raftfsm.Report{Problems: filter}, ""},
		{"it no longer answers", nil, ""},
	} {
		primary = step.primary
		if no := fitness(raftfsm.UseArchive); no.Code != step.code {
			t.Errorf("%s: %+v", step.name, no)
		}
	}
}

// fixedState is a cluster whose state only the test changes.
type fixedState struct {
	component.Cluster
	state *raftfsm.State
}

func (c fixedState) CachedState() raftfsm.State              { return *c.state }
func (c fixedState) Watch() (raftfsm.State, <-chan struct{}) { return *c.state, nil }

type reportingNode struct{ component.Node }

func (reportingNode) Report() raftfsm.Report { return raftfsm.Report{ServerUUID: serverA} }

func TestArchiveDoesNotSpanAReset(t *testing.T) {
	s := raftfsm.State{Phase: raftfsm.PhaseSettled, Floor: gtid.MustParse(serverA + ":1-5"), Break: &raftfsm.Break{Reset: "second"}}
	svc := NewArchiver(&component.Env{Cluster: fixedState{state: &s}}, nil, Target{Stored: backup.Locations{Running: s.Line()}})
	svc.SetNode(&component.LocalNode{Node: reportingNode{}})
	for reset, want := range map[string]bool{"": false, "first": false, "second": true} {
		if got, err := svc.continues(archive.Log{After: s.Floor}, reset); err != nil || got != want {
			t.Errorf("an earlier release's archive from after the reset %q is continued: %t, %v", reset, got, err)
		}
	}
	s.Histories = s.Line().Forked("2", history.Reset, 1, gtid.Set{})
	if safe, settled, _ := svc.safe(); settled || !safe.IsEmpty() {
		t.Errorf("the old history's archive may receive %s", safe)
	}
}

// twoCommits is a server that sends two transactions. Its gtid_purged changes between them.
type twoCommits struct{ purged, later gtid.Set }

func (s *twoCommits) History(context.Context) (executed, purged gtid.Set, err error) {
	return s.purged, s.purged, nil
}

func (s *twoCommits) Dump(_ context.Context, _ gtid.Set, each func(binlog.Event) error) error {
	for range 2 {
		if err := each(binlog.Event{Begins: &binlog.TxHeader{}}); err != nil {
			return err
		}
		s.purged = s.later
		time.Sleep(2 * archiveCheckEvery)
	}
	return nil
}

func TestArchiveDoesNotSpanAnImport(t *testing.T) {
	const own, imported = "11111111-1111-1111-1111-111111111111:1-5", "22222222-2222-2222-2222-222222222222:1-9"
	for later, want := range map[string]int{own: 2, own + "," + imported: 1} {
		source := fitSource{Source: &twoCommits{later: gtid.MustParse(later)},
			fitness: func(raftfsm.Use) raftfsm.Refusal { return raftfsm.Refusal{} }}
		got := 0
		err := source.Dump(t.Context(), gtid.MustParse(own), func(s binlog.Event) error {
			if s.Begins != nil {
				got++
			}
			return nil
		})
		if got != want || (err == nil) != (want == 2) {
			t.Errorf("gtid_purged %s: %d transactions and %v, want %d", later, got, err, want)
		}
	}
}
