package backup

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/history"
	"ha/internal/schedule"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

const server = "3e11fa47-71ca-11e1-9e33-c80aa9429562"

var firstLine = history.Line{history.First("c")}

// writeAgedBackup creates a backup that was completed some days ago.
func writeAgedBackup(t *testing.T, dir, name string, holds string, days int, change func(*xtra.Manifest)) {
	t.Helper()
	at := time.Now().Add(-time.Duration(days) * schedule.Day)
	m := xtra.Manifest{Name: name, Cluster: "c", Began: at, Copied: at, Ended: at, Executed: gtid.MustParse(server + ":" + holds)}
	if change != nil {
		change(&m)
	}
	if m.Copied.Before(m.Began) {
		m.Began = m.Copied
	}
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Join(path, xtra.BackupData), 0o750); err != nil {
		t.Fatal(err)
	}
	if err := xtra.WriteManifest(path, m); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(filepath.Join(path, xtra.ManifestFile), at, at); err != nil {
		t.Fatal(err)
	}
}

func names(all []Stored) string {
	var out []string
	for _, k := range all {
		out = append(out, k.Name)
	}
	return strings.Join(out, " ")
}

// Only this cluster's own, expired backups are removed.
func TestPrune(t *testing.T) {
	dir := t.TempDir()
	writeAgedBackup(t, dir, "1", "1-10", 9, nil)
	writeAgedBackup(t, dir, "2", "1-20", 8, nil)
	writeAgedBackup(t, dir, "3", "1-30", 6, nil)
	writeAgedBackup(t, dir, "4", "1-40", 1, nil)
	writeAgedBackup(t, dir, "broken", "1-5", 20, func(m *xtra.Manifest) { m.Files = []xtra.File{{Path: "ibdata1", Size: 1}} })
	writeAgedBackup(t, dir, "mine", "1-5", 20, func(m *xtra.Manifest) { m.Name = "another" })
	writeAgedBackup(t, dir, "other", "1-5", 20, func(m *xtra.Manifest) { m.Cluster = "x" })
	if err := os.Mkdir(filepath.Join(dir, "notes"), 0o750); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		keep           int
		removed, there string
	}{
		{7, "1", "2 3 4 broken mine notes other"},
		{7, "", "2 3 4 broken mine notes other"},
		{3, "2", "3 4 broken mine notes other"},
		{0, "3", "4 broken mine notes other"},
		{0, "", "4 broken mine notes other"},
	} {
		r := Retention{Locations: Locations{Stores: []Store{Dir(dir)}, Running: firstLine}, Keep: time.Duration(step.keep) * schedule.Day}
		gone, _, err := r.Prune(t.Context(), time.Now())
		must(t, err)
		entries, _ := os.ReadDir(dir)
		var there []string
		for _, e := range entries {
			there = append(there, e.Name())
		}
		if strings.Join(gone, " ") != step.removed || strings.Join(there, " ") != step.there {
			t.Errorf("%d days: removed %v, there are %v", step.keep, gone, there)
		}
	}
}

