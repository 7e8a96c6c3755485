package backups

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ha/backup"
	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/history"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func TestRecoveryPointFollowsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const uuid = "00000000-0000-0000-0000-00000000000a"
		var mu sync.Mutex
		var backups []plan.Backup
		logs := archive.Reach{ID: "id", Begin: gtid.MustParse(uuid + ":1"), End: gtid.MustParse(uuid + ":1-5"), Last: time.Now()}
		primary := raftfsm.Report{Executed: logs.End}
		p := &recoveryPoint{log: slog.New(slog.DiscardHandler), began: time.Now(),
			history: history.First("c"),
			list: func(context.Context) *backup.Catalog {
				mu.Lock()
				defer mu.Unlock()
				x := archive.Index{Where: "store", Line: history.Line{history.First("c")}, Logs: []archive.Log{{Before: logs.Begin, After: logs.End, Last: logs.Last}}}
				return &backup.Catalog{Contents: plan.Contents{Backups: slices.Clone(backups), Archives: []archive.Index{x}}}
			},
			logs:    func(context.Context) (archive.Reach, error) { mu.Lock(); defer mu.Unlock(); return logs, nil },
			primary: func(context.Context) *raftfsm.Report { mu.Lock(); defer mu.Unlock(); return new(primary) }}
		go p.run(t.Context())
		anHourAfter := func(change func()) *raftfsm.RecoveryPoint {
			mu.Lock()
			change()
			mu.Unlock()
			time.Sleep(time.Hour)
			return p.report()
		}
		if got := anHourAfter(func() {}); !got.Time.IsZero() || got.Behind != time.Hour {
			t.Errorf("without a backup: %+v", got)
		}
		taken := plan.Backup{Where: "1", Cluster: "c", Set: logs.Begin, Began: logs.Last.Add(-time.Hour), Copied: logs.Last.Add(-time.Hour)}
		if got := anHourAfter(func() { backups = append(backups, taken) }); !got.Time.Equal(logs.Last) || got.Behind != 0 {
			t.Errorf("idle: %+v", got)
		}
		if got := anHourAfter(func() { primary.Executed = gtid.MustParse(uuid + ":1-6") }); (got.Behind - time.Hour).Abs() > pointValid {
			t.Errorf("a transaction is not uploaded: %+v", got)
		}
		load := []archive.Span{{From: logs.Last.Add(-time.Minute), To: logs.Last}}
		if got := anHourAfter(func() { logs.Unlogged = load }); got.NeedsBackup != plan.DescribeLoad(load[0]) {
			t.Errorf("data bypassed the logs: %+v", got)
		}
		if got := anHourAfter(func() { backups[0].Began = time.Now() }); got.NeedsBackup != "" {
			t.Errorf("and were backed up since: %+v", got)
		}
		if got := anHourAfter(func() { logs.Begin = logs.End }); !strings.HasPrefix(got.NeedsBackup, "the archive begins after the last backup") {
			t.Errorf("the logs begin later: %+v", got)
		}
		if got := anHourAfter(func() { backups = nil }); !got.Time.IsZero() || got.NeedsBackup != "" {
			t.Errorf("the backup was deleted: %+v", got)
		}
	})
}

func TestCommitTimesHideNoLag(t *testing.T) {
	for _, wrongBy := range []time.Duration{2 * time.Hour, 365 * 24 * time.Hour, -2 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			logs := archive.Reach{ID: "id", Begin: gtid.MustParse("0-1-1"), End: gtid.MustParse("0-1-5"), Last: time.Now().Add(wrongBy)}
			primary, taken := raftfsm.Report{Executed: logs.End}, time.Now().Add(-24*time.Hour)
			c := plan.Contents{
				Backups: []plan.Backup{{Where: "1", Cluster: "c", Set: logs.Begin, Began: taken, Copied: taken}},
				Archives: []archive.Index{{Line: history.Line{history.First("c")},
					Logs: []archive.Log{{Before: logs.Begin, After: logs.End, Last: logs.Last}}}},
			}
			p := &recoveryPoint{history: history.First("c"),
				list:    func(context.Context) *backup.Catalog { return &backup.Catalog{Contents: c} },
				logs:    func(context.Context) (archive.Reach, error) { return logs, nil },
				primary: func(context.Context) *raftfsm.Report { return &primary }}
			p.update(t.Context())
			primary.Executed = gtid.MustParse("0-1-6")
			for range 3 {
				p.update(t.Context())
				time.Sleep(time.Hour)
			}
			if got := p.report(); got.Behind != 3*time.Hour || got.Time.After(time.Now()) {
				t.Errorf("with a commit time that is wrong by %s: %+v", wrongBy, got)
			}
		})
	}
}
