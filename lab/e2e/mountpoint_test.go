package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

// mount makes a stopped node's data directory a mount point, as /var/lib/mysql often is, with the
// files that a new file system and operators leave there.
func (c copies) mount(node string) (data string) {
	c.Helper()
	data = filepath.Join(c.NodeDir(node), "data")
	disk := filepath.Join(c.NodeDir(node), "disk")
	must := func(err error) {
		c.Helper()
		if err != nil {
			c.Fatal(err)
		}
	}
	must(os.Rename(data, disk))
	must(os.Mkdir(data, 0o750))
	must(unix.Mount(disk, data, "", unix.MS_BIND, ""))
	c.Cleanup(func() {
		if err := unix.Unmount(data, unix.MNT_DETACH); err != nil {
			c.Error(err)
		}
	})
	must(os.Mkdir(filepath.Join(data, "lost+found"), 0o700))
	must(os.WriteFile(filepath.Join(data, "dump.sql"), []byte("not ours"), 0o600))
	return data
}

// tidy waits until rebuilds have left only keeps behind, and checks that the operator's files remain.
func (c copies) tidy(data string, keeps ...string) {
	c.Helper()
	c.eventually(60*time.Second, "nothing left in "+data, func() (bool, string) {
		var left []string
		entries, _ := os.ReadDir(filepath.Join(data, ".ha"))
		for _, e := range entries {
			left = append(left, e.Name())
		}
		return slices.Equal(left, keeps), strings.Join(left, " ")
	})
	if beside, _ := filepath.Glob(data + ".*"); len(beside) > 0 {
		c.Errorf("beside the mount point, on another disk: %v", beside)
	}
	if text, err := os.ReadFile(filepath.Join(data, "dump.sql")); err != nil || string(text) != "not ours" {
		c.Errorf("the operator's file is %q: %v", text, err)
	}
}

// copied rebuilds a node and waits until it has new data and the cluster is healthy.
func (c copies) copied(node string, flags ...string) {
	c.Helper()
	uuid := c.value(node, "SELECT @@server_uuid")
	c.must(0, append([]string{"rebuild", "--node", node, "--from", "best", "--detach"}, flags...)...)
	c.eventually(150*time.Second, "other data at "+node, func() (bool, string) {
		got := "unreachable"
		_ = c.rootRow(c.Context(), node, "SELECT @@server_uuid").Scan(&got)
		return got != "unreachable" && got != uuid, got
	})
	c.awaitClean(node)
}

// forgetAgent deletes the state of a stopped node's agent.
func (c copies) forgetAgent(node string) {
	c.Helper()
	marks, _ := filepath.Glob(filepath.Join(c.NodeDir(node), "mark-*"))
	for _, name := range append(marks, filepath.Join(c.NodeDir(node), "agent")) {
		if err := os.RemoveAll(name); err != nil {
			c.Fatal(err)
		}
	}
}

// On a node whose data directory is a mount point a rebuild, the return of an old primary
// that has to be copied, a backup and a restore work as on others.
//
//ha:run mysql=long mariadb=long alone
func TestMountPoint(t *testing.T) {
	probe := t.TempDir()
	if err := unix.Mount(probe, probe, "", unix.MS_BIND, ""); err != nil {
		t.Skipf("MOUNTS ARE REFUSED HERE (%v; they need root): no data directory can be a mount point", err)
	}
	if err := unix.Unmount(probe, 0); err != nil {
		t.Fatal(err)
	}
	c := newCopies(t, "127.0.115.0")
	node := "n3" // n1 has no join list, so a restore there would bootstrap a cluster
	if c.healthy().Primary == node {
		node = "n2"
	}
	c.kill(node, sandbox.KillHost)
	data := c.mount(node)
	c.start(node)
	c.healthy()

	at := time.Now()
	c.copied(node)
	t.Logf("rebuilt after %s", time.Since(at).Round(10*time.Millisecond))
	c.tidy(data)
	const directories = "SELECT GROUP_CONCAT(schema_name) FROM information_schema.schemata WHERE schema_name LIKE '%.%' OR schema_name LIKE '%lost%'"
	want := mysqltest.ByFlavor(t, "", "#mysql50#lost+found") // MariaDB also lists it without ha
	if got := c.value(node, directories); got != want {
		t.Errorf("mysqld takes the directories %q for schemas, want %q", got, want)
	}

	// An in-place rebuild would delete the operator's file.
	if said := c.must(coded.ExitFailed, "rebuild", "--node", node, "--from", "best", "--in-place", "--wait", "50s"); !strings.Contains(said, "dump.sql") {
		t.Errorf("said %s", said)
	}
	c.awaitClean(node)
	dump := filepath.Join(data, "dump.sql")
	if err := os.Rename(dump, filepath.Join(data, ".dump")); err != nil {
		t.Fatal(err)
	}
	c.keepsPersisted(node, func() { c.copied(node, "--in-place") })
	if err := os.Rename(filepath.Join(data, ".dump"), dump); err != nil {
		t.Fatal(err)
	}
	c.tidy(data)

	// The node becomes the primary and dies. The logs that it needs are purged before it returns.
	c.catchUp(node)
	c.must(0, "switchover", "--to", node)
	c.healthy()
	at = time.Now()
	c.kill(node, sandbox.KillHost)
	c.takenOver(node, at, 20*time.Second)
	c.grow(100)
	for _, n := range c.Nodes {
		if n.Name != node {
			c.purge(n.Name)
		}
	}
	c.start(node)
	c.eventually(90*time.Second, "the old primary is copied", func() (bool, string) {
		text := c.ha("events", "-n", "5")
		return strings.Contains(text, node+" was rebuilt"), text
	})
	c.awaitClean(node)
	c.tidy(data)

	path, _ := c.taken(filepath.Join(t.TempDir(), "backups"), "--from", node)
	c.tidy(data)
	c.kill(node, sandbox.KillHost)
	c.forgetAgent(node)
	if code, out := c.restore(node, path); code != coded.ExitRefused || !strings.Contains(out, "HA-NOT-EMPTY") {
		t.Errorf("over data: exit %d\n%s", code, out)
	}
	entries, err := os.ReadDir(data)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.Name() != "lost+found" {
			if err := os.RemoveAll(filepath.Join(data, e.Name())); err != nil {
				t.Fatal(err)
			}
		}
	}
	if code, out := c.restore(node, path); code != 0 {
		t.Fatalf("restore: exit %d\n%s", code, out)
	}
	if _, err := os.Stat(filepath.Join(data, "lost+found")); err != nil {
		t.Error(err)
	}
	c.start(node)
	c.awaitClean(node)
	c.check()
}
