// This file tests the advice of `ha status` by following it.

package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
)

// advisedFault is a fault that lasts until an operator acts.
type advisedFault struct {
	name, code string
	inject     func(e *e2e, primary, replica string)
}

var advisedFaults = []advisedFault{
	{"a replica's host is down", coded.CodeNodeDown, func(e *e2e, _, replica string) { e.kill(replica, sandbox.KillHost) }},
	{"a replica's agent is down", coded.CodeAgentDown, func(e *e2e, _, replica string) { e.kill(replica, sandbox.KillAgent) }},
	{"a replica was stopped", coded.CodeKeptDown, func(e *e2e, _, replica string) { e.ha("mysqld", "stop", replica) }},
	{"a maintenance was forgotten", coded.CodeMaintenance, func(e *e2e, _, replica string) { e.ha("maintenance", replica, "on") }},
	{"the primary is read-only", coded.CodeNoPrimary, func(e *e2e, primary, _ string) { e.asRoot(primary, "SET GLOBAL read_only = ON") }},
	{"the primary crashes during a pause", coded.CodeNoPrimary, func(e *e2e, primary, _ string) {
		e.ha("pause")
		e.kill(primary, sandbox.KillMysqld)
	}},
	{"most hosts are down", coded.CodeNoQuorum, func(e *e2e, _, _ string) {
		e.kill(e.Nodes[1].Name, sandbox.KillHost)
		e.kill(e.Nodes[2].Name, sandbox.KillHost)
	}},
	{"a variable differs", coded.CodeSettingsDiffer, func(e *e2e, _, replica string) { e.asRoot(replica, "SET GLOBAL group_concat_max_len = 4242") }},
	{"a replica has an errant row", coded.CodeErrant, func(e *e2e, _, replica string) {
		e.ha("config", "set", "rebuild_diverged=false")
		e.writeOnReplica(replica, "CREATE DATABASE errant")
	}},
	{"a replica cannot apply", coded.CodeNotReplicating, func(e *e2e, primary, replica string) {
		e.writeOnReplica(replica, "SET sql_log_bin = 0", "CREATE USER twice", "SET sql_log_bin = 1")
		e.asRoot(primary, "CREATE USER twice")
	}},
}

//ha:run mysql=long mariadb=long
func TestAdviceWorks(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.2.43.0")
	for _, fault := range advisedFaults {
		st := e.healthy()
		replica := st.Nodes[slices.IndexFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name != st.Primary })].Name
		fault.inject(e, st.Primary, replica)
		var issue api.Issue
		e.eventually(2*time.Minute, fault.name+": there is advice to act", func() (bool, string) {
			st = e.status()
			i := slices.IndexFunc(st.Issues, func(i api.Issue) bool { return i.Code == fault.code && !strings.HasPrefix(i.Next, "wait") })
			if i >= 0 {
				issue = st.Issues[i]
			}
			return i >= 0, fmt.Sprint(st.Issues)
		})
		t.Logf("%s: %s", fault.name, issue.Next)
		e.follow(issue)
		e.eventually(2*time.Minute, fault.name+": the advice has helped", func() (bool, string) {
			st = e.status()
			remains := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == fault.code })
			return st.Health == api.HealthOK && !remains, fmt.Sprint(issue.Next, ": ", st.Issues)
		})
	}
	e.check()
}

var (
	// firstAction finds what an operator would do first.
	firstAction = regexp.MustCompile(`systemctl start ha on \w+|start the agent on n\d( or n\d)?|run SET GLOBAL \S+ on \w+|\bha [a-z]+( [\w=.-]+)*`)
	nodeName    = regexp.MustCompile(`\bn\d\b`)
)

// follow takes the first action of an issue's advice. That must never give up data.
func (e *e2e) follow(issue api.Issue) {
	e.Helper()
	action := firstAction.FindString(issue.Next)
	switch {
	case action == "", strings.Contains(action, "data-loss"), strings.Contains(action, "--gone"), strings.Contains(action, "recover"):
		e.Fatalf("%s: the advice cannot be followed without a loss: %s", issue.Code, issue.Next)
	case strings.HasPrefix(action, "ha "):
		e.ha(strings.Fields(action)[1:]...)
	case strings.HasPrefix(action, "run SET"):
		statement, node, _ := strings.Cut(strings.TrimPrefix(action, "run "), " on ")
		e.asRoot(node, statement)
	default:
		for _, node := range nodeName.FindAllString(action, -1) {
			e.start(node)
		}
	}
}