// The previous cluster's backups and logs survive a restore, whose target time may have been wrong. Only
// its replacement deletes them, as they expire.
func TestPruneAfterARestore(t *testing.T) {
	dir := t.TempDir()
	of := func(cluster string) func(*xtra.Manifest) { return func(m *xtra.Manifest) { m.Cluster = cluster } }
	writeAgedBackup(t, dir, "1", "1-10", 20, of("before"))
	writeAgedBackup(t, dir, "2", "1-20", 9, of("before"))
	writeAgedBackup(t, dir, "3", "1-30", 4, of("before"))
	writeAgedBackup(t, dir, "4", "1-25,5e11fa47-71ca-11e1-9e33-c80aa9429562:1-3", 1, nil)
	writeAgedBackup(t, dir, "5", "1-10", 0, of("a copy for tests"))
	writeAgedBackup(t, dir, "6", "1-1", 2, func(m *xtra.Manifest) {
		m.Cluster, m.Executed = "another", gtid.MustParse("4e11fa47-71ca-11e1-9e33-c80aa9429562:1-7")
	})
	logs := t.TempDir()
	for i, days := range []int{10, 5, 2} {
		headerOnlyPiece(t, logs, i+1, 0, 100, 10*(i+1), 10*(i+2), time.Now().AddDate(0, 0, -days))
	}
	must(t, os.WriteFile(filepath.Join(logs, "history.json"), []byte(`[{"id": "before-1", "cluster": "before"}]`), 0o600))
	h := history.First("c")
	h.Cause, h.Fork, h.RestoredTo, h.Began = history.Restore, upTo(25), time.Now().AddDate(0, 0, -6), time.Now().Add(-36*time.Hour)
	for _, step := range []struct {
		replaces []string
		days     int
		backups  string
		logs     int
	}{
		{nil, 9, "", 0},
		{[]string{"before"}, 0, "1", 1},
		{[]string{"before"}, 9, "2 3", 2},
	} {
		h.Replaces = step.replaces
		r := Retention{Locations: Locations{Stores: []Store{Dir(dir)}, ArchiveDir: logs, Running: history.Line{history.First("before")}.With(h)}, Keep: 7 * schedule.Day}
		backups, gone, err := r.Prune(t.Context(), time.Now().AddDate(0, 0, step.days))
		if slices.Sort(backups); err != nil || strings.Join(backups, " ") != step.backups || len(gone) != step.logs {
			t.Errorf("%+v: removed %v and %v: %v", step, backups, gone, err)
		}
	}
}

// A backup that failed its restore test is listed as broken.
func TestFailedRestoreTestMarksBackupBroken(t *testing.T) {
	dir := t.TempDir()
	writeAgedBackup(t, dir, "1", "1-10", 2, nil)
	writeAgedBackup(t, dir, "2", "1-20", 1, nil)
	at := time.Now().UTC().Truncate(time.Second)
	for name, trial := range map[string]RestoreTest{"1": {At: at}, "2": {At: at, Damage: "a bit flipped"}} {
		if err := Dir(dir).Mark(t.Context(), name, trial); err != nil {
			t.Fatal(err)
		}
	}
	list, err := List(dir)
	if err != nil || !list[0].Verified.Equal(at) || list[0].State != "whole" || list[1].State != "broken" || !strings.Contains(list[1].Why, "a bit flipped") {
		t.Errorf("%+v, %v", list, err)
	}
	all, err := Dir(dir).Backups(t.Context())
	if got := names(Own(all, "c")); err != nil || got != "1" {
		t.Errorf("%q count, %v", got, err)
	}
}

func TestOrderInWhichBackupsAreTried(t *testing.T) {
	dir := t.TempDir()
	writeAgedBackup(t, dir, "1", "1-10", 9, nil)
	writeAgedBackup(t, dir, "2", "1-20", 4, nil)
	writeAgedBackup(t, dir, "3", "1-30", 6, nil) // taken with a wrong clock
	ago := func(days int) binlog.Until {
		return binlog.Until{Time: time.Now().Add(-time.Duration(days) * schedule.Day)}
	}
	for _, tt := range []struct {
		begin int // the last transaction before the logs
		until binlog.Until
		want  string
	}{
		{1, binlog.Until{}, "3 2 1"},
		{1, ago(5), "3 1"},
		{1, ago(8), "1"},
		{1, ago(10), ""},
		{15, binlog.Until{}, "3 2"},
		{15, ago(8), ""},
		{1, binlog.Until{GTID: gtid.MustParse(server + ":25")}, "2 1"},
	} {
		r := Restore{From: Locations{Stores: []Store{Dir(dir)}, ArchiveDir: t.TempDir()}, Until: tt.until, ToEnd: true}
		headerOnlyPiece(t, r.From.ArchiveDir, 1, 0, 100, tt.begin, 40, time.Now())
		var tried []string
		for len(tried) < maxPlans && r.choose(t.Context()) == nil && r.learn(coded.Refused(coded.CodeBadBackup, "a bit flipped")) {
			tried = append(tried, filepath.Base(r.chosen.Backup.Where))
		}
		if got := strings.Join(tried, " "); got != tt.want {
			t.Errorf("%+v: %q, want %q", tt, got, tt.want)
		}
	}
}
