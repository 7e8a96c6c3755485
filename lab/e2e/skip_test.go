package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

// An operator makes each replica skip a row that the other has acknowledged, and the primary dies before any agent
// has polled. The failover must wait for the primary, which alone has both rows.
func TestReplicasThatSkippedAreNotPromoted(t *testing.T) {
	needsTwoReplicas(t)
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no gtid_slave_pos, and refuses a skip counter with GTIDs")
	}
	e := newE2E(t, "127.0.247.0")
	e.byMysqld() // rows must be acknowledged while the agents are frozen
	c, st := copies{e}, e.healthy()
	replicas := replicasOf(st)
	e.asRoot(st.Primary, "CREATE TABLE skipped (id INT PRIMARY KEY)")

	t.Log("a position that skips nothing costs only a comparison")
	thaw := e.frozen(replicas[0], "agent")
	e.asRoot(replicas[0], "STOP SLAVE", "SET GLOBAL gtid_slave_pos = @@gtid_slave_pos", "START SLAVE")
	thaw()
	e.eventually(time.Minute, "the comparison", func() (bool, string) {
		text, err := os.ReadFile(e.AgentLog(replicas[0]))
		return strings.Contains(string(text), "data matches the primary's"), fmt.Sprint(err)
	})
	e.eventually(time.Minute, "both replicas acknowledge", func() (bool, string) {
		set := e.healthy().AckSet
		return len(set) == 2, fmt.Sprint(set)
	})

	e.load.Pause()
	e.wait(time.Second)
	thaws := []func(){e.frozen(replicas[0], "agent"), e.frozen(replicas[1], "agent")}
	for i, skip := range []string{"gtid_slave_pos = 'AHEAD'", "sql_slave_skip_counter = 1"} {
		c.value(replicas[i], "SELECT MASTER_GTID_WAIT('"+c.value(st.Primary, "SELECT @@gtid_binlog_pos")+"', 10)")
		e.asRoot(replicas[i], "STOP SLAVE")
		e.asRoot(st.Primary, fmt.Sprintf("INSERT INTO skipped VALUES (%d)", i))
		ahead := c.value(st.Primary, "SELECT @@gtid_binlog_pos")
		e.asRoot(replicas[i], "SET GLOBAL "+strings.ReplaceAll(skip, "AHEAD", ahead), "START SLAVE")
		c.value(replicas[i], "SELECT MASTER_GTID_WAIT('"+ahead+"', 10)")
	}
	e.kill(st.Primary, sandbox.KillHost)
	for _, thaw := range thaws {
		thaw()
	}
	e.eventually(time.Minute, "the failover is blocked", func() (bool, string) {
		now, err := e.Status(e.Context())
		blocked := slices.ContainsFunc(now.Issues, func(i api.Issue) bool { return i.Code == coded.CodeFailoverBlocked })
		return err == nil && blocked, fmt.Sprintf("primary %q, %+v, %v", now.Primary, now.Issues, err)
	})
	e.start(st.Primary)
	e.issue(coded.CodeUnverified, "first difference", true)
	if now := e.status().Primary; now != st.Primary || c.value(now, "SELECT COUNT(*) FROM skipped") != "2" {
		t.Errorf("%s is the primary, without the skipped rows", now)
	}
}
