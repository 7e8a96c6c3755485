package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

// archives configures a node's agent to archive binary logs in dir.
func (e *e2e) archives(node, dir string) {
	e.Helper()
	f, err := os.OpenFile(filepath.Join(e.NodeDir(node), "ha.toml"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		e.Fatal(err)
	}
	_, err = fmt.Fprintf(f, "\n[archive]\ndir = %q\n", dir)
	if err := f.Close(); err != nil {
		e.Fatal(err)
	}
	if err != nil {
		e.Fatal(err)
	}
	e.kill(node, sandbox.KillAgent)
	e.start(node)
}

// archived waits until the status shows that a node's archive has reached then.
func (e *e2e) archived(node string, then time.Time) {
	e.Helper()
	e.eventually(30*time.Second, "the archive of "+node, func() (bool, string) {
		for _, n := range e.status().Nodes {
			if n.Name == node && n.Archived != nil {
				return !n.Archived.Before(then), n.Archived.String()
			}
		}
		return false, "nothing"
	})
}

// A replica's archive holds all commits from before and after a failover. With a backup, it
// restores a completely lost cluster to just before a DROP TABLE.
func TestArchive(t *testing.T) {
	e := newE2E(t, "127.0.104.0")
	st := e.healthy()
	archiver := "n3"
	if st.Primary == archiver {
		archiver = "n2"
	}
	archive := t.TempDir()
	e.archives(archiver, archive)
	path, _ := e.taken(filepath.Join(t.TempDir(), "backups"))
	before := int64(len(e.load.Acks()))
	e.grow(100)
	// A rebuild discards the binary logs, so they are archived first.
	if code, out := e.try("rebuild", "--node", archiver, "--from", "best"); code != coded.ExitOK {
		t.Fatalf("rebuild: exit %d\n%s", code, out)
	}
	if _, out := e.try("status"); strings.Contains(out, "HA-ARCHIVE-GAP") {
		t.Errorf("after a rebuild:\n%s", out)
	}
	// A temporary copy waits for the archive to reach --until.
	soon := time.Now().Add(2 * time.Second).Format(time.RFC3339Nano)
	if code, out := e.restore(archiver, path, "--rescue", "--dry-run", "--binlogs", archive, "--until", soon); code != coded.ExitOK {
		t.Errorf("restore --rescue: exit %d\n%s", code, out)
	}
	e.eventually(40*time.Second, "the old data of "+archiver+" go", func() (bool, string) {
		left, _ := filepath.Glob(filepath.Join(e.NodeDir(archiver), "data.*"))
		return len(left) == 0, fmt.Sprint(left)
	})
	at := time.Now()
	e.kill(st.Primary, sandbox.KillMysqld)
	e.takenOver(st.Primary, at, 20*time.Second)
	e.kill(archiver, sandbox.KillAgent)
	e.grow(200)
	e.start(archiver)
	now := e.healthy()
	acks := int64(len(e.load.Stop()))
	e.exec(now.Primary, "CREATE TABLE app.precious (id INT PRIMARY KEY)", "INSERT INTO app.precious VALUES (1), (2), (3)")
	moment := mysqltest.Moment(t)
	e.exec(now.Primary, "DROP TABLE app.precious")
	mysqltest.Moment(t)
	e.exec(now.Primary, "CREATE TABLE app.later (id INT PRIMARY KEY)") // its logged time is after the moment, even in whole seconds
	all := e.number(now.Primary, "SELECT COUNT(*) FROM app.load_rows")
	e.archived(archiver, moment)
	if out := e.ha("status"); !strings.Contains(out, "archived up to") {
		t.Errorf("status says nothing of the archive:\n%s", out)
	}
	e.lost()

	if code, out := e.restore("n1", path, "--binlogs", archive, "--until", moment.Format(time.RFC3339Nano)); code != coded.ExitOK {
		t.Fatalf("restore: exit %d\n%s", code, out)
	}
	for _, n := range e.Nodes {
		e.start(n.Name)
	}
	e.healthy()
	for _, n := range e.Nodes {
		e.eventually(30*time.Second, "the rows on "+n.Name, func() (bool, string) {
			got := e.number(n.Name, "SELECT COUNT(*) FROM app.load_rows")
			return got == all && got >= acks, strconv.FormatInt(got, 10)
		})
		if got := e.number(n.Name, "SELECT COUNT(*) FROM app.precious"); got != 3 {
			t.Errorf("%s has %d rows of the dropped table, not 3", n.Name, got)
		}
	}
	// The archive still has the DROP, which this cluster has not, so the new history is archived beside it.
	since := time.Now().Truncate(time.Second)
	e.exec(e.healthy().Primary, "CREATE TABLE app.restored (id INT PRIMARY KEY)")
	e.archived(archiver, since)
	if logs, _ := filepath.Glob(filepath.Join(archive, "histories", "*", "binlog.0*")); len(logs) == 0 {
		t.Errorf("the new history has no archive of its own:\n%s", e.ha("status"))
	}
	t.Logf("%d rows were acknowledged before the backup, %d at the end; %d are back on each node", before, acks, all)
}

// A replica that has stopped replicating is rebuilt from a donor that is further ahead. Its archive gets the
// transactions in between from another member.
func TestArchiveSpansRebuildOfStoppedReplica(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL's archive reads only its own server")
	}
	e := newE2E(t, "127.3.104.0")
	archiver, archive := replicasOf(e.healthy())[0], t.TempDir()
	e.archives(archiver, archive)
	primary := e.healthy().Primary
	path, _ := e.taken(filepath.Join(t.TempDir(), "backups"))
	e.writeOnReplica(archiver, "CREATE DATABASE errant") // the replica becomes errant, and is rebuilt automatically
	if end := (copies{e}).ended(archiver); !end.OK {
		t.Fatalf("rebuild: %+v", end)
	}
	e.grow(100)
	e.load.Stop()
	moment := mysqltest.Moment(t)
	mysqltest.Moment(t)
	e.exec(primary, "CREATE TABLE app.later (id INT PRIMARY KEY)")
	all := e.number(primary, "SELECT COUNT(*) FROM app.load_rows")
	e.archived(archiver, moment)
	if _, out := e.try("status"); strings.Contains(out, "HA-ARCHIVE") {
		t.Errorf("after the rebuild:\n%s", out)
	}
	e.lost()
	errant, _ := filepath.Glob(filepath.Join(e.NodeDir(archiver), "data.*")) // the rebuild has kept the old data
	for _, dir := range errant {
		e.must(os.RemoveAll(dir))
	}
	if code, out := e.restore("n1", path, "--binlogs", archive); code != coded.ExitOK {
		t.Fatalf("restore: exit %d\n%s", code, out)
	}
	for _, n := range e.Nodes {
		e.start(n.Name)
	}
	if got := e.number(e.healthy().Primary, "SELECT COUNT(*) FROM app.load_rows"); got != all {
		t.Errorf("%d of %d rows are restored", got, all)
	}
}

