package e2e

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/agent/api"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// inSession runs statements in one session of root's, which has the binary log on again afterwards.
func (e *e2e) inSession(node string, statements ...string) {
	e.Helper()
	one, err := e.root(node).Conn(e.Context())
	if err != nil {
		e.Fatal(err)
	}
	defer one.Close()
	version := copies{e}.value(node, "SELECT VERSION()")
	for _, s := range append(statements, "SET sql_log_bin = 1") {
		if _, err := one.ExecContext(e.Context(), mysqltest.Words(version, s)); err != nil {
			e.Fatalf("%s on %s: %v", s, node, err)
		}
	}
}

// Every kind of unfit replica against every use, through the commands that DBAs run.
func TestUnfitServers(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.211.0")
	c := copies{e}
	st := e.healthy()
	primary, node, other := st.Primary, c.replicas(st)[0], c.replicas(st)[1]
	e.load.Stop()
	e.archives(node, t.TempDir())
	e.ha("config", "set", "acks=0", "rebuild_diverged=false") // no replica is needed, and none is cured unasked
	e.exec(primary, "CREATE TABLE fit (id INT AUTO_INCREMENT PRIMARY KEY)")

	succeeds := func(args ...string) (bool, string) {
		code, said := e.try(args...)
		return code == 0, said
	}
	aboutData := regexp.MustCompile(`leaves out rows|not to be promoted|may lack rows|that the primary lacks|lacks data`)
	// Each probe says whether the node is used. It is told what to expect, so that it changes
	// nothing where the node is fit.
	probes := map[raftfsm.Use]func(fit bool) (bool, string){
		raftfsm.UseAck: func(bool) (bool, string) {
			set := e.status().AckSet
			return slices.Contains(set, node), fmt.Sprint(set)
		},
		raftfsm.UsePromote: func(fit bool) (bool, string) {
			done, said := succeeds("switchover", "--to", node, fmt.Sprint("--dry-run=", fit))
			if done && !fit {
				t.Fatalf("%s was promoted: %s", node, said)
			}
			// A refusal counts only if it is for the node's data.
			return done || !fit && !aboutData.MatchString(said), said
		},
		raftfsm.UseDonate: func(bool) (bool, string) { return succeeds("rebuild", "--node", other, "--from", node, "--dry-run") },
		raftfsm.UseBackup: func(bool) (bool, string) { return succeeds("backup", "--from", node, "--to", t.TempDir()) },
		raftfsm.UseArchive: func(bool) (bool, string) {
			issues := e.status().Issues
			return !slices.ContainsFunc(issues, func(i api.Issue) bool { return i.Code == "HA-ARCHIVE-UNFIT" }), fmt.Sprint(issues)
		},
		raftfsm.UseOverwrite: func(bool) (bool, string) {
			return succeeds("rebuild", "--node", node, "--from", primary, "--in-place", "--dry-run")
		},
		raftfsm.UseCutover: nil, // needs an outside source: lab/takeover
		raftfsm.UseReplace: nil, // has no command: TestImportEndsWithCompleteReplicas
	}
	for _, use := range raftfsm.Uses {
		if _, ok := probes[use]; !ok {
			t.Fatalf("the use %q has no probe, and no column in the table", use)
		}
	}

	onNode := func(statement string) {
		e.asRoot(node, "STOP REPLICA SQL_THREAD", statement, "START REPLICA SQL_THREAD")
	}
	reported := func(code string) { e.issue(code, "", true) }
	rebuild := func(nodes ...string) {
		for _, n := range nodes {
			e.eventually(time.Minute, "the rebuild of "+n, func() (bool, string) {
				return succeeds("rebuild", "--node", n, "--from", primary, "--wait", "50s")
			})
		}
		e.eventually(time.Minute, node+" is fit again", func() (bool, string) { return succeeds("switchover", "--to", node, "--dry-run") })
	}
	const dump, dumped = "SET @MYSQLDUMP_TEMP_LOG_BIN = @@SESSION.SQL_LOG_BIN", "SET @@SESSION.SQL_LOG_BIN= 0"
	columns := []raftfsm.Use{raftfsm.UsePromote, raftfsm.UseAck, raftfsm.UseDonate, raftfsm.UseBackup, raftfsm.UseArchive, raftfsm.UseOverwrite}
	for _, row := range []struct {
		name, fit   string
		spoil, cure func()
	}{
		{"healthy", "yes yes yes yes yes yes", func() {}, func() {}},
		{"delayed", "yes no yes yes yes yes",
			func() { onNode("CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 1"); reported("HA-DELAY") },
			func() { onNode("CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 0") }},
		{"idempotent", "yes yes no no no yes",
			func() { onNode("SET GLOBAL replica_exec_mode = IDEMPOTENT"); reported("HA-EXEC-MODE") },
			func() { onNode("SET GLOBAL replica_exec_mode = STRICT") }},
		{"filtered", "no no no no no yes",
			func() { onNode("CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (app.fit)"); reported("HA-FILTER") },
			func() { e.exec(primary, "INSERT INTO fit VALUES ()"); time.Sleep(3 * time.Second) }},
		{"its filter was removed", "no no no no no no",
			func() { onNode("CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = ()"); reported("HA-UNVERIFIED") },
			func() { rebuild(node) }},
		{"errant", "no no no no yes no",
			func() { e.writeOnReplica(node, "INSERT INTO app.fit VALUES (999)"); reported("HA-ERRANT") },
			func() { rebuild(node) }},
		{"lacks a schema, which only the switchover's own check finds", "no yes no no yes no",
			func() { e.inSession(primary, "SET sql_log_bin = 0", "CREATE DATABASE unlogged") },
			func() { e.inSession(primary, "SET sql_log_bin = 0", "DROP DATABASE unlogged") }},
		{"lacks the rows of a dump of its own tables", "no yes no no yes no",
			func() { e.inSession(primary, dump, dumped, "INSERT INTO app.fit VALUES (77)") },
			func() { rebuild(node, other) }},
		{"missed an import", "no no no no no yes",
			func() {
				e.inSession(primary, dump, dumped, "SET @@GLOBAL.GTID_PURGED = '+11111111-1111-1111-1111-111111111111:1-5'", "INSERT INTO app.fit VALUES (78)")
				reported("HA-UNLOGGED")
			},
			func() { rebuild(node, other) }},
		{"its primary's GTIDs were reset", "no no no no no no",
			func() { e.inSession(primary, "RESET BINARY LOGS AND GTIDS"); reported("HA-GTID-RESET") },
			func() {}},
	} {
		t.Log(row.name)
		row.spoil()
		for i, verdict := range strings.Fields(row.fit) {
			use, fit := columns[i], verdict == "yes"
			e.eventually(40*time.Second, fmt.Sprintf("%s: %s is %s", row.name, use, verdict), func() (bool, string) {
				used, said := probes[use](fit)
				return used == fit, said
			})
		}
		row.cure()
	}
}

