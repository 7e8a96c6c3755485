package agent

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"ha/backup/archive"
	"ha/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// A swap waits for the archive as long as it goes on, and not for one that stands.
const (
	serverA = "11111111-1111-1111-1111-111111111111"
	serverB = "33333333-3333-3333-3333-333333333333"
)

func TestAwaitArchived(t *testing.T) {
	some, all := gtid.MustParse(serverA+":1-5"), gtid.MustParse(serverA+":1-9")
	const late = 5 * time.Second
	for name, tc := range map[string]struct {
		first, then archive.Status
		want        time.Duration
	}{
		"it has them": {archive.Status{Has: all}, archive.Status{Has: all}, 0},
		"soon":        {archive.Status{Has: some}, archive.Status{Has: all}, late},
		"it stands":   {archive.Status{Has: some, Code: coded.CodeArchiveFailed}, archive.Status{Has: all}, 0},
		"never":       {archive.Status{Has: some}, archive.Status{Has: some}, 3 * late},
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
	fitness := fitnessBesidePrimary(func() raftfsm.State { return s },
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
