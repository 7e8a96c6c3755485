package commands

import (
	"bytes"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ha/api"
	"ha/config"
	"ha/internal/coded"
)

func statusFile(t *testing.T, name string) (st api.Status) {
	t.Helper()
	text, err := os.ReadFile("../testdata/status/" + name + ".json")
	if err == nil {
		err = json.Unmarshal(text, &st)
	}
	if err != nil {
		t.Fatal(err)
	}
	return st
}

func TestToConnect(t *testing.T) {
	st := statusFile(t, "ok")
	lag := func(node int, s float64) { st.Nodes[node].LagSeconds = &s }
	lag(1, 3)
	lag(2, 1.5)
	followers := api.Status{Nodes: slices.Clone(st.Nodes)}
	followers.Nodes[2].Role = "follower"
	for _, tt := range []struct {
		name    string
		st      api.Status
		node    string
		replica bool
		want    string
		code    int
	}{
		{"the primary", st, "", false, "n1", 0},
		{"the replica with the least lag", st, "", true, "n3", 0},
		{"a follower is the last choice", followers, "", true, "n2", 0},
		{"a node", st, "n2", false, "n2", 0},
		{"no such node", st, "n9", false, "", coded.ExitUsage},
		{"no writable server", statusFile(t, "no_primary"), "", false, "", coded.ExitNoPrimary},
		{"the last primary is down, and there is no quorum", statusFile(t, "no_quorum"), "", false, "", coded.ExitNoPrimary},
		{"no replica", api.Status{}, "", true, "", coded.ExitFailed},
		{"an outside source", api.Status{Follows: &api.Follows{Address: "db9:3306"}}, "", false, "", coded.ExitNoPrimary},
	} {
		n, err := toConnect(tt.st, tt.node, tt.replica)
		if n.Name != tt.want || coded.ExitCode(err) != tt.code {
			t.Errorf("%s: %s, %v", tt.name, n.Name, err)
		}
	}
}

func TestClientArgs(t *testing.T) {
	for _, tt := range []struct{ addr, socket, more, want string }{
		{"127.0.1.1:3306", "", "-u app shop", "mysql --protocol=TCP --host=127.0.1.1 --port=3306 -u app shop"},
		{"[2001:db8::1]:3307", "", "", "mysql --protocol=TCP --host=2001:db8::1 --port=3307"},
		{"127.0.1.1:3306", "/run/m.sock", "-e x", "mysql --protocol=SOCKET --host=localhost --socket=/run/m.sock -e x"},
		{"127.0.1.1:3306", "", "--defaults-file=x.cnf --login-path=y -t", "mysql --defaults-file=x.cnf --login-path=y --protocol=TCP --host=127.0.1.1 --port=3306 -t"},
		{"127.0.1.1:3306", "", "--no-defaults", "mysql --no-defaults --protocol=TCP --host=127.0.1.1 --port=3306"},
	} {
		if got := strings.Join(clientArgs("mysql", tt.addr, tt.socket, strings.Fields(tt.more)), " "); got != tt.want {
			t.Errorf("%s", got)
		}
	}
}

// The socket is used if the agent's configuration names it and a server listens on it.
func TestSocketOf(t *testing.T) {
	dir := isolateEnv(t)
	socket := filepath.Join(dir, "m.sock")
	own := []config.Config{{Advertise: "10.0.0.1:8801", MySQL: config.MySQL{Socket: socket}}}
	here := api.NodeStatus{Address: "10.0.0.1:8801"}
	if got := socketOf(own, here); got != "" {
		t.Errorf("nothing listens at %s", got)
	}
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if got := socketOf(own, here); got != socket {
		t.Errorf("%q", got)
	}
	if got := socketOf(own, api.NodeStatus{Address: "10.0.0.2:8801"}); got != "" {
		t.Errorf("%s is another host's", got)
	}
}

func TestMysqlClient(t *testing.T) {
	dir := isolateEnv(t)
	if _, err := mysqlClient(nil); coded.ExitCode(err) != coded.ExitFailed {
		t.Errorf("there is none: %v", err)
	}
	for _, name := range []string{"sbin/mysqld", "bin/mariadb"} {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	own := []config.Config{{MySQL: config.MySQL{Mysqld: dir + "/sbin/mysqld"}}}
	if path, err := mysqlClient(own); err != nil || path != dir+"/bin/mariadb" {
		t.Errorf("%s, %v", path, err)
	}
}

func TestConnectRefuses(t *testing.T) {
	isolateEnv(t)
	var out, talk bytes.Buffer
	code := run(t.Context(), []string{"ha", "connect", "--addr", serveFile(t, "../testdata/status/no_primary.json"), "--", "-e", "SELECT 1"}, &out, &talk)
	if code != coded.ExitNoPrimary || !strings.Contains(talk.String(), "no server accepts writes now") {
		t.Errorf("exit code %d: %s", code, talk.String())
	}
}
