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
	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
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

// Cluster-wide options reach running, returning and new hosts.
func TestClusterOptions(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.208.0")
	for _, n := range e.Nodes {
		e.editConfig(n.Name, "options = [", `options = ["--max-connections=100",`)
		e.kill(n.Name, sandbox.KillAgent)
		e.start(n.Name)
		e.healthy()
	}
	all := []string{e.healthy().Primary}
	for _, n := range e.Nodes {
		if n.Name != all[0] {
			all = append(all, n.Name)
		}
	}
	replica, absent := all[1], all[2]

	// MariaDB's my.cnf names a collation of utf8mb4. It returns when the cluster's is removed, and fits no other character set.
	charset := mysqltest.ByFlavor(t, "utf8mb3", "utf8mb4")
	e.config("set @character_set_server="+charset+" @collation_server="+charset+"_bin", 0)
	e.config("set @character_set_server="+strings.ToUpper(charset), 0)
	e.holds("@@global.collation_server = '"+charset+"_bin'", all...)
	e.config("set @collation_server=", 0)
	e.holds("@@global.collation_server = '"+charset+"_general_ci'", all...)

	e.kill(absent, sandbox.KillHost)
	ascii := mysqltest.ByFlavor(t, "@character_set_server=ascii", "@character_set_server=ascii @collation_server=ascii_general_ci")
	e.config("set @Wait-Timeout=777 @long_query_time=2 @slow_query_log=1 @max_connections=500 "+ascii, 0, absent+": no answer", "100 (ha.toml)")
	const changed = "@@global.wait_timeout = 777 AND @@global.slow_query_log AND @@max_connections = 100" +
		" AND @@global.collation_server = 'ascii_general_ci'"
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

	// A host that lacks the time zone starts with the other options, and sets the zone as soon as it can.
	const addZone = "INSERT INTO mysql.time_zone_name VALUES ('Europe/Berlin', 1)"
	const zoned = "@@global.time_zone = 'Europe/Berlin'"
	e.asRoot(all[0], "INSERT INTO mysql.time_zone VALUES (1, 'N')", "INSERT INTO mysql.time_zone_transition_type VALUES (1, 0, 3600, 0, 'CET')", addZone)
	e.eventually(time.Minute, "all servers know the zone", func() (bool, string) {
		exit, out := e.try("config", "set", "mysql.options.default_time_zone=Europe/Berlin")
		return exit == 0, out
	})
	e.asRoot(all[0], "DELETE FROM mysql.time_zone_name")
	e.grow(20)
	e.killAll()
	for _, node := range all {
		e.start(node)
	}
	e.issue(coded.CodeClusterOptions, "default_time_zone", true)
	e.grow(20)
	st := e.status()
	if st.Health == api.HealthOK {
		t.Error("the cluster is ok without its time zone")
	}
	e.holds(changed, st.Primary)
	e.asRoot(st.Primary, addZone)
	e.issue(coded.CodeClusterOptions, "", false)
	e.holds(zoned, all...)

	// A replacement has the options from its first start.
	if e.healthy().Primary == absent {
		absent = replica
	}
	e.kill(absent, sandbox.KillHost)
	e.forget(absent)
	e.joinAsNew(absent, all)
	e.healthy()
	e.holds(changed+" AND @@back_log = 77", absent)
	e.eventually(10*time.Second, "the new host has the zone", func() (bool, string) { return e.number(absent, "SELECT "+zoned) == 1, "" })
	e.config("show --node "+absent, 0, "--back-log=77", api.FromCluster, api.FromHost)
	e.check()
}

// A bad option leaves every server running, and a value that is not in effect is reported.
func TestClusterOptionMistakes(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.210.0")
	all := []string{e.healthy().Primary}
	for _, n := range e.Nodes {
		if n.Name != all[0] {
			all = append(all, n.Name)
		}
	}
	replica := all[1]

	for _, bad := range []string{"wait_timeuot=5", "general_log_fil=x", "help=1", "sql_mode=NONSENSE", "key_buffer_size=900T",
		"default_time_zone=Europe/Berlin", "default_storage_engine=InnoBD", "innodb_buffer_pool_size=8", "max_allowed_packet=64",
		"character_set_server=ascii @collation_server=latin1_bin", "require_secure_transport=yes", "lock_wait_timeout=2min"} {
		e.config("set @wait_timeout=5 @"+bad, 3, "nothing was changed")
	}
	e.holds("@@global.wait_timeout = 28800", all...)

	e.config("set @slow_query_log=true @sort_buffer_size=2MB --dry-run", 0)
	e.holds("NOT @@global.slow_query_log", all...)
	if out := e.config("set @slow_query_log=true @sort_buffer_size=2MB", 0); strings.Contains(out, api.FromGlobal) {
		t.Error("a host does not have the values")
	}
	e.holds("@@global.slow_query_log AND @@global.sort_buffer_size = 2097152", all...)
	e.asRoot(replica, "SET GLOBAL sort_buffer_size = 65536")
	e.config("show", 0, replica+": 65536 (SET GLOBAL)")
	e.config("set @slow_query_log=false @sort_buffer_size=2MB", 0)
	e.holds("@@global.sort_buffer_size = 2097152", replica) // naming an option sets it again

	// Only a start rejects this engine. The rolling restart ends at the first replica, which returns with its former options.
	e.config("set @default_storage_engine=123", 0)
	if exit, out := e.try("mysqld", "restart", "--pending"); exit != coded.ExitFailed || !strings.Contains(out, coded.CodeClusterOptions) {
		t.Fatalf("exit code %d: %s", exit, out)
	}
	e.config("set @default_storage_engine=123", 0, "keeps its former values")
	e.config("set @default_storage_engine=", 0)
	e.ha("mysqld", "restart", "--cancel")
	if now := e.healthy().Primary; now != all[0] {
		t.Fatalf("%s became the primary", now)
	}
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
	e.must(os.WriteFile(file, fmt.Appendf(nil, "router_drain = '3s'\n[http]\nlisten = ':8802'\n[notify]\nwebhook = '%s/private'\nname = 'shop'\nafter = '1s'\n", hook.URL), 0o600))
	e.config("set --dry-run -o json --file "+file, 0, `"changed"`, `"dry_run"`)
	out := e.config("set --file "+file, 0, "router_drain: 2s -> 3s", "http.listen: (not set) -> :8802") + e.config("show", 0, "shop") + e.ha("events")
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
	for _, n := range e.Nodes {
		if exit, out := e.local("config", "notify-test", "--config", e.configOf(n.Name)); exit != 0 {
			t.Fatalf("%s cannot notify after the rotation: %s", n.Name, out)
		}
	}
	token := credentials()
	answers(first.Agent, "8812", old, "401 Unauthorized")

	e.killAll()
	e.start(first.Name)
	answers(first.Agent, "8812", token, "200 OK")
	e.eventually(time.Minute, "the missing quorum is reported", func() (bool, string) {
		_, sent := codes.Load("shop " + coded.CodeNoQuorum)
		return sent, ""
	})
}
