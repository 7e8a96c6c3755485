package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/coded"
	"ha/internal/history"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/xtra"
)

// A failed restore leaves the data directory unchanged and no temporary files.
func TestRestoreLeavesNothing(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for name, c := range map[string]struct {
		backup string
		there  string // a file in the data directory
		dir    bool   // the data directory exists
		ctx    context.Context
		code   int
		want   string
	}{
		"data are there":      {backup: "1", there: "ibdata1", dir: true, code: coded.ExitRefused, want: "not empty"},
		"file missing":        {backup: "broken", code: coded.ExitRefused, want: "ibdata1 differs: it is missing"},
		"file missing, empty": {backup: "broken", dir: true, code: coded.ExitRefused, want: "is damaged"},
		"no backup":           {backup: "1/data", code: coded.ExitRefused, want: "manifest.json"},
		"does not open":       {backup: "1", dir: true, code: coded.ExitFailed, want: "start a temporary mysqld"},
		"ended":               {backup: "1", ctx: ended, code: coded.ExitFailed, want: "canceled"},
	} {
		t.Run(name, func(t *testing.T) {
			host := t.TempDir()
			r := Restore{Server: mysqlctl.Config{Mysqld: "/bin/false", DataDir: filepath.Join(host, "mysql"), Socket: filepath.Join(host, "s"), PidFile: filepath.Join(host, "p")},
				Backup: filepath.Join(writeBackups(t, "1", "broken"), c.backup), StartTimeout: time.Minute}
			var want []string
			if c.dir {
				want = append(want, "mysql")
				if err := os.Mkdir(r.Server.DataDir, 0o750); err != nil {
					t.Fatal(err)
				}
			}
			if c.there != "" {
				if err := os.WriteFile(filepath.Join(r.Server.DataDir, c.there), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			ctx := c.ctx
			if ctx == nil {
				ctx = t.Context()
			}
			_, err := r.Run(ctx, func(Progress) {})
			if err == nil || !strings.Contains(err.Error(), c.want) || coded.ExitCode(err) != c.code {
				t.Errorf("exit %d: %v", coded.ExitCode(err), err)
			}
			entries, _ := os.ReadDir(host)
			var left []string
			for _, e := range entries {
				left = append(left, e.Name())
			}
			if strings.Join(left, " ") != strings.Join(want, " ") {
				t.Errorf("left %q, want %q", left, want)
			}
			if inside, _ := os.ReadDir(r.Server.DataDir); c.there == "" && len(inside) > 0 || c.there != "" && len(inside) != 1 {
				t.Errorf("in the data directory: %v", inside)
			}
		})
	}
}

// A backup of one kind of server is refused by the other, before anything is copied.
func TestRestoreOfOtherProductIsRefused(t *testing.T) {
	for product, installed := range map[string]string{"MySQL": "10.11.19-MariaDB", "MariaDB": "8.4.6"} {
		host, dir := t.TempDir(), t.TempDir()
		var m xtra.Manifest
		m.SetServer(product, "1.2.3")
		must(t, xtra.WriteManifest(dir, m))
		r := Restore{Server: mysqlctl.Config{Mysqld: filepath.Join(host, "mysqld"), DataDir: filepath.Join(host, "data")}, Backup: dir}
		must(t, os.WriteFile(r.Server.Mysqld, []byte("#!/bin/sh\necho mysqld Ver "+installed+"\n"), 0o700))
		_, err := r.Run(t.Context(), func(Progress) {})
		if left, _ := os.ReadDir(host); coded.CodeOf(err) != coded.CodeVersion || !strings.Contains(err.Error(), "is a backup of "+product) || len(left) != 1 {
			t.Errorf("%s on %s: %v, left %v", product, installed, err, left)
		}
	}
}

// Two restores to the same directory exclude each other.
func TestConcurrentRestoreIsRefused(t *testing.T) {
	r := Restore{Server: mysqlctl.Config{DataDir: filepath.Join(t.TempDir(), "mysql")}, Backup: filepath.Join(writeBackups(t, "1"), "1")}
	if err := os.MkdirAll(filepath.Join(r.dir(), "of an interrupted one"), 0o750); err != nil {
		t.Fatal(err)
	}
	release, err := r.begin(0)
	if err != nil {
		t.Fatal(err)
	}
	if left, _ := os.ReadDir(r.dir()); len(left) > 0 {
		t.Errorf("left is %v", left)
	}
	if _, err := r.begin(0); coded.ExitCode(err) != coded.ExitBusy {
		t.Errorf("%v", err)
	}
	release()
}

// Logs are replayed in numeric order and must come from one server.
func TestRestoreLogs(t *testing.T) {
	for name, c := range map[string]struct {
		files []string
		want  string // base names, or the error text
	}{
		"order":       {[]string{"db.1-bin.999999", "db.1-bin.1000000", "db.1-bin.index", "relay-bin.000001", "notes", ".ha_cut.db.1-bin.999999.15432"}, "db.1-bin.999999 db.1-bin.1000000"},
		"two servers": {[]string{"a.000001", "b.000001"}, "two base names"},
		"none":        {[]string{"relay-bin.000001", "binlog.index"}, "no binary logs"},
	} {
		t.Run(name, func(t *testing.T) {
			r := Restore{Logs: t.TempDir()}
			for _, f := range c.files {
				if err := os.WriteFile(filepath.Join(r.Logs, f), []byte("1234"), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			catalog, err := r.read(t.Context())
			if err != nil {
				if coded.ExitCode(err) != coded.ExitUsage || !strings.Contains(err.Error(), c.want) {
					t.Error(err)
				}
				return
			}
			var names []string
			for _, l := range catalog.Archives[0].Logs {
				names = append(names, l.Name)
			}
			if strings.Join(names, " ") != c.want {
				t.Errorf("%q", names)
			}
		})
	}
}

// Staged logs stay readable while the archive compresses and removes the originals.
func TestStagedLogsSurviveCompression(t *testing.T) {
	dir := t.TempDir()
	text, err := os.ReadFile("../mysqlctl/testdata/crashed.binlog")
	if err != nil {
		t.Fatal(err)
	}
	pack := func(name string) {
		t.Helper()
		if err := errors.Join(binlog.Compress(filepath.Join(dir, name)), os.Remove(filepath.Join(dir, name))); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"binlog.000001", "binlog.000002", "binlog.000003"} {
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	pack("binlog.000001")
	r := Restore{Server: mysqlctl.Config{DataDir: filepath.Join(t.TempDir(), "data")}, Logs: dir}
	_, err = archive.Dir(dir).ID()
	must(t, err)
	r.catalog, err = r.read(t.Context())
	must(t, err)
	var names []string
	for _, l := range r.catalog.Archives[0].Logs {
		name, err := r.fetchLog(t.Context(), plan.Step{Archive: dir, Log: &l})
		must(t, err)
		names = append(names, name)
	}
	if len(names) != 3 {
		t.Fatal(names)
	}
	pack("binlog.000002")
	pack("binlog.000003")
	for _, name := range names {
		if _, err := headOf(t, name); err != nil {
			t.Error(err)
		}
	}
}

func TestLocationOf(t *testing.T) {
	for path, want := range map[string]string{"/backup/1": "/backup", "/backup/1/": "/backup", "1": ".", "s3://bucket/mysql/1": "s3://bucket/mysql"} {
		if got := LocationOf(path); got != want {
			t.Errorf("%s is in %s", path, got)
		}
	}
}

func TestParseUntil(t *testing.T) {
	const uuid = "3e11fa47-71ca-11e1-9e33-c80aa9429562"
	for text, ok := range map[string]bool{"": true, "2026-01-31T12:00:00.5+01:00": true, uuid + ":7": true, uuid + ":tag:7": true,
		"2026-01-31T12:00:00": false, "2026-01-31 12:00:00": false, uuid + ":7-8": false, uuid: false, "yesterday": false} {
		_, err := ParseUntil(text)
		if (err == nil) != ok || err != nil && coded.ExitCode(err) != coded.ExitUsage {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// A date such as 27-12-2026 has the form of a MariaDB GTID, which a backup of MySQL cannot reach.
func TestDateIsNoGTIDOfMySQL(t *testing.T) {
	until, err := ParseUntil("27-12-2026")
	if err != nil {
		t.Fatal(err)
	}
	logs := t.TempDir()
	headerOnlyPiece(t, logs, 1, 0, 100, 1, 10, time.Now())
	for product, want := range map[string]int{"": coded.ExitUsage, "MariaDB": coded.ExitRefused} {
		all := backupAt(5, time.Now())
		all[0].Product = product
		r := Restore{From: storing(t, all, logs), Until: until}
		if _, _, err := r.plan(t.Context()); coded.ExitCode(err) != want {
			t.Errorf("a backup of the product %q: %v", product, err)
		}
	}
}

func TestMemberIsDoubtedUnlessItsClusterAnswered(t *testing.T) {
	alone, confirmed := &Restore{}, &Restore{From: Locations{Running: history.Line{history.First("c")}}}
	if a, c := alone.memberDoubt(&Restored{}), confirmed.memberDoubt(&Restored{}); a == "" || c != "" {
		t.Errorf("without the cluster: %q; with it: %q", a, c)
	}
}
