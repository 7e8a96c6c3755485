package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/datadir"
)

// With rows that are in no binary log, an acker that lost its disk is cloned instead of replaying
// the logs. Old data is removed only once the clone matches the primary row by row, and a clone
// that differs does not acknowledge.
func TestRowsThatAreInNoLog(t *testing.T) {
	e := newE2E(t, "127.0.119.0")
	c := copies{e}
	st := e.healthy()
	node, other := c.replicas(st)[0], c.replicas(st)[1]
	old := filepath.Join(e.NodeDir(node), "data.old")
	unlogged := func(node string, statements ...string) {
		t.Helper()
		one, err := e.root(node).Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer one.Close()
		for _, s := range append([]string{"SET sql_log_bin = 0"}, statements...) {
			if _, err := one.ExecContext(t.Context(), s); err != nil {
				t.Fatalf("%s: %v", s, err)
			}
		}
	}
	if _, err := e.root(st.Primary).ExecContext(t.Context(), "DROP TABLE ha.whole"); err != nil { // as if bootstrapped by an earlier release
		t.Fatal(err)
	}
	e.exec(st.Primary, "CREATE TABLE early (id INT PRIMARY KEY)")
	unlogged(st.Primary, "INSERT INTO app.early VALUES (1)")
	for _, n := range []string{node, other} {
		e.eventually(20*time.Second, "the table at "+n, func() (bool, string) {
			got := c.value(n, "SELECT COUNT(*) FROM information_schema.tables WHERE table_name = 'early'")
			return got == "1", got
		})
		e.writeOnReplica(n, "SET sql_log_bin = 0", "INSERT INTO app.early VALUES (1)")
	}

	e.kill(other, sandbox.KillHost)
	if err := os.RemoveAll(filepath.Join(e.NodeDir(other), "data")); err != nil {
		t.Fatal(err)
	}
	e.start(other)
	e.healthy()
	if got := c.value(other, "SELECT COUNT(*) FROM app.early"); got != "1" {
		t.Errorf("%s acknowledges, and has %s of the rows that are in no log", other, got)
	}

	c.must(0, "rebuild", "--node", node, "--from", "best", "--wait", "50s")
	e.eventually(90*time.Second, "the old data are removed", func() (bool, string) {
		_, err := os.Stat(old)
		return os.IsNotExist(err), "they are there"
	})

	unlogged(st.Primary, "INSERT INTO app.early VALUES (2)") // the donor lacks it
	c.must(0, "rebuild", "--node", node, "--from", other, "--wait", "50s")
	e.issue("HA-UNVERIFIED", "first difference: app, table early", true)
	e.issue("HA-OLD-DATA", "some of their rows may be in no binary log", true)
	if _, err := os.Stat(old); err != nil {
		t.Errorf("the old data are gone: %v", err)
	}
	e.check()
}

// A replica that differed from the primary equals its successor, so the former primary has other rows than both.
func TestFormerPrimaryThatDifferedIsComparedWhenItReturns(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.119.0")
	st := e.healthy()
	marked := replicasOf(st)[0]
	e.asRoot(st.Primary, "CREATE TABLE app.early (id INT PRIMARY KEY)", "SET sql_log_bin = 0", "INSERT INTO app.early VALUES (1)", "SET sql_log_bin = 1")
	e.must(datadir.Distrust(filepath.Join(e.NodeDir(marked), "data"), "it had a replication filter"))
	e.issue(coded.CodeUnverified, "first difference: app, table early", true)
	e.issue(coded.CodeUnverified, "ha rebuild --node "+marked, true)

	e.load.Pause() // a waiting commit would be another reason to compare or rebuild the former primary
	e.kill(st.Primary, sandbox.KillHost)
	e.eventually(time.Minute, marked+" equals the new primary", func() (bool, string) {
		now := e.status()
		return now.Primary != st.Primary && slices.Contains(now.AckSet, marked), fmt.Sprint(now.Primary, now.AckSet, now.Issues)
	})
	e.start(st.Primary)
	e.issue(coded.CodeUnverified, st.Primary+" differs from", true)

	copies{e}.must(0, "rebuild", "--node", st.Primary, "--from", "best", "--wait", "90s")
	e.load.Resume()
	e.healthy()
	e.wait(20 * time.Second) // old data that need not be kept are deleted by then
	if _, err := os.Stat(filepath.Join(e.NodeDir(st.Primary), "data.old")); err != nil {
		t.Errorf("the only copy of the row is gone: %v", err)
	}
	e.issue(coded.CodeOldData, "old data of "+st.Primary, true)
	e.check()
}

// createEarlyTable creates the table app.early, and waits until a replica has it.
func (c copies) createEarlyTable(primary, node string) {
	c.Helper()
	c.exec(primary, "CREATE TABLE early (id INT PRIMARY KEY)")
	c.eventually(20*time.Second, "the table at "+node, func() (bool, string) {
		got := c.value(node, "SELECT COUNT(*) FROM information_schema.tables WHERE table_name = 'early'")
		return got == "1", got
	})
}

// A comparison does not show which side is wrong, so the old data of a replica that differs outlive its rebuilds.
func TestOldDataOfAReplicaThatDiffersAreKept(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.119.0")
	c := copies{e}
	st := e.healthy()
	node := replicasOf(st)[0]
	c.createEarlyTable(st.Primary, node)
	e.writeOnReplica(node, "SET sql_log_bin = 0", "INSERT INTO app.early VALUES (1)")
	c.must(1, "verify", "--data")
	e.issue(coded.CodeUnverified, node+" differs from", true)

	for _, directory := range []string{"data.old", "data.kept-1"} {
		c.must(0, "rebuild", "--node", node, "--from", st.Primary, "--wait", "90s")
		e.healthy()
		e.issue(coded.CodeOldData, directory, true)
		if _, err := os.Stat(filepath.Join(e.NodeDir(node), directory, "app", "early.ibd")); err != nil {
			t.Errorf("the only copy of the row is gone: %v", err)
		}
	}
	e.check()
}

// If the primary's agent dies while a clone is verified, the old data stays until the next comparison.
func TestComparisonOfACopyBreaksOff(t *testing.T) {
	e := newE2E(t, "127.0.160.0")
	c := copies{e}
	st := e.healthy()
	node, other := c.replicas(st)[0], c.replicas(st)[1]
	e.exec(st.Primary, "CREATE TABLE held (id INT PRIMARY KEY)")
	holder, err := e.root(st.Primary).Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer holder.Close()
	do := func(statement string) {
		t.Helper()
		if _, err := holder.ExecContext(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
	says := func(text string) {
		t.Helper()
		e.eventually(time.Minute, text, func() (bool, string) {
			log, _ := os.ReadFile(e.AgentLog(node))
			return bytes.Contains(log, []byte(text)), fmt.Sprint("agents: ", e.PIDs(node, "agent"))
		})
	}
	do("DROP TABLE ha.whole") // as if bootstrapped by an earlier release
	do("LOCK TABLES app.held WRITE")
	e.grow(200)
	c.must(0, "rebuild", "--node", node, "--from", other, "--wait", "50s")
	says("comparing the data of this node")
	e.kill(st.Primary, sandbox.KillAgent)
	do("UNLOCK TABLES")
	e.start(st.Primary)
	says("cannot verify the copy yet; keeping the old data")
	says("old data removed")
	e.healthy()
	e.check()
}
