package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/coded"
	"ha/xtra"
)

//ha:package mysql=test mariadb=long mysql-9=release

// writeBackups creates a directory with one-file backups, oldest first.
func writeBackups(t *testing.T, names ...string) string {
	t.Helper()
	dir := t.TempDir()
	for i, name := range names {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Join(path, xtra.BackupData), 0o750); err != nil {
			t.Fatal(err)
		}
		m := xtra.Manifest{Name: name, Cluster: "c", Began: time.Unix(int64(i), 0)}
		if strings.HasPrefix(name, "x-") {
			m.Cluster = "x"
		}
		if strings.HasPrefix(name, "broken") {
			m.Files = []xtra.File{{Path: "ibdata1", Size: 1}}
		}
		if err := xtra.WriteManifest(path, m); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestDelete(t *testing.T) {
	for name, c := range map[string]struct {
		keep       int
		have, want string
	}{
		"older ones":           {2, "1 2 3", "2 3"},
		"by time, not by name": {1, "golden 1", "1"},
		"never the newest":     {0, "1 2", "2"},
		"broken do not count":  {1, "1 2 broken", "2 broken"},
		"leftovers":            {5, "1 backup-77.partial 20260301T080507Z-c.partial", "1"},
		"of another program":   {1, "1 x.partial backup-x.partial", "1 backup-x.partial x.partial"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := writeBackups(t, strings.Fields(c.have)...)
			if _, err := Delete(t.Context(), Dir(dir), c.keep, ""); err != nil {
				t.Fatal(err)
			}
			entries, _ := os.ReadDir(dir)
			var left []string
			for _, e := range entries {
				left = append(left, e.Name())
			}
			if got := strings.Join(left, " "); got != c.want {
				t.Errorf("left %q, want %q", got, c.want)
			}
		})
	}
}

func TestDeleteWithTwoClusters(t *testing.T) {
	const all = "1 2 20260301T080507Z-x.partial x-1 x-2"
	for named, want := range map[string]string{"": all, "unknown": all, "c": strings.TrimPrefix(all, "1 "), "x": "1 2 x-2", "x-1": "1 2 x-2"} {
		dir := Dir(writeBackups(t, strings.Fields(all)...))
		_, err := Delete(t.Context(), dir, 1, named)
		if (coded.CodeOf(err) == coded.CodeNoBackup) != (want == all) || errors.Is(err, ErrWhichCluster) != (named == "") {
			t.Errorf("%q: %v", named, err)
		}
		if left, err := dir.Backups(t.Context()); err != nil || names(left) != want {
			t.Errorf("%q leaves %q, want %q: %v", named, names(left), want, err)
		}
	}
}

// The directory of a running backup is not a leftover.
func TestDeleteKeepsRunningBackup(t *testing.T) {
	dir := writeBackups(t, "1")
	path, release, err := makePartial(dir)
	if err != nil {
		t.Fatal(err)
	}
	deleted, err := Delete(t.Context(), Dir(dir), 1, "")
	if err != nil || len(deleted) != 0 {
		t.Errorf("%v, %v", deleted, err)
	}
	if list, err := List(dir); err != nil || list[1].State != "being made" {
		t.Errorf("%+v, %v", list, err)
	}
	release()
	if left, err := Leftovers(dir); err != nil || len(left) != 1 || filepath.Join(dir, left[0]) != path {
		t.Errorf("%v, %v", left, err)
	}
	if deleted, err = Delete(t.Context(), Dir(dir), 1, ""); err != nil || len(deleted) != 1 {
		t.Errorf("%v, %v", deleted, err)
	}
	if err := unix.Access(path, unix.F_OK); err == nil {
		t.Error("it is still there")
	}
}

// A concurrent scan for leftovers does not prevent a backup from starting.
func TestMakePartialDuringLeftoverScan(t *testing.T) {
	dir := t.TempDir()
	ctx, stop := context.WithCancel(t.Context())
	var looking sync.WaitGroup
	for range 4 {
		looking.Go(func() {
			for ctx.Err() == nil {
				if _, err := Delete(t.Context(), Dir(dir), 1, ""); err != nil && !errors.Is(err, os.ErrNotExist) {
					t.Error(err)
				}
			}
		})
	}
	for range 200 {
		path, release, err := makePartial(dir)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(path); err != nil {
			t.Error(err)
		}
		release()
	}
	stop()
	looking.Wait()
}
