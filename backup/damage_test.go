package backup

import (
	"context"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

func upTo(n int) gtid.Set { return gtid.MustParse(fmt.Sprintf("%s:1-%d", server, n)) }

// listed is a store with a fixed list of backups.
type listed struct {
	Dir
	all []Stored
}

func (l listed) Backups(context.Context) ([]Stored, error) { return l.all, nil }
func (listed) Remove(context.Context, string) error        { return nil }

// headerOnlyPiece writes a piece of an archive that has a valid header and no log.
func headerOnlyPiece(t *testing.T, dir string, file, from, to, before, after int, at time.Time) string {
	t.Helper()
	h := fmt.Sprintf(`{"format":1,"gtids_before":%q,"gtids_after":%q,"first_commit":%[3]q,"last_commit":%[3]q,"bytes":0,"sha256":""}`, upTo(before).String(), upTo(after).String(), at.Format(time.RFC3339))
	must(t, os.MkdirAll(filepath.Join(dir, "pieces"), 0o700))
	name := filepath.Join(dir, "pieces", fmt.Sprintf("binlog.%06d.%012d-%012d.piece", file, from, to))
	must(t, os.WriteFile(name, fmt.Appendf(nil, `{"header":%s,"crc32":%d}`+"\n", h, crc32.ChecksumIEEE([]byte(h))), 0o600))
	return name
}

func backupAt(n int, at time.Time) []Stored {
	all := chainOf("1")
	all[0].Executed, all[0].Began, all[0].Copied, all[0].At = upTo(n), at, at, at
	return all
}

func TestDamagedIncrementDoesNotKeepLogs(t *testing.T) {
	all := chainOf("1 2<1! 3 4 5 6 7 8 9")
	for i := range all {
		all[i].Executed, all[i].At = upTo(10*(i+1)), all[i].Began
	}
	_, left, err := Prune(t.Context(), listed{all: all}, "c", time.Now(), 36*time.Hour)
	must(t, err)
	if left[0].Name == "1" {
		t.Errorf("the logs since the long expired backup 1 are kept: %v", left)
	}
}

func TestDamagedOldestPieceIsPassedOver(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	first := headerOnlyPiece(t, dir, 1, 0, 100, 1, 10, now.Add(-9*time.Hour))
	headerOnlyPiece(t, dir, 2, 0, 100, 10, 20, now.Add(-8*time.Hour))
	headerOnlyPiece(t, dir, 3, 0, 100, 20, 30, now)
	must(t, os.Truncate(first, 20))
	if _, err := FindIn(t.Context(), listed{all: backupAt(25, now.Add(-time.Hour))}, archive.Open(dir, ""), binlog.Until{}); err != nil {
		t.Error(err)
	}
	if w, err := WindowOf(t.Context(), backupAt(25, now.Add(-time.Hour)), archive.Open(dir, "")); err != nil || w.From.IsZero() {
		t.Errorf("window %+v, error %v", w, err)
	}
}

func TestArchiveWithDamagedEndStaysFirst(t *testing.T) {
	stale, live, now := t.TempDir(), t.TempDir(), time.Now()
	headerOnlyPiece(t, stale, 1, 0, 100, 1, 10, now.Add(-72*time.Hour))
	headerOnlyPiece(t, live, 1, 0, 100, 10, 20, now.Add(-time.Hour))
	must(t, os.Truncate(headerOnlyPiece(t, live, 1, 100, 200, 20, 30, now), 20))
	all := []archive.Logs{archive.Open(live, ""), archive.Open(stale, "")}
	archive.LatestFirst(t.Context(), all)
	found, err := FindIn(t.Context(), listed{all: backupAt(15, now.Add(-2*time.Hour))}, all[0], binlog.Until{})
	if fmt.Sprint(all[0]) == stale && err == nil {
		t.Errorf("the stale archive is the first choice, with %d backups and no error", len(found))
	}
}

func TestUntilNeedsLogs(t *testing.T) {
	dir, logs := t.TempDir(), t.TempDir()
	must(t, os.Mkdir(filepath.Join(logs, "pieces"), 0o700))
	writeAgedBackup(t, dir, "1", "1", 1, func(m *xtra.Manifest) { m.Executed = upTo(5) })
	r := Restore{Server: mysqlctl.Config{Mysqld: "/bin/false", DataDir: filepath.Join(t.TempDir(), "mysql")}, Backup: filepath.Join(dir, "1"), Logs: logs, Until: Until{Time: time.Now()}}
	if _, err := r.Run(t.Context(), func(Progress) {}); coded.ExitCode(err) != coded.ExitUsage {
		t.Errorf("--until is accepted without any log: %v", err)
	}
}

func TestAwaitLogsEndsWhenTheTransactionArrives(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	headerOnlyPiece(t, dir, 1, 0, 100, 1, 10, now)
	waits := 0
	AwaitLogs(t.Context(), archive.Open(dir, ""), Until{GTID: gtid.MustParse(server + ":11")}, time.Minute, func(Progress) {
		waits++
		headerOnlyPiece(t, dir, 1, 100, 200, 10, 20, now)
	})
	if waits != 1 {
		t.Errorf("it waited %d times", waits)
	}
}