// No replica is rebuilt while a dump is being loaded, and all have its rows in the end. The same
// holds after the primary's GTIDs were reset under load.
func TestImportEndsWithCompleteReplicas(t *testing.T) {
	e := newE2E(t, "127.0.212.0")
	c := copies{e}
	st := e.healthy()
	loader, err := e.root(st.Primary).Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer loader.Close()
	load := func(statements ...string) {
		t.Helper()
		for _, s := range statements {
			if _, err := loader.ExecContext(t.Context(), s); err != nil {
				t.Fatalf("%s: %v", s, err)
			}
		}
	}
	load("SET sql_log_bin = 0", "SET GLOBAL gtid_purged = '+11111111-1111-1111-1111-111111111111:1-500'",
		"CREATE DATABASE shop", "CREATE TABLE shop.orders (id INT PRIMARY KEY)", "INSERT INTO shop.orders VALUES (1)")
	e.issue("HA-LOADING", "has sql_log_bin=0", true)
	e.endDumps(e.root(st.Primary)) // the replicas are sent away when they connect again
	time.Sleep(15 * time.Second)   // longer than the pause that ends a load
	if code, said := e.try("switchover"); code == 0 {
		t.Fatalf("a switchover during the load: %s", said)
	}
	if events := e.ha("events"); strings.Contains(events, "rebuilding") {
		t.Fatalf("a rebuild during the load:\n%s", events)
	}
	load("INSERT INTO shop.orders VALUES (2)", "SET sql_log_bin = 1")
	cured := func(code string) {
		t.Helper()
		e.eventually(3*time.Minute, "the end of "+code, func() (bool, string) {
			now := e.status()
			return now.Health == api.HealthOK && !slices.ContainsFunc(now.Issues, func(i api.Issue) bool { return i.Code == code }), fmt.Sprint(now.Issues)
		})
	}
	cured("HA-UNLOGGED")
	for _, node := range c.replicas(st) {
		if got := c.value(node, "SELECT COUNT(*) FROM shop.orders"); got != "2" {
			t.Errorf("%s has %s of 2 rows", node, got)
		}
	}

	e.inSession(st.Primary, "RESET BINARY LOGS AND GTIDS")
	e.issue("HA-GTID-RESET", "", true)
	cured("HA-GTID-RESET")
	e.ha("switchover")
	e.grow(50)
	e.check()
}
