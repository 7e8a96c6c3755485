package backup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"hash/crc32"

	"ha/backup/plan"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

func upTo(n int) gtid.Set { return gtid.MustParse(fmt.Sprintf("%s:1-%d", server, n)) }

// listed is a store with a fixed list of backups.
type listed struct {
	Dir
	all []Stored
}

func (l *listed) Backups(context.Context) ([]Stored, error) { return l.all, nil }
func (*listed) Remove(context.Context, string) error        { return nil }

// storing returns locations of the cluster "c" with the given backups and archive directory.
func storing(t *testing.T, all []Stored, logs string) Locations {
	for i := range all {
		all[i].Where = all[i].Name
	}
	return Locations{Stores: []Store{&listed{Dir(t.TempDir()), all}}, ArchiveDir: logs, Running: firstLine}
}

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
	all, logs := chainOf("1 2<1! 3 4 5 6 7 8 9"), t.TempDir()
	for i := range all {
		all[i].Executed, all[i].At = upTo(10*(i+1)), all[i].Began
		headerOnlyPiece(t, logs, i+1, 0, 100, 10*(i+1), 10*(i+2), all[i].Began.Add(time.Hour))
	}
	r := Retention{Locations: storing(t, all, logs), Keep: 36 * time.Hour}
	if _, gone, err := r.Prune(t.Context(), time.Now()); err != nil || len(gone) != 6 {
		t.Errorf("only the logs since the backup 7 are needed, but %v were deleted: %v", gone, err)
	}
}

func TestDamagedOldestPieceIsPassedOver(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	first := headerOnlyPiece(t, dir, 1, 0, 100, 1, 10, now.Add(-9*time.Hour))
	headerOnlyPiece(t, dir, 2, 0, 100, 10, 20, now.Add(-8*time.Hour))
	headerOnlyPiece(t, dir, 3, 0, 100, 20, 30, now)
	must(t, os.Truncate(first, 20))
	r := Restore{From: storing(t, backupAt(25, now.Add(-time.Hour)), dir), ToEnd: true}
	must(t, r.choose(t.Context()))
	if h := plan.Histories(&r.catalog.Contents, ""); !r.chosen.Set.Equal(upTo(30)) || len(h[0].Ranges) != 1 {
		t.Errorf("the plan reaches %s, and the ranges are %v", r.chosen.Set, h[0].Ranges)
	}
}

func TestStaleArchiveDoesNotHideADamagedEnd(t *testing.T) {
	stale, now := t.TempDir(), time.Now()
	live := filepath.Join(stale, "histories", "c-1")
	headerOnlyPiece(t, stale, 1, 0, 100, 1, 10, now.Add(-72*time.Hour))
	headerOnlyPiece(t, live, 1, 0, 100, 10, 20, now.Add(-time.Hour))
	must(t, os.Truncate(headerOnlyPiece(t, live, 1, 100, 200, 20, 30, now), 20))
	r := Restore{From: storing(t, backupAt(15, now.Add(-2*time.Hour)), stale), ToEnd: true}
	if err := r.choose(t.Context()); coded.CodeOf(err) != coded.CodeBadLog || !strings.Contains(err.Error(), live) {
		t.Errorf("the plan reaches %s: %v", r.chosen.Set, err)
	}
}

func TestUntilNeedsLogs(t *testing.T) {
	dir, logs := t.TempDir(), t.TempDir()
	must(t, os.Mkdir(filepath.Join(logs, "pieces"), 0o700))
	writeAgedBackup(t, dir, "1", "1", 1, func(m *xtra.Manifest) { m.Executed = upTo(5) })
	for _, logs := range []string{logs, ""} {
		r := Restore{Server: mysqlctl.Config{Mysqld: "/bin/false", DataDir: filepath.Join(t.TempDir(), "mysql")}, Backup: filepath.Join(dir, "1"), Logs: logs, Until: Until{Time: time.Now()}}
		if _, err := r.Run(t.Context(), func(Progress) {}); coded.ExitCode(err) != coded.ExitUsage {
			t.Errorf("--until is accepted without any log: %v", err)
		}
	}
}

func TestAwaitLogsEndsWhenTheTransactionArrives(t *testing.T) {
	dir, now := t.TempDir(), time.Now()
	headerOnlyPiece(t, dir, 1, 0, 100, 1, 10, now)
	waits := 0
	r := Restore{From: storing(t, backupAt(5, now.Add(-time.Hour)), dir), Until: Until{GTID: gtid.MustParse(server + ":11")}, Await: time.Minute, Note: func(string) {
		waits++
		headerOnlyPiece(t, dir, 1, 100, 200, 10, 20, now)
	}}
	must(t, r.choose(t.Context()))
	if waits != 1 || time.Since(now) >= r.Await {
		t.Errorf("it waited %d times", waits)
	}
}
