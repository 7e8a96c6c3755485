package lab

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"ha/internal/api"
	"ha/lab/stage"
	"ha/lab/truth"
	"ha/mysqlctl/mysqltest"
)

// Namespace is a host that a test has set up without a [Lab].
type Namespace struct {
	Node string
	PID  int // of a process that lives as long as the host
	// SharesPIDs is true if the host has only a mount namespace of its own.
	SharesPIDs bool
	Path       string // where the host looks for ha
	AgentLog   string // as this machine sees it
}

// Watch fails the test at its end if a mysqld was killed without a listed reason, or if the status
// has said ok when that was not true. Call it after registering the cleanups that stop the hosts.
func Watch(t truth.Test, hosts []Namespace) {
	c := &namespaces{hosts: hosts, byNode: map[string]Namespace{}}
	var logs []string
	for _, h := range hosts {
		c.byNode[h.Node] = h
		logs = append(logs, h.AgentLog)
	}
	truth.During(t, c)
	t.Cleanup(func() {
		for _, path := range logs {
			if _, err := os.Stat(path); err != nil {
				t.Error("kills cannot be checked:", err)
			}
		}
		if err := stage.CheckKills(logs); err != nil {
			t.Error(err)
		}
	})
}

// namespaces implements [truth.Cluster].
type namespaces struct {
	hosts  []Namespace
	byNode map[string]Namespace
	asked  int // index of the host that Status asks
}

// Status fails unless the status is ok. After a failure it asks the next host, since this one may
// have no agent.
func (c *namespaces) Status(ctx context.Context) (st api.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	h := c.hosts[c.asked]
	enter := "--all"
	if h.SharesPIDs {
		enter = "--mount"
	}
	cmd := exec.CommandContext(ctx, "nsenter", "-t", strconv.Itoa(h.PID), enter, "-r", "-w", "--",
		"/usr/bin/env", "-i", "PATH="+h.Path, "ha", "status", "-o", "json")
	cmd.WaitDelay = time.Second
	out, err := cmd.Output()
	if err != nil {
		c.asked = (c.asked + 1) % len(c.hosts)
		return st, err
	}
	err = json.Unmarshal(out, &st)
	return st, err
}

// Root connects to the socket that the agent has given to mysqld.
func (c *namespaces) Root(node string) (*sql.DB, error) {
	for _, pid := range c.PIDs(node, Mysqld) {
		cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if _, rest, ok := strings.Cut(string(cmdline), "\x00--socket="); ok {
			socket, _, _ := strings.Cut(rest, "\x00")
			socket = strings.Replace(socket, "/var/run/", "/run/", 1) // an absolute link would lead out of the host
			return sql.Open(mysqltest.Driver, fmt.Sprintf("root@unix(/proc/%d/root%s)/", c.byNode[node].PID, socket))
		}
	}
	return nil, fmt.Errorf("%s has no mysqld with a socket", node)
}

// PIDs returns a host's processes of a kind.
func (c *namespaces) PIDs(node, kind string) []int {
	h := c.byNode[node]
	if h.SharesPIDs {
		return pidsIn("mnt", h.PID, kind)
	}
	return PIDsBeside(h.PID, kind)
}
