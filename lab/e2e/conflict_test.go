package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/mysqlctl/flavor"
)

// conflict is a cluster in which a replica has stopped at a duplicate key.
type conflict struct {
	copies
	primary, node, other string
}

// newConflict gives a replica the given rows without the binary log, and then inserts row 1 on the primary.
func newConflict(t *testing.T, rows string) conflict {
	t.Helper()
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.161.0")
	st := e.healthy()
	c := conflict{copies{e}, st.Primary, replicasOf(st)[0], replicasOf(st)[1]}
	c.createEarlyTable(c.primary, c.node)
	e.writeOnReplica(c.node, "SET sql_log_bin = 0", "INSERT INTO app.early VALUES "+rows)
	e.exec(c.primary, "INSERT INTO early VALUES (1)")
	e.issue(coded.CodeNotReplicating, "Duplicate entry", true)
	return c
}

// repairRow removes the row at which the replica has stopped. Its agent then restarts the applier.
func (c conflict) repairRow() {
	c.Helper()
	c.writeOnReplica(c.node, "SET sql_log_bin = 0", "DELETE FROM app.early WHERE id = 1")
}

func (c conflict) rebuildInPlace(code int) string {
	c.Helper()
	return c.must(code, "rebuild", "--node", c.node, "--from", c.primary, "--in-place", "--dry-run")
}

// stopAndEmpty gives up a replica's data, as the refusal of an in-place rebuild advises.
func (c copies) stopAndEmpty(node string) {
	c.Helper()
	c.must(0, "mysqld", "stop", node)
	files, _ := filepath.Glob(filepath.Join(c.NodeDir(node), "data", "*"))
	for _, file := range files {
		c.e2e.must(os.RemoveAll(file))
	}
}

// A duplicate key does not show which side is wrong, and no comparison can run while the applier is stopped.
func TestOldDataOfAReplicaWithADuplicateKeyAreKept(t *testing.T) {
	c := newConflict(t, "(1), (2)")
	c.rebuildInPlace(coded.ExitRefused)
	c.must(0, "rebuild", "--node", c.node, "--from", c.primary, "--wait", "90s")
	c.healthy()
	c.issue(coded.CodeOldData, "its replication had stopped", true)
	if _, err := os.Stat(filepath.Join(c.NodeDir(c.node), "data.old", "app", "early.ibd")); err != nil {
		t.Errorf("the only copy of row 2 is gone: %v", err)
	}
	c.check()
}

// What has made one replica differ may have done the same to the other, so a copy of that one is compared.
func TestReplicaWithADuplicateKeyIsComparedAfterItsRebuild(t *testing.T) {
	for name, rebuild := range map[string]func(conflict){
		"rebuilt": func(c conflict) { c.try("rebuild", "--node", c.node, "--from", c.other, "--wait", "90s") },
		"emptied": func(c conflict) {
			c.stopAndEmpty(c.node)
			c.eventually(time.Minute, c.node+" leaves the ack set", func() (bool, string) { // an acker would replay the logs
				set := c.status().AckSet
				return !slices.Contains(set, c.node), strings.Join(set, " ")
			})
			c.must(0, "mysqld", "start", c.node)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newConflict(t, "(1), (2)")
			c.writeOnReplica(c.other, "SET sql_log_bin = 0", "INSERT INTO app.early VALUES (2)")
			rebuild(c)
			c.issue(coded.CodeUnverified, "first difference: app, table early", true)
		})
	}
}

// Repairing the row at which a replica has stopped does not hide that another one differs. An operator whose disk cannot
// keep the old data follows the advice of the refusal, and the node then also gets the rows that are in no binary log.
func TestRepairedReplicaThatStillDiffers(t *testing.T) {
	c := newConflict(t, "(1), (2)")
	c.repairRow()
	c.issue(coded.CodeUnverified, "first difference: app, table early", true)
	if said := c.rebuildInPlace(coded.ExitRefused); !strings.Contains(said, "ha mysqld stop "+c.node) {
		t.Errorf("the refusal names no way out: %s", said)
	}

	const unlogged = "INSERT INTO app.early VALUES (3)"
	c.inSession(c.primary, "SET sql_log_bin = 0", unlogged)
	c.writeOnReplica(c.other, "SET sql_log_bin = 0", unlogged)
	c.stopAndEmpty(c.node)
	c.must(0, "mysqld", "start", c.node)
	c.healthy()
	c.issue(coded.CodeOldData, "", false)
	if rows := c.value(c.node, "SELECT GROUP_CONCAT(id ORDER BY id) FROM early"); rows != "1,3" {
		t.Errorf("%s has the rows %s, want 1,3", c.node, rows)
	}
	c.check()
}

