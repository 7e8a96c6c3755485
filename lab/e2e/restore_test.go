package e2e

import (
	"context"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

// lost kills all nodes and deletes all their data.
func (e *e2e) lost() {
	e.Helper()
	e.killAll()
	for _, n := range e.Nodes {
		e.forget(n.Name)
	}
}

// forget deletes a stopped node's data and its agent's state, as if its disk were lost.
func (e *e2e) forget(node string) {
	e.Helper()
	left := []string{filepath.Join(e.NodeDir(node), "data"), filepath.Join(e.NodeDir(node), "agent")}
	marks, _ := filepath.Glob(filepath.Join(e.NodeDir(node), "mark-*"))
	for _, name := range append(left, marks...) {
		if err := os.RemoveAll(name); err != nil {
			e.Fatal(err)
		}
	}
}

// restore runs ha restore for a node.
func (e *e2e) restore(node, path string, more ...string) (int, string) {
	e.Helper()
	return e.local(append([]string{"restore", path, "--config", filepath.Join(e.NodeDir(node), "ha.toml")}, more...)...)
}

// number runs a query that returns one integer.
func (e *e2e) number(node, query string) (n int64) {
	e.Helper()
	dsn, err := e.DSN(node)
	if err != nil {
		e.Fatal(err)
	}
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		e.Fatal(err)
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(e.Context(), 10*time.Second)
	defer cancel()
	if err := db.QueryRowContext(ctx, query).Scan(&n); err != nil {
		e.Fatalf("%s on %s: %v", query, node, err)
	}
	return n
}

// nothingLeft checks that a failed restore left no files.
func (e *e2e) nothingLeft(node string) {
	e.Helper()
	left, _ := filepath.Glob(filepath.Join(e.NodeDir(node), "*.restore*"))
	if _, err := os.Stat(filepath.Join(e.NodeDir(node), "data")); err == nil || len(left) > 0 {
		e.Errorf("left of the restore of %s: data %v, %v", node, err == nil, left)
	}
}

// A backup that was taken under load, and the primary's binary logs, become a cluster
// again, as it was before a DROP TABLE: every acknowledged row is there, on every node.
//
//ha:run mysql=ci suite=copies-all
//ha:run mariadb=ci mysql-9=long mariadb-11.8=long
func TestRestore(t *testing.T) {
	e := newE2E(t, "127.0.102.0")
	st := e.healthy()
	e.exec(st.Primary, "CREATE EVENT app.runs ON SCHEDULE EVERY 1 DAY DO DO 1", "CREATE EVENT app.rests ON SCHEDULE EVERY 1 DAY DISABLE DO DO 1")
	root := e.root(st.Primary)
	e.eventually(60*time.Second, "the notes of the events", func() (bool, string) {
		var n int
		err := root.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM ha.event_state").Scan(&n)
		return n == 2, fmt.Sprint(n, err)
	})
	before := len(e.load.Acks())
	dir := filepath.Join(t.TempDir(), "backups")
	path, _ := e.taken(dir)
	acks := e.load.Stop()
	// After the backup, a table is filled and then dropped by mistake.
	e.exec(st.Primary, "CREATE TABLE app.precious (id INT PRIMARY KEY)", "INSERT INTO app.precious VALUES (1), (2), (3)")
	moment := mysqltest.Moment(t)
	e.exec(st.Primary, "DROP TABLE app.precious")
	all := e.number(st.Primary, "SELECT COUNT(*) FROM app.load_rows")
	logs := t.TempDir()
	if out, err := exec.Command("sh", "-c", "cp "+filepath.Join(e.NodeDir(st.Primary), "data", "binlog.0*")+" "+logs).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	e.lost()

	ibd := filepath.Join(path, "data", systemFile(t))
	flip(t, ibd)
	if code, out := e.restore("n1", path); code != coded.ExitRefused || !strings.Contains(out, systemFile(t)+" differs") || !strings.Contains(out, "HA-BAD-BACKUP") {
		t.Errorf("a flipped bit: exit %d\n%s", code, out)
	}
	e.nothingLeft("n1")
	flip(t, ibd)

	data := filepath.Join(e.NodeDir("n1"), "data")
	if err := os.Mkdir(data, 0o750); err != nil {
		t.Fatal(err)
	}
	mine := filepath.Join(data, "mine")
	if err := os.WriteFile(mine, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if code, out := e.restore("n1", path); code != coded.ExitRefused || !strings.Contains(out, "HA-NOT-EMPTY") {
		t.Errorf("data are there: exit %d\n%s", code, out)
	}
	if err := os.Remove(mine); err != nil {
		t.Fatal(err)
	}
	if code, out := e.restore("n1", path, "--binlogs", logs, "--until", "11111111-1111-1111-1111-111111111111:1"); code != coded.ExitRefused || !strings.Contains(out, "HA-NOT-REACHED") {
		t.Errorf("until what never was: exit %d\n%s", code, out)
	}
	if code, out := e.restore("n1", path, "--binlogs", logs, "--until", moment.Add(-time.Hour).Format(time.RFC3339)); code != coded.ExitRefused || !strings.Contains(out, "HA-TOO-LATE") {
		t.Errorf("until before the backup: exit %d\n%s", code, out)
	}
	if code, out := e.restore("n1", path, "--binlogs", logs, "--until", moment.Add(time.Hour).Format(time.RFC3339)); code != coded.ExitRefused || !strings.Contains(out, "HA-NOT-REACHED") {
		t.Errorf("until after the logs: exit %d\n%s", code, out)
	}
	if code, out := e.restore("n1", path, "--binlogs", logs, "--until", moment.Format(time.RFC3339Nano)); code != 0 || !strings.Contains(out, "reached ") {
		t.Fatalf("restore: exit %d\n%s", code, out)
	}
	if code, out := e.restore("n1", path); code != coded.ExitRefused {
		t.Errorf("a second time: exit %d\n%s", code, out)
	}
	for _, n := range e.Nodes {
		e.start(n.Name)
	}
	now := e.healthy()
	if now.Cluster == st.Cluster || now.Primary != "n1" {
		t.Errorf("cluster %s became %s with primary %s", st.Cluster, now.Cluster, now.Primary)
	}
	if _, err := os.Stat(filepath.Join(data, "ha.restored")); err == nil {
		t.Error("a cluster could be founded on the data once more")
	}
	for _, n := range e.Nodes {
		e.eventually(30*time.Second, "the rows on "+n.Name, func() (bool, string) {
			got := e.number(n.Name, "SELECT COUNT(*) FROM app.load_rows")
			return got == all, strconv.FormatInt(got, 10)
		})
		if got := e.number(n.Name, "SELECT COUNT(*) FROM app.load_rows"); got != all || got < int64(len(acks)) {
			t.Errorf("%s has %d rows; there were %d, %d of them acknowledged", n.Name, got, all, len(acks))
		}
		if got := e.number(n.Name, "SELECT COUNT(*) FROM app.precious"); got != 3 {
			t.Errorf("%s has %d rows of the dropped table, not 3", n.Name, got)
		}
	}
	e.eventually(30*time.Second, "each event in its former state", func() (bool, string) {
		got := e.number("n1", "SELECT COUNT(*) FROM information_schema.EVENTS WHERE CONCAT(EVENT_NAME, ' ', STATUS) IN ('runs ENABLED', 'rests DISABLED')")
		return got == 2, strconv.FormatInt(got, 10)
	})
	t.Logf("%d rows were acknowledged before the backup, %d at the end, %d are back on each node", before, len(acks), all)
}

// exec runs statements on a server.
func (e *e2e) exec(node string, statements ...string) {
	e.Helper()
	dsn, err := e.DSN(node)
	if err != nil {
		e.Fatal(err)
	}
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		e.Fatal(err)
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(e.Context(), 10*time.Second)
	defer cancel()
	for _, s := range statements {
		if _, err := db.ExecContext(ctx, s); err != nil {
			e.Fatalf("%s on %s: %v", s, node, err)
		}
	}
}

// flip changes one bit of a file; a second time it changes it back.
func flip(t *testing.T, name string) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	one := make([]byte, 1)
	if _, err := f.ReadAt(one, 1<<20); err != nil {
		t.Fatal(err)
	}
	one[0] ^= 1
	if _, err := f.WriteAt(one, 1<<20); err != nil {
		t.Fatal(err)
	}
}

// A node that lost its data rejoins its cluster from a backup, without a clone.
//
//ha:run mysql=release suite=copies-all HA_COPIES=all
func TestRestoreMember(t *testing.T) {
	if os.Getenv("HA_COPIES") != "all" {
		t.Skip("HA_COPIES=all (make copies-all) asks for it")
	}
	e := newE2E(t, "127.0.103.0")
	node := "n3" // n1 has no join list, so it would bootstrap a cluster
	if e.healthy().Primary == node {
		node = "n2"
	}
	path, _ := e.taken(filepath.Join(t.TempDir(), "backups"), "--from", node)
	e.kill(node, sandbox.KillHost)
	if code, out := e.restore(node, path); code != coded.ExitRefused || !strings.Contains(out, "HA-NOT-EMPTY") {
		t.Errorf("the agent's memory is there: exit %d\n%s", code, out)
	}
	e.forget(node)
	if code, out := e.restore(node, path); code != 0 {
		t.Fatalf("restore: exit %d\n%s", code, out)
	}
	e.start(node)
	e.healthy()
	if code, out := e.try("events", "-n", "100"); code != 0 || strings.Contains(out, "rebuil") {
		t.Errorf("exit %d; it was not to be copied:\n%s", code, out)
	}
	e.check()
}
