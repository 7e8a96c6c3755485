package xtra

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// A data directory that is a symbolic link works like its target.
func TestSwapThroughSymlink(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	p := Place{DataDir: filepath.Join(dir, "var", "mysql")}
	must(t, os.MkdirAll(filepath.Dir(p.DataDir), 0o750))
	must(t, os.Symlink("../disk/link", p.DataDir))
	put(t, filepath.Join(dir, "disk", "data"), server("v1"))
	must(t, os.Symlink("data", filepath.Join(dir, "disk", "link")))
	must(t, run(t, p, "v2"))
	if got, old := whole(t, p.DataDir), whole(t, filepath.Join(dir, "disk", "data.old")); got != "v2" || old != "v1" {
		t.Errorf("data %q, old %q", got, old)
	}
	// An interruption between the two renames leaves the link dangling.
	must(t, os.Rename(filepath.Join(dir, "disk", "data"), filepath.Join(dir, "disk", "data.new")))
	if swapped, err := p.Recover(); !swapped || err != nil {
		t.Errorf("%v, %v", swapped, err)
	}
	must(t, p.Undo())
	if got := whole(t, p.DataDir); got != "v1" {
		t.Errorf("data %q", got)
	}
}

func TestCheckRefuses(t *testing.T) {
	dir := t.TempDir()
	put(t, dir, map[string]string{"file": ""})
	must(t, os.Symlink("circle", filepath.Join(dir, "circle")))
	for _, name := range []string{"file", "circle"} {
		if err := (Place{DataDir: filepath.Join(dir, name)}).Prepare(); !errors.Is(err, ErrNotReplaceable) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Uses real mount points, including a bind mount from the same disk and a nested mount.
func TestMountPoint(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "mysql")
	put(t, filepath.Join(dir, "elsewhere"), server("v1"))
	must(t, os.Mkdir(data, 0o750))
	p := Place{DataDir: data}
	if p.IsMountPoint() {
		t.Error("an ordinary directory is taken for a mount point")
	}
	if err := unix.Mount(filepath.Join(dir, "elsewhere"), data, "", unix.MS_BIND, ""); err != nil {
		t.Skipf("MOUNTS ARE REFUSED HERE (%v): not tried on a real one", err)
	}
	t.Cleanup(func() { must(t, unix.Unmount(data, unix.MNT_DETACH)) })
	if !p.IsMountPoint() || p.Old() != filepath.Join(data, Hidden, "old") {
		t.Errorf("%v, %s", p.IsMountPoint(), p.Old())
	}
	must(t, run(t, p, "v2"))
	if got, old := whole(t, data), whole(t, p.Old()); got != "v2" || old != "v1" {
		t.Errorf("data %q, old %q", got, old)
	}
	schema := filepath.Join(data, "app")
	must(t, unix.Mount(filepath.Join(p.Old(), "app"), schema, "", unix.MS_BIND, ""))
	defer func() { must(t, unix.Unmount(schema, unix.MNT_DETACH)) }()
	if err := p.Check(); !errors.Is(err, ErrNotReplaceable) {
		t.Errorf("a disk among the data: %v", err)
	}
}

// Files that would affect a new server move with the data; an operator's files do not.
func TestOperatorFiles(t *testing.T) {
	dir := t.TempDir()
	put(t, dir, map[string]string{"shop/t.ibd": "", "archive/t.ARZ": "", "notes/2026.txt": "", "innodb/undo_001": ""})
	must(t, os.Mkdir(filepath.Join(dir, "empty"), 0o750))
	for name, want := range map[string]bool{
		"ibdata1": false, "undo_002": false, "#innodb_redo": false, "binlog.000001": false, "binlog.1000000": false, "binlog.index": false,
		"binlog.index_crash_safe": false, "binlog.~rec~": false, "db1-bin.000017": false, "relay-bin-a.000001": false, "auto.cnf": false,
		"mysqld-auto.cnf": false, "mysql_upgrade_history": false, "server-key.pem": false, "db1.err": false, "mysql.sock.lock": false,
		"ha.cluster": false, ".ha_gtid_base": false, "mysql": false, "sys": false, "shop": false, "archive": false, "innodb": false, "empty": false,
		"notes": true, "dump.sql": true, "export.csv": true, "backup.20260101": true, ".ssh": true, ".my.cnf": true, ".ha": true, "lost+found": true,
	} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err != nil {
			put(t, dir, map[string]string{name: ""})
		}
		if got := isOperatorFile(dir, name); got != want {
			t.Errorf("%s: of people %v", name, got)
		}
	}
}

// A mount in a directory that would be replaced is refused up front, by name. Other mounts are allowed.
func TestMountsBelow(t *testing.T) {
	for name, tc := range map[string]struct {
		inside  bool
		refused bool
		file    string
	}{
		"app": {true, true, "t.ibd"}, "empty": {true, true, "lost+found"}, "app/deep": {true, true, "x"}, ".ha": {true, true, "x"},
		"scripts": {true, false, "x"}, "backups": {true, false, "error.log"}, ".snapshots/1": {true, false, "x"},
		"app ": {false, true, "t.ibd"}, "scripts/x": {false, true, "x"}, ".cache": {false, true, "x"},
	} {
		dir := t.TempDir()
		p := Place{DataDir: filepath.Join(dir, "data"), mounted: tc.inside}
		put(t, p.DataDir, server("v1"))
		put(t, p.DataDir, theirs)
		on := filepath.Join(p.DataDir, name)
		put(t, filepath.Join(dir, "disk"), map[string]string{tc.file: ""})
		must(t, os.MkdirAll(on, 0o750))
		if err := unix.Mount(filepath.Join(dir, "disk"), on, "", unix.MS_BIND, ""); err != nil {
			t.Skipf("MOUNTS ARE REFUSED HERE (%v): not tried on a real one", err)
		}
		err := p.Prepare()
		must(t, unix.Unmount(on, unix.MNT_DETACH))
		if !tc.refused && err != nil || tc.refused && (!errors.Is(err, ErrNotReplaceable) || !strings.Contains(err.Error(), on) || !strings.Contains(err.Error(), "unmount")) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := os.Lstat(p.clone()); tc.refused && err == nil {
			t.Errorf("%s: it has begun", name)
		}
	}
}