// The primary's archive omits a commit that no acker has received, although the binary log has it, because a failover
// would lose that commit.
func TestArchiveOmitsWaitingCommit(t *testing.T) {
	const (
		marker      = "no replica has acknowledged this row"
		checkpoints = 12 * time.Second // long enough for two checkpoints
	)
	needsTwoReplicas(t)
	e := newE2E(t, "127.2.104.0")
	e.byMysqld()
	e.must(e.Set(t.Context(), "availability=strict", "hung_after=2m"))
	dir := t.TempDir()
	archiver := e.healthy().Primary
	e.archives(archiver, dir)
	st := e.healthy()
	if st.Primary != archiver {
		t.Fatalf("the restart of an agent made %s the primary", st.Primary)
	}
	e.load.Stop()
	e.exec(archiver, "CREATE TABLE app.notes (v VARCHAR(100) PRIMARY KEY)")
	holds := func(dir, text string) bool {
		logs, _ := filepath.Glob(filepath.Join(dir, "binlog.[0-9]*"))
		return slices.ContainsFunc(logs, func(name string) bool {
			data, _ := os.ReadFile(name)
			return bytes.Contains(data, []byte(text))
		})
	}
	e.eventually(30*time.Second, "the table in the archive", func() (bool, string) { return holds(dir, "app.notes"), "" })

	var thaw []func()
	for _, r := range replicasOf(st) {
		thaw = append(thaw, e.frozen(r, sandbox.KillMysqld))
	}
	db, answer := e.root(archiver), make(chan error, 1)
	go func() {
		_, err := db.ExecContext(t.Context(), "INSERT INTO app.notes VALUES ('"+marker+"')")
		answer <- err
	}()
	e.eventually(10*time.Second, "the row in the binary log", func() (bool, string) {
		return holds(filepath.Join(e.NodeDir(archiver), "data"), marker), ""
	})
	select {
	case err := <-answer:
		t.Fatalf("the commit did not wait: %v", err)
	case <-time.After(checkpoints):
	}
	if holds(dir, marker) {
		t.Error("the archive has the waiting commit")
	}
	for _, f := range thaw {
		f()
	}
	e.eventually(time.Minute, "the acknowledged row in the archive", func() (bool, string) { return holds(dir, marker), "" })
}
