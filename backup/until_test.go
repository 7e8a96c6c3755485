package backup

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/internal/fsutil"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

func TestUntilNamesOneTransaction(t *testing.T) {
	const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
	for text, want := range map[string]string{
		uuid + ":7": uuid + ":7", "0-1-5": "0-1-5", "0-1-1": "0-1-1", "2026-12-27..27": "2026-12-27",
		uuid + ":1-7": "", "0-1-3..5": "", "0-1-5,0-2-7": "", "0-1-1,0-2-1": "", "0-1-0": "", "2026-12-27": "", "2026-01-01": "",
	} {
		until, err := ParseUntil(text)
		if until.Transaction() != want || (err == nil) != (want != "") || err == nil && until.GTID.Count() != 1 {
			t.Errorf("%s: got %s, %v", text, until.GTID, err)
		}
	}
}

// Logs that end before --until fail the restore, whether that is seen before the copy or after.
func TestLogsThatEndEarly(t *testing.T) {
	const sample = "../mysqlctl/testdata/crashed.binlog"
	set, last, err := binlog.ReadEnd(sample)
	must(t, err)
	for _, packed := range []bool{false, true} {
		dir, logs := t.TempDir(), t.TempDir()
		writeAgedBackup(t, dir, "1", "1", 0, func(m *xtra.Manifest) { m.Executed, m.Copied = set, last.Add(-time.Second) })
		log := filepath.Join(logs, "binlog.000001")
		must(t, fsutil.Copy(sample, log, os.O_EXCL, 0o600))
		if packed {
			must(t, errors.Join(binlog.Compress(log), os.Remove(log)))
		}
		r := Restore{Server: mysqlctl.Config{Mysqld: "/bin/false", DataDir: filepath.Join(t.TempDir(), "mysql")},
			Backup: filepath.Join(dir, "1"), Logs: logs, Until: Until{Time: last.Add(89 * time.Second)}}
		_, err := r.Run(t.Context(), func(Progress) {})
		if coded.CodeOf(err) != coded.CodeNotReached || !strings.Contains(err.Error(), last.UTC().Format(time.RFC3339Nano)+", which is 1m29s before") {
			t.Errorf("packed %v: %v", packed, err)
		}
	}
}

func TestUntilAfterTheLastCommitOfAnIdleCluster(t *testing.T) {
	const sample = "../mysqlctl/testdata/crashed.binlog"
	set, last, err := binlog.ReadEnd(sample)
	must(t, err)
	until := last.Add(time.Hour)
	for name, tc := range map[string]struct {
		record  archive.Complete
		refusal string
	}{
		"complete until later":   {archive.Complete{Set: set, Until: until.Add(time.Second)}, ""},
		"complete until earlier": {archive.Complete{Set: set, Until: until.Add(-time.Second)}, coded.CodeNotReached},
		"the last log is lost":   {archive.Complete{Set: set.Union(gtid.MustParse(set.UUIDs()[0] + ":99999")), Until: until}, coded.CodeLogGap},
	} {
		dir, logs := t.TempDir(), t.TempDir()
		writeAgedBackup(t, dir, "1", "1", 0, func(m *xtra.Manifest) { m.Executed, m.Copied = set, last })
		must(t, fsutil.Copy(sample, filepath.Join(logs, "binlog.000001"), os.O_EXCL, 0o600))
		text, err := json.Marshal(tc.record)
		must(t, err)
		must(t, os.WriteFile(filepath.Join(logs, "complete.json"), text, 0o600))
		r := Restore{Server: mysqlctl.Config{Mysqld: "/bin/false", DataDir: filepath.Join(t.TempDir(), "mysql")},
			Backup: filepath.Join(dir, "1"), Logs: logs, Until: Until{Time: until}}
		_, err = r.Run(t.Context(), func(Progress) {})
		if opened := strings.Contains(err.Error(), "start a temporary mysqld"); opened != (tc.refusal == "") || !opened && coded.CodeOf(err) != tc.refusal {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestBackupThatTheLogsDoNotFollow(t *testing.T) {
	const sample = "../mysqlctl/testdata/crashed.binlog"
	set, last, err := binlog.ReadEnd(sample)
	must(t, err)
	dir, logs := t.TempDir(), t.TempDir()
	must(t, fsutil.Copy(sample, filepath.Join(logs, "binlog.000001"), os.O_EXCL, 0o600))
	writeAgedBackup(t, dir, "old", "1", 0, func(m *xtra.Manifest) { m.Copied = last.Add(-time.Hour) })
	writeAgedBackup(t, dir, "new", "1", 0, func(m *xtra.Manifest) { m.Executed, m.Copied = set, last.Add(-time.Minute) })
	r := Restore{From: Locations{Stores: []Store{Dir(dir)}}, Logs: logs, Until: Until{Time: last.Add(-30 * time.Minute)}}
	if err := r.choose(t.Context()); coded.CodeOf(err) != coded.CodeLogGap || !strings.Contains(err.Error(), "begins after") {
		t.Error(err)
	}
}

func TestEveryRestoreStopsAtTheReserve(t *testing.T) {
	disk := t.TempDir()
	if err := unix.Mount("tmpfs", disk, "tmpfs", 0, "size=40m"); err != nil {
		t.Skipf("cannot mount a tmpfs here: %v", err)
	}
	t.Cleanup(func() { _ = unix.Unmount(disk, unix.MNT_DETACH) })
	data := filepath.Join(disk, "mysql")
	must(t, os.Mkdir(data, 0o750))
	for name, run := range map[string]func(*Restore, context.Context, func(Progress)) (Restored, error){
		"restore": (*Restore).Run, "trial": (*Restore).Try, "rescue": (*Restore).Rescue,
	} {
		r := &Restore{Server: mysqlctl.Config{DataDir: data}, From: endless{}.locations(), Backup: endlessBackup}
		if name == "rescue" {
			r.Opened = func(Restored) error { return nil }
		}
		_, err := run(r, t.Context(), func(Progress) {})
		if left, _ := filepath.Glob(data + ".*"); coded.CodeOf(err) != "HA-NO-SPACE" || !errors.Is(err, ErrStopped) || len(left) > 0 {
			t.Errorf("%s left %v: %v", name, left, err)
		}
	}
}
