package e2e

import (
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/raftfsm"
)

// The agent leaves a mysqld under maintenance alone: it stays down through a failover, and the
// others continue without it.
func TestMaintenance(t *testing.T) {
	e := newE2E(t, "127.0.122.0")
	st := e.healthy()
	node := "n3"
	if st.Primary == node {
		node = "n2"
	}
	if code, said := e.try("maintenance", st.Primary, "on"); code != coded.ExitRefused || !strings.Contains(said, "switchover") {
		t.Errorf("the primary was given away: %d: %s", code, said)
	}
	if code, said := e.try("maintenance", st.Primary, "off"); code != 0 || !strings.Contains(said, "is not in maintenance") {
		t.Errorf("off without on: exit code %d: %s", code, said)
	}
	e.ha("maintenance", node, "on", "--for", "1h", "--reason", "a new disk")
	e.kill(node, sandbox.KillMysqld)
	seen := func() (n api.NodeStatus) {
		for _, n = range e.status().Nodes {
			if n.Name == node {
				break
			}
		}
		return n
	}
	e.wait(5 * time.Second)
	if n := seen(); n.Mysqld != raftfsm.MysqldDown || n.Acker || !strings.Contains(n.Maintenance, "a new disk") {
		t.Errorf("it was not left alone: %+v", n)
	}

	before, at := e.healthy(), time.Now()
	e.kill(before.Primary, sandbox.KillMysqld)
	e.takenOver(before.Primary, at, 20*time.Second)
	after := e.healthy()
	if n := seen(); n.Mysqld != raftfsm.MysqldDown {
		t.Errorf("a failover has started it: %+v", n)
	}
	if !slices.ContainsFunc(after.Issues, func(i api.Issue) bool { return i.Code == coded.CodeMaintenance && i.Node == node }) {
		t.Errorf("status does not say who has it: %+v", after.Issues)
	}

	e.ha("maintenance", node, "off")
	e.eventually(time.Minute, node+" acknowledges again", func() (bool, string) { n := seen(); return n.Acker && n.Attached, string(n.Mysqld) })
	e.check()
}
