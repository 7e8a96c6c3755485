// This file follows "No agent answers" in docs/guides/incident.md.

package e2e

import (
	"os/exec"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/mysqlctl/mysqltest"
)

// onHost runs a command with the configuration of a node's agent, and returns its output.
func (e *e2e) onHost(node string, args ...string) string {
	out, _ := exec.CommandContext(e.Context(), e.Binary, append(args, "--config", e.configOf(node))...).CombinedOutput() // the callers check the text
	return string(out)
}

// withoutAgents kills all agents while they acknowledge, and waits until commits hang.
func (e *e2e) withoutAgents() (primary string, replicas []string) {
	e.Helper()
	primary = e.healthy().Primary
	for _, n := range e.Nodes {
		if n.Name != primary {
			replicas = append(replicas, n.Name)
		}
	}
	for _, node := range replicas {
		e.eventually(time.Minute, "the agent acknowledges instead of mysqld", func() (bool, string) {
			flag := mysqltest.ByFlavor(e.T, "rpl_semi_sync_replica_enabled", "rpl_semi_sync_slave_enabled")
			return e.number(node, "SELECT @@global."+flag) == 0, node
		})
	}
	for _, n := range e.Nodes {
		e.kill(n.Name, sandbox.KillAgent)
	}
	e.eventually(20*time.Second, "the status says that commits wait", func() (bool, string) {
		said := e.onHost(primary, "status")
		return strings.Contains(said, "commits WAIT"), said
	})
	return primary, replicas
}

//ha:run mysql=long mariadb=long
func TestWithoutAgents(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.2.45.0")

	primary, replicas := e.withoutAgents()
	if said := e.onHost(replicas[0], "agent", "--hand-over"); !strings.Contains(said, "mysqld now acknowledges") {
		t.Fatal(said)
	}
	if said := e.onHost(primary, "agent", "--hand-over"); strings.Contains(said, "still wait") {
		t.Fatal(said)
	}
	e.grow(50)
	for _, n := range e.Nodes {
		e.start(n.Name)
	}

	// After the last resort, the replicas' agents return first, and must not create a second primary.
	primary, replicas = e.withoutAgents()
	e.asRoot(primary, mysqltest.ByFlavor(t, "SET GLOBAL rpl_semi_sync_source_enabled = OFF", "SET GLOBAL rpl_semi_sync_master_enabled = OFF"))
	e.grow(50)
	for _, node := range replicas {
		e.start(node)
	}
	e.eventually(time.Minute, "the failover waits for the primary", func() (bool, string) {
		st := e.status()
		return st.Health == api.HealthNoPrimary && st.Verdict.Blocked, string(st.Health)
	})
	e.grow(50)
	e.start(primary)
	e.healthy()
	e.check()
}
