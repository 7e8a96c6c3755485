package hoststest

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/lab/hosts"
	"ha/lab/stage"
	"ha/lab/truth"
	"ha/mysqlctl/mysqltest"
)

// Watch fails the test at its end if a mysqld was killed without a listed reason, if an agent exited by itself under
// the stand-in for systemd, or if the status was ok when that was not true. Each agent must
// log to /var/log/ha.log.
func Watch(t *testing.T, all ...*Host) {
	c := &cluster{hosts: all, byNode: map[string]*Host{}}
	var logs []string
	for _, h := range all {
		c.byNode[h.Name] = h
		logs = append(logs, h.Stored("/var/log/ha.log"))
	}
	truth.During(t, c)
	t.Cleanup(func() {
		for _, path := range logs {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Error("kills cannot be checked:", err)
			}
			if strings.Contains(string(text), "systemctl: restarting ") {
				t.Error("the agent exited by itself:", path)
			}
		}
		if err := stage.CheckKills(logs); err != nil {
			t.Error(err)
		}
	})
}

// cluster implements [truth.Cluster].
type cluster struct {
	hosts  []*Host
	byNode map[string]*Host
	asked  int // index of the host that Status asks
}

// Status fails unless the status is ok. After a failure it asks the next host, since this one may
// have no agent.
func (c *cluster) Status(ctx context.Context) (st api.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	out, err := c.hosts[c.asked].Shell(ctx, "exec ha status -o json").Output()
	if err != nil {
		c.asked = (c.asked + 1) % len(c.hosts)
		return st, err
	}
	err = json.Unmarshal(out, &st)
	return st, err
}

// Root connects to the socket that the agent has given to mysqld.
func (c *cluster) Root(node string) (*sql.DB, error) {
	for _, pid := range c.PIDs(node, hosts.Mysqld) {
		cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // empty if the process has exited
		if socket := memberSocket(string(cmdline)); socket != "" {
			return sql.Open(mysqltest.Driver, "root@unix("+c.byNode[node].Path(socket)+")/")
		}
	}
	return nil, fmt.Errorf("%s has no mysqld with a socket", node)
}

// memberSocket returns the socket in the command line of a member's mysqld. It returns "" for the temporary server
// that a restore or a rebuild starts beside it.
func memberSocket(cmdline string) string {
	args := strings.Split(cmdline, "\x00")
	if slices.Contains(args, "--skip-networking") {
		return ""
	}
	for _, arg := range args {
		if socket, found := strings.CutPrefix(arg, "--socket="); found {
			return strings.Replace(socket, "/var/run/", "/run/", 1) // an absolute link would lead out of the host
		}
	}
	return ""
}

// PIDs returns a host's processes of a kind.
func (c *cluster) PIDs(node, kind string) []int {
	if h := c.byNode[node]; h != nil {
		return h.PIDs(kind)
	}
	return nil
}