// The error comes and goes while the agent is down, so only mysqld's error log tells of it.
func TestReplicaThatWasRepairedWithoutItsAgent(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.161.0")
	st := e.healthy()
	c := conflict{copies{e}, st.Primary, replicasOf(st)[0], replicasOf(st)[1]}
	c.createEarlyTable(c.primary, c.node)
	e.writeOnReplica(c.node, "SET sql_log_bin = 0", "INSERT INTO app.early VALUES (1), (2)")
	e.kill(c.node, sandbox.KillAgent)
	e.exec(c.primary, "INSERT INTO early VALUES (1)")
	e.eventually(time.Minute, "the applier stops", func() (bool, string) {
		text, err := os.ReadFile(filepath.Join(c.NodeDir(c.node), "mysqld.log"))
		return bytes.Contains(text, []byte("Duplicate entry")), fmt.Sprint(err)
	})
	repair := []string{"STOP REPLICA", "SET sql_log_bin = 0", "DELETE FROM app.early WHERE id = 1", "START REPLICA"}
	if e.Flavor.Has(flavor.SuperReadOnly) {
		repair = slices.Concat([]string{"SET GLOBAL super_read_only = OFF"}, repair, []string{"SET GLOBAL super_read_only = ON"})
	}
	e.inSession(c.node, repair...)
	e.awaitNumber([]string{c.node}, "SELECT COUNT(*) FROM app.early", 2)

	e.start(c.node)
	c.issue(coded.CodeUnverified, "first difference: app, table early", true)
	c.rebuildInPlace(coded.ExitRefused)
}

// A replica that is equal after the repair needs no rebuild, and may be overwritten again.
func TestRepairedReplicaIsTrustedAgain(t *testing.T) {
	c := newConflict(t, "(1)")
	mark := statefile.Suspect.In(filepath.Join(c.NodeDir(c.node), "data"))
	if !mark.Marked() {
		t.Fatalf("%s is missing", mark)
	}
	c.repairRow()
	c.eventually(time.Minute, "the comparison", func() (bool, string) { return !mark.Marked(), mark.String() + " exists" })
	c.healthy()
	c.rebuildInPlace(0)
	c.check()
}

// The error has just gone, and no comparison has run yet. The failover still knows which replica is in doubt.
func TestRepairedReplicaIsNotPromoted(t *testing.T) {
	c := newConflict(t, "(1), (2)")
	c.repairRow()
	c.eventually(time.Minute, "the applier", func() (bool, string) {
		got := c.value(c.node, "SELECT COUNT(*) FROM early")
		return got == "2", got
	})
	at := time.Now()
	c.kill(c.primary, sandbox.KillMysqld)
	if first := c.takenOver(c.primary, at, 20*time.Second); first.Server == c.node {
		t.Errorf("%s was promoted, although another replica has had no conflict", c.node)
	}
}

// Commits wait for the emptied replica, so it replays the binary logs. The row that is not in them is then found missing.
func TestReplicaThatHasReplayedIsCompared(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.161.0")
	c := copies{e}
	st := e.healthy()
	node, other := replicasOf(st)[0], replicasOf(st)[1]
	c.createEarlyTable(st.Primary, node)
	const unlogged = "INSERT INTO app.early VALUES (1)"
	e.inSession(st.Primary, "SET sql_log_bin = 0", unlogged)
	e.writeOnReplica(node, "SET sql_log_bin = 0", unlogged)
	c.must(0, "config", "set", "availability=strict")
	c.stopAndEmpty(node)
	e.eventually(time.Minute, node+" leaves the ack set", func() (bool, string) {
		set := e.status().AckSet
		return !slices.Contains(set, node), strings.Join(set, " ")
	})
	c.must(0, "mysqld", "stop", other)

	c.must(0, "mysqld", "start", node)
	e.grow(10)
	e.issue(coded.CodeUnverified, "first difference: app, table early", true)
}
