package backups

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ha/backup"
	"ha/backup/archive"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/xtra"
)

func TestRecoveryPointFollowsTheStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const uuid = "00000000-0000-0000-0000-00000000000a"
		var mu sync.Mutex
		var backups []backup.Stored
		logs := archive.Reach{End: gtid.MustParse(uuid + ":1-5"), Until: time.Now()}
		primary := raftfsm.Report{Executed: logs.End}
		p := &recoveryPoint{log: slog.New(slog.DiscardHandler), began: time.Now(),
			backups: func(context.Context) ([]backup.Stored, error) { mu.Lock(); defer mu.Unlock(); return backups, nil },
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
		taken := backup.Stored{Backup: xtra.Backup{Manifest: xtra.Manifest{Began: logs.Until.Add(-time.Hour)}}}
		if got := anHourAfter(func() { backups = append(backups, taken) }); !got.Time.Equal(logs.Until) || got.Behind != 0 {
			t.Errorf("idle: %+v", got)
		}
		if got := anHourAfter(func() { primary.Executed = gtid.MustParse(uuid + ":1-6") }); (got.Behind - time.Hour).Abs() > pointValid {
			t.Errorf("a transaction is not uploaded: %+v", got)
		}
		load := []archive.Span{{From: logs.Until.Add(-time.Minute), To: logs.Until}}
		if got := anHourAfter(func() { logs.Unlogged = load }); got.NeedsBackup != backup.DescribeLoad(load[0]) {
			t.Errorf("data bypassed the logs: %+v", got)
		}
		if got := anHourAfter(func() { backups[0].Began = time.Now() }); got.NeedsBackup != "" {
			t.Errorf("and were backed up since: %+v", got)
		}
		if got := anHourAfter(func() { logs.Begin = logs.End }); got.NeedsBackup != "the archive begins after the last backup" {
			t.Errorf("the logs begin later: %+v", got)
		}
		if got := anHourAfter(func() { backups = nil }); !got.Time.IsZero() || got.NeedsBackup != "" {
			t.Errorf("the backup was deleted: %+v", got)
		}
	})
}
