package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/mysqltest"
)

// standIn imitates xtrabackup and xbstream as documented, using CLONE and tar. It reports the
// position from before the copy.
const standIn = `#!/bin/sh
set -e
for a; do case $a in --target-dir=*) dir=${a#--target-dir=} ;; esac; done
case "$*" in
*--version*) echo "xtrabackup version VERSION-1 based on MySQL server VERSION Linux (x86_64) (revision id: 0)" >&2 ;;
*--backup*)
	options=${1#--defaults-file=}
	position=$(CLIENT --defaults-file="$options" -NBe "SELECT @@gtid_executed")
	CLIENT --defaults-file="$options" -e "CLONE LOCAL DATA DIRECTORY = '$dir/copy'"
	printf 'binlog.000001\t4\t%b\n' "$position" >"$dir/copy/xtrabackup_binlog_info"
	tar -C "$dir/copy" -cf - .
	echo "completed OK!" >&2
	;;
*--prepare*)
	echo "backup_type = full-prepared" >"$dir/xtrabackup_checkpoints"
	echo "completed OK!" >&2
	;;
*) exec tar -xf - -C "$3" ;;
esac
`

// standIns installs the imitations where newly started agents find them.
func standIns(t *testing.T) (install func()) {
	t.Helper()
	mysqld := os.Getenv("HA_MYSQLD")
	if testing.Short() || mysqld == "" {
		t.Skip("needs a mysqld: set HA_MYSQLD (make sets it), and no -short")
	}
	client := filepath.Join(filepath.Dir(mysqld), "mysql")
	if _, err := os.Stat(client); err != nil {
		t.Skip("NOT TESTED: a rebuild by a tool; there is no mysql beside mysqld")
	}
	said, err := exec.Command(mysqld, "--no-defaults", "--version").Output()
	version := regexp.MustCompile(`\d+\.\d+\.\d+`).FindString(string(said))
	if err != nil || version == "" {
		t.Fatalf("version of mysqld: %v: %s", err, said)
	}
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	text := strings.NewReplacer("VERSION", version, "CLIENT", client).Replace(standIn)
	return func() {
		for _, name := range []string{"xbstream", "xtrabackup"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// An external tool rebuilds a replica under load, even if its mysqld cannot start. The rebuild is
// refused if the tool is missing or does not support this server.
//
//ha:run mysql=long mariadb=long alone
//ha:run mysql=release suite=copies-all alone HA_COPIES=all
func TestCopyByATool(t *testing.T) {
	tool, other := "mariadb-backup", "xtrabackup"
	var install func() // nil if the tool comes with the server
	if !mysqltest.OnMariaDB(t) {
		tool, other, install = other, tool, standIns(t)
	}
	c := newCopies(t, "127.0.114.0")
	st := c.healthy()
	node := c.replicas(st)[0]
	ask := func(engine string, more ...string) []string {
		return append([]string{"rebuild", "--node", node, "--from", "best", "--engine", engine}, more...)
	}
	if install != nil {
		c.eventually(20*time.Second, "a reason", func() (bool, string) {
			_, said := c.try(ask(tool, "--dry-run")...)
			return strings.Contains(said, "is not installed"), said
		})
		said := c.must(coded.ExitRefused, ask(tool, "--dry-run")...)
		if !strings.Contains(said, "HA-NO-ENGINE") || !strings.Contains(said, node+" cannot copy with xtrabackup: xbstream is not installed") {
			t.Errorf("said %s", said)
		}
		install()
	}
	if said := c.must(coded.ExitRefused, ask(other)...); !strings.Contains(said, "cannot copy with "+other) {
		t.Errorf("said %s", said)
	}
	found := func() {
		t.Helper()
		c.eventually(60*time.Second, "the tool is found", func() (bool, string) {
			code, said := c.try(ask(tool, "--dry-run")...)
			return code == 0 && strings.Contains(said, "by "+tool), said
		})
	}
	found()
	for _, state := range []string{"healthy", "garbage"} {
		if state == "garbage" {
			c.garble(node)
			found()
		}
		uuid := ""
		if state == "healthy" {
			uuid = c.value(node, "SELECT @@server_uuid")
		}
		at := time.Now()
		said := c.must(0, ask(tool, "--wait", "90s")...)
		t.Logf("%s: %s after %s", state, strings.TrimSpace(said), time.Since(at).Round(10*time.Millisecond))
		c.awaitClean(node)
		if c.value(node, "SELECT @@server_uuid") == uuid {
			t.Error("the copy has the server_uuid of the old data")
		}
		if left, _ := filepath.Glob(filepath.Join(c.NodeDir(node), "data", "*backup_checkpoints")); len(left) == 0 {
			t.Error("the data were not copied by the tool")
		}
	}
	faults := toolFaults[:1]
	if os.Getenv("HA_COPIES") == "all" {
		faults = slices.Concat(toolFaults, copyFaults)
	}
	for _, f := range faults {
		if t.Failed() {
			return
		}
		c.fault(f, 30, tool)
		c.noTools()
	}
	c.check()
}

// toolFaults are specific to rebuilds by a tool. Without HA_COPIES=all, only the first runs.
var toolFaults = []copyFault{
	{"donor's tool killed", func(c copies, _, from string) { c.killAt(toolDir(c, from)) }, true, 0},
	{"recipient's agent killed while the copy is opened", func(c copies, to, _ string) {
		c.eventually(60*time.Second, "the copy is opened", func() (bool, string) {
			dir := "--datadir=" + unfinished(c, to)
			if !c.Flavor.Has(flavor.GTIDsInData) { // there is no temporary server
				dir = "--target-dir=" + unfinished(c, to)
			}
			return len(processes(dir)) > 0, c.rebuild(to).Phase
		})
		c.kill(to, sandbox.KillAgent)
		c.start(to)
	}, true, 0},
	{"unpacking tool killed", func(c copies, to, _ string) { c.killAt(unfinished(c, to)) }, true, 0},
}

func toolDir(c copies, node string) string { return filepath.Join(c.NodeDir(node), "data.tool") }
func unfinished(c copies, node string) string {
	return filepath.Join(c.NodeDir(node), "data.clone", "data")
}

// killAt kills the processes with dir in their command line.
func (c copies) killAt(dir string) {
	c.Helper()
	found := processes(dir)
	if len(found) == 0 {
		c.Fatalf("nothing runs in %s", dir)
	}
	for pid, line := range found {
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			c.Errorf("kill %s: %v", line, err)
		}
	}
}

// noTools waits until no tool runs or has left anything on any donor.
func (c copies) noTools() {
	c.Helper()
	for _, n := range c.status().Nodes {
		dir := toolDir(c, n.Name)
		c.eventually(20*time.Second, "no tool in "+dir, func() (bool, string) {
			_, err := os.Lstat(dir)
			left := processes(dir)
			return errors.Is(err, fs.ErrNotExist) && len(left) == 0, fmt.Sprint(left, err)
		})
	}
}
