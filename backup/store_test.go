package backup

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/internal/schedule"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/xtra"
)

const server = "3e11fa47-71ca-11e1-9e33-c80aa9429562"

// writeAgedBackup creates a backup that was completed some days ago.
func writeAgedBackup(t *testing.T, dir, name string, holds string, days int, change func(*xtra.Manifest)) {
	t.Helper()
	at := time.Now().Add(-time.Duration(days) * schedule.Day)
	m := xtra.Manifest{Name: name, Cluster: "c", Began: at, Copied: at, Ended: at, Executed: gtid.MustParse(server + ":" + holds)}
	if change != nil {
		change(&m)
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
		removed, left, err := Prune(t.Context(), Dir(dir), "c", time.Now(), time.Duration(step.keep)*schedule.Day)
		if err != nil {
			t.Fatal(err)
		}
		var gone []string
		for _, c := range removed {
			gone = append(gone, c.Name)
		}
		entries, _ := os.ReadDir(dir)
		var there []string
		for _, e := range entries {
			there = append(there, e.Name())
		}
		if strings.Join(gone, " ") != step.removed || strings.Join(there, " ") != step.there || len(left) != len(there)-4 {
			t.Errorf("%d days: removed %v, there are %v, left %v", step.keep, gone, there, left)
		}
	}
}

// The previous cluster's backups and logs survive a restore, whose target time may have been wrong.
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
	for days, want := range map[int]string{0: "4 2 3", 4: "4 3", 9: "4"} {
		removed, left, err := Prune(t.Context(), Dir(dir), "c", time.Now().Add(time.Duration(days)*schedule.Day), 7*schedule.Day)
		var needed []string
		for _, c := range left {
			needed = append(needed, c.Name)
		}
		if got := strings.Join(needed, " "); err != nil || len(removed) > 0 || got != want {
			t.Errorf("%d days later the logs of %q are needed, not %q; removed %v, %v", days, got, want, removed, err)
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

func TestFind(t *testing.T) {
	dir := t.TempDir()
	writeAgedBackup(t, dir, "1", "1-10", 9, nil)
	writeAgedBackup(t, dir, "2", "1-20", 4, nil)
	writeAgedBackup(t, dir, "3", "1-30", 6, nil) // taken with a wrong clock
	all, err := Dir(dir).Backups(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ago := func(days int) binlog.Until {
		return binlog.Until{Time: time.Now().Add(-time.Duration(days) * schedule.Day)}
	}
	begin := gtid.MustParse(server + ":1-15")
	for _, tt := range []struct {
		begin *gtid.Set
		until binlog.Until
		want  string
	}{
		{nil, binlog.Until{}, "3 2 1"},
		{nil, ago(5), "3 1"},
		{nil, ago(8), "1"},
		{nil, ago(10), ""},
		{&begin, binlog.Until{}, "3 2"},
		{&begin, ago(8), ""},
		{nil, binlog.Until{GTID: gtid.MustParse(server + ":25")}, "2 1"},
	} {
		if got := names(Find(all, tt.begin, tt.until)); got != tt.want {
			t.Errorf("%+v: %q, want %q", tt, got, tt.want)
		}
	}
}
