package e2e

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/agent/notify"
	"ha/commands/sandbox"
	"ha/internal/api"
	"ha/internal/coded"
)

// config runs `ha config` with the words of line. It must exit with exit and print each of want.
func (e *e2e) config(line string, exit int, want ...string) string {
	e.Helper()
	got, out := e.try(strings.Fields("config " + strings.ReplaceAll(line, " @", " mysql.options."))...)
	e.Logf("ha config %s:\n%s", line, out)
	if got != exit || slices.ContainsFunc(want, func(text string) bool { return !strings.Contains(out, text) }) {
		e.Fatalf("exit code %d, want %d and %q", got, exit, want)
	}
	return out
}

func (e *e2e) holds(condition string, nodes ...string) {
	e.Helper()
	for _, node := range nodes {
		if e.number(node, "SELECT "+condition) != 1 {
			e.Fatalf("not true on %s: %s", node, condition)
		}
	}
}

// Cluster-wide options reach running, returning and new hosts, and a bad one leaves every server running.
func TestClusterOptions(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.208.0")
	all := []string{e.healthy().Primary}
	for _, n := range e.Nodes {
		if n.Name != all[0] {
			all = append(all, n.Name)
		}
	}
	replica, absent := all[1], all[2]

	for _, bad := range []string{"wait_timeuot=5", "general_log_fil=x", "help=1", "sql_mode=NONSENSE", "key_buffer_size=900T"} {
		e.config("set @wait_timeout=5 @"+bad, 3, "nothing was changed")
	}
	e.holds("@@global.wait_timeout = 28800", all...)

	e.kill(absent, sandbox.KillHost)
	e.config("set @Wait-Timeout=777 @long_query_time=2 @slow_query_log=1 @character_set_server=ascii @max_connections=500", 0, absent+": no answer", "100 (ha.toml)")
	const changed = "@@global.wait_timeout = 777 AND @@global.slow_query_log AND @@max_connections = 100"
	e.holds(changed, all[:2]...)
	e.start(absent)
	e.healthy()
	e.eventually(time.Minute, "the returning host has the options", func() (bool, string) { return e.number(absent, "SELECT "+changed) == 1, "" })
	e.config("set @long_query_time=", 0, "2 -> (not set)")
	e.holds("@@global.long_query_time = 10", all...)

	e.config("set @back_log=77", 0, "ha mysqld restart --pending")
	e.issue(coded.CodeRestartPending, "pending: back_log", true)
	e.ha("mysqld", "restart", replica)
	e.holds(changed+" AND @@back_log = 77", replica)
	e.healthy()

	// mysqld finds out only during a start that the engine does not exist.
	e.config("set @default_storage_engine=missing", 0, "SET GLOBAL failed")
	e.killAll()
	for _, node := range all {
		e.start(node)
	}
	e.issue(coded.CodeVariable, "default_storage_engine", true)
	e.eventually(2*time.Minute, "all servers run with their former options", func() (bool, string) {
		_, out := e.try("config", "show")
		return strings.Count(out, "did not start") == len(all) && e.status().Primary != "", out
	})
	e.holds(changed, all...)
	e.grow(20)
	e.config("set @default_storage_engine=", 0)
	e.issue(coded.CodeVariable, "", false)

	// A replacement has the options from its first start.
	if e.healthy().Primary == absent {
		absent = replica
	}
	e.kill(absent, sandbox.KillHost)
	e.forget(absent)
	e.joinAsNew(absent, all)
	e.healthy()
	e.holds(changed+" AND @@back_log = 77", absent)
	e.config("show --node "+absent, 0, "--back-log=77", api.FromCluster, api.FromHost)
	e.check()
}

// One file turns on HTTPS and notifications everywhere. Both outlast a new secret, and a restart without a quorum.
func TestClusterEndpoints(t *testing.T) {
	e := newE2E(t, "127.0.209.0")
	e.healthy()
	var codes sync.Map
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var m notify.Message
		_ = json.NewDecoder(r.Body).Decode(&m)
		codes.Store(m.Name+" "+m.Code, true)
	}))
	defer hook.Close()
	file := filepath.Join(t.TempDir(), "cluster.toml")
	e.must(os.WriteFile(file, fmt.Appendf(nil, "[http]\nlisten = ':8802'\n[notify]\nwebhook = '%s/private'\nname = 'shop'\nafter = '1s'\n", hook.URL), 0o600))
	out := e.config("set --file "+file, 0, "http.listen: (not set) -> :8802") + e.config("show", 0, "shop") + e.ha("events")
	if self, _ := e.self(); strings.Contains(fmt.Sprint(out, self.State.SharedRecords), "/private") {
		t.Error("the webhook is not hidden")
	}
	e.config("set --file "+file, 0, "nothing to change")

	var client http.Client
	credentials := func() string {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM([]byte(e.ha("config", "show", "http.ca")))
		client = http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}}
		return strings.TrimSpace(e.ha("config", "show", "http.token"))
	}
	answers := func(agent, port, token, want string) {
		t.Helper()
		host, _, _ := net.SplitHostPort(agent)
		e.eventually(30*time.Second, want, func() (bool, string) {
			resp, err := client.Get("https://any:" + token + "@" + net.JoinHostPort(host, port) + "/metrics")
			if err != nil {
				return strings.Contains(err.Error(), want), err.Error()
			}
			defer resp.Body.Close()
			return resp.Status == want, resp.Status
		})
	}
	old, first := credentials(), e.Nodes[0]
	for _, n := range e.Nodes {
		answers(n.Agent, "8802", old, "200 OK")
	}
	e.config("set http.listen=:8812", 0)
	answers(first.Agent, "8802", old, "connection refused")
	if exit, out := e.rotate(""); exit != 0 {
		t.Fatal(out)
	}
	token := credentials()
	answers(first.Agent, "8812", old, "401 Unauthorized")
	if exit, out := e.local("config", "notify-test", "--config", e.configOf(first.Name)); exit != 0 {
		t.Error(out)
	}

	e.killAll()
	e.start(first.Name)
	answers(first.Agent, "8812", token, "200 OK")
	e.eventually(time.Minute, "the missing quorum is reported", func() (bool, string) {
		_, sent := codes.Load("shop " + coded.CodeNoQuorum)
		return sent, ""
	})
}
