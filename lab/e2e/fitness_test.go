package e2e

import (
	"database/sql"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// inSession runs statements in one session of root's, and then ends that session.
func (e *e2e) inSession(node string, statements ...string) {
	e.Helper()
	inSession(e.T, e.root(node), copies{e}.value(node, "SELECT VERSION()"), statements)
}

func inSession(t *testing.T, db *sql.DB, version string, statements []string) {
	t.Helper()
	one, err := db.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// The session must not return to the pool: on MariaDB, a load counts as running until its client has left.
	defer mysqltest.DiscardSession(one)
	for _, s := range append(statements, "SET sql_log_bin = 1") {
		if _, err := one.ExecContext(t.Context(), mysqltest.ForVersion(version, s)); err != nil {
			t.Fatalf("%s: %v", s, err)
		}
	}
}

// replica is a server that a row of the table makes unfit: a cluster's member, or the receiver of a
// cluster that follows an outside source.
type replica interface {
	// set runs a statement that needs the applier to be stopped.
	set(statement string)
	// write runs a statement as if the server were writable.
	write(statement string)
	// onSource runs statements in one session on the server that it replicates from.
	onSource(statements ...string)
	// reports waits until the status has a code.
	reports(code string)
	// memberReports is reports for what is noticed only by comparison with a primary.
	memberReports(code string)
	// renew restores good data.
	renew()
}

// A probe reports whether the server is used, and the command's output. It receives the expected
// result, so that it can change as little as possible on a fit server.
type probe[T replica] func(server T, fit bool) (used bool, said string)

// unfitColumns are the uses. Replacing comes last, because it cures the server.
var unfitColumns = []raftfsm.Use{
	raftfsm.UsePromote, raftfsm.UseCutover, raftfsm.UseAck, raftfsm.UseDonate,
	raftfsm.UseBackup, raftfsm.UseArchive, raftfsm.UseOverwrite, raftfsm.UseReplace,
}

const (
	dumpBegins = "SET @MYSQLDUMP_TEMP_LOG_BIN = @@SESSION.SQL_LOG_BIN"
	dumpNoLog  = "SET @@SESSION.SQL_LOG_BIN= 0"
)

// unfitRows say for each column whether the server is used; "-" means that the case cannot occur.
// They are played in this order on the same servers.
var unfitRows = []struct {
	name, verdicts string
	spoil, cure    func(replica)
}{
	{"healthy", "yes yes yes yes yes yes yes no", func(replica) {}, func(replica) {}},
	{"delayed", "yes no no yes yes yes yes no",
		func(r replica) { r.set("CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 1"); r.reports("HA-DELAY") },
		func(r replica) { r.set("CHANGE REPLICATION SOURCE TO SOURCE_DELAY = 0") }},
	{"idempotent", "yes yes yes no no no yes no",
		func(r replica) { r.set("SET GLOBAL replica_exec_mode = IDEMPOTENT"); r.reports("HA-EXEC-MODE") },
		func(r replica) { r.set("SET GLOBAL replica_exec_mode = STRICT") }},
	{"filtered", "no no no no no no yes no",
		func(r replica) {
			r.set("CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = (app.fit)")
			r.reports("HA-FILTER")
		},
		func(r replica) { r.onSource("INSERT INTO app.fit VALUES ()"); time.Sleep(3 * time.Second) }},
	{"its filter was removed", "no no no no no no no no",
		func(r replica) {
			r.set("CHANGE REPLICATION FILTER REPLICATE_IGNORE_TABLE = ()")
			r.memberReports("HA-UNVERIFIED")
		},
		replica.renew},
	{"errant", "no no no no no yes no yes",
		func(r replica) { r.write("INSERT INTO app.fit VALUES (999)"); r.memberReports("HA-ERRANT") },
		replica.renew},
	{"lacks a schema, which only the command's own check finds", "no no yes no no yes no no",
		func(r replica) { r.onSource("SET sql_log_bin = 0", "CREATE DATABASE unlogged") },
		func(r replica) {
			r.onSource("SET sql_log_bin = 0", "DROP DATABASE unlogged")
			if m, ok := r.(*member); ok { // or else this finding would cause the refusals of the next row
				m.awaitFit(m.node)
				m.awaitFit(m.other)
			}
		}},
	{"lacks the rows of a dump of its own tables", "no no yes no no yes no no",
		func(r replica) { r.onSource(dumpBegins, dumpNoLog, "INSERT INTO app.fit VALUES (77)") },
		replica.renew},
	{"missed an import", "no no no no no no yes yes",
		func(r replica) {
			r.onSource(dumpBegins, dumpNoLog, "SET @@GLOBAL.GTID_PURGED = '+11111111-1111-1111-1111-111111111111:1-5'", "INSERT INTO app.fit VALUES (78)")
			r.memberReports("HA-UNLOGGED")
		},
		replica.renew},
	{"its source's GTIDs were reset", "no no no no no no no yes",
		func(r replica) { r.onSource("RESET BINARY LOGS AND GTIDS"); r.memberReports("HA-GTID-RESET") },
		replica.renew},
	// This row must be last: afterwards, a reset would leave the replicas with rows of that epoch that
	// the primary cannot be shown to have, and they would not be replaced.
	{"errant, and once a primary without acknowledgements", "no - no no no yes no no",
		func(r replica) {
			r.(*member).promoteBriefly()
			r.write("INSERT INTO app.fit VALUES (998)")
			r.reports("HA-ERRANT")
		},
		replica.renew},
}

// notOnMariaDB gives the reason for each row that cannot occur on MariaDB.
var notOnMariaDB = map[string]string{
	"missed an import": "it has no gtid_purged",
}

// withApplierStopped wraps a statement in those that stop and start the applier.
func withApplierStopped(t *testing.T, statement string) []string {
	if mysqltest.OnMariaDB(t) { // it changes no setting of a channel while the receiver runs
		return []string{"STOP REPLICA", statement, "START REPLICA"}
	}
	return []string{"STOP REPLICA SQL_THREAD", statement, "START REPLICA SQL_THREAD"}
}

const createFit = "CREATE TABLE app.fit (id INT AUTO_INCREMENT PRIMARY KEY)"

// Every kind of unfit replica against every use, through the commands that DBAs run. That the table
// is complete is checked without servers too.
func TestUnfitServers(t *testing.T) {
	for _, use := range raftfsm.Uses {
		if !slices.Contains(unfitColumns, use) || memberProbes[use] == nil && receiverProbes[use] == nil {
			t.Fatalf("the use %q needs a column in the table, and a probe", use)
		}
	}
	for _, row := range unfitRows {
		if n := len(strings.Fields(row.verdicts)); n != len(unfitColumns) {
			t.Fatalf("%s: %d verdicts for %d columns", row.name, n, len(unfitColumns))
		}
	}
	playUnfit(t, newMember(t), memberProbes)
}

// playUnfit runs the columns that have probes.
func playUnfit[T replica](t *testing.T, server T, probes map[raftfsm.Use]probe[T]) {
	cure := func(replica) {}
	for _, row := range unfitRows {
		if reason := notOnMariaDB[row.name]; reason != "" && mysqltest.OnMariaDB(t) {
			t.Logf("NOT TESTED on MariaDB: %s: %s", row.name, reason)
			continue
		}
		verdicts := strings.Fields(row.verdicts)
		var columns []int
		for i, use := range unfitColumns {
			if probes[use] != nil && verdicts[i] != "-" {
				columns = append(columns, i)
			}
		}
		if len(columns) == 0 {
			continue
		}
		cure(server)
		t.Log(row.name)
		row.spoil(server)
		for _, i := range columns {
			use, fit := unfitColumns[i], verdicts[i] == "yes"
			polltest.Succeeds(t, 40*time.Second, fmt.Sprintf("%s: %s is %s", row.name, use, verdicts[i]), polltest.Described(func() (bool, string) {
				used, said := probes[use](server, fit)
				return used == fit, said
			}))
		}
		cure = row.cure
	}
}

// member is one of the two replicas of a sandbox.
type member struct {
	*e2e
	primary, node, other string
}

func newMember(t *testing.T) *member {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.249.0")
	st := e.healthy()
	replicas := copies{e}.replicas(st)
	m := &member{e, st.Primary, replicas[0], replicas[1]}
	e.load.Stop()
	e.archives(m.node, t.TempDir())
	e.ha("config", "set", "acks=0", "rebuild_diverged=false") // no replica is needed, and none is rebuilt automatically
	m.onSource(createFit)
	return m
}

func (m *member) set(statement string) {
	m.asRoot(m.node, withApplierStopped(m.T, statement)...)
}
func (m *member) write(statement string)        { m.writeOnReplica(m.node, statement) }
func (m *member) onSource(statements ...string) { m.inSession(m.primary, statements...) }
func (m *member) reports(code string)           { m.issue(code, "", true) }
func (m *member) memberReports(code string)     { m.reports(code) }

func (m *member) succeeds(args ...string) (bool, string) {
	code, said := m.try(args...)
	return code == 0, said
}

// promoteBriefly switches over to the node and back.
func (m *member) promoteBriefly() {
	for _, to := range []string{m.node, m.primary} {
		m.eventually(time.Minute, "a switchover to "+to, func() (bool, string) { return m.succeeds("switchover", "--to", to) })
	}
}

// isFit reports whether the cluster knows nothing against a switchover to the node.
func (m *member) isFit(node string) (bool, string) {
	return m.succeeds("switchover", "--to", node, "--dry-run")
}

func (m *member) awaitFit(node string) {
	m.eventually(time.Minute, node+" is fit again", func() (bool, string) { return m.isFit(node) })
}

// renew rebuilds each replica that could not be promoted.
func (m *member) renew() {
	for _, node := range []string{m.node, m.other} {
		m.eventually(2*time.Minute, "the rebuild of "+node, func() (bool, string) {
			if ok, _ := m.isFit(node); ok {
				return true, ""
			}
			return m.succeeds("rebuild", "--node", node, "--from", m.primary, "--wait", "50s")
		})
		m.awaitFit(node)
		kept, _ := filepath.Glob(filepath.Join(m.NodeDir(node), "data.kept-*"))
		for _, dir := range kept { // three kept directories block further rebuilds
			if err := os.RemoveAll(dir); err != nil {
				m.Fatal(err)
			}
		}
	}
}

var memberProbes = map[raftfsm.Use]probe[*member]{
	raftfsm.UseAck: func(m *member, _ bool) (bool, string) {
		set := m.status().AckSet
		return slices.Contains(set, m.node), fmt.Sprint(set)
	},
	raftfsm.UsePromote: (*member).promoted,
	raftfsm.UseDonate: func(m *member, _ bool) (bool, string) {
		return m.succeeds("rebuild", "--node", m.other, "--from", m.node, "--dry-run")
	},
	raftfsm.UseBackup: func(m *member, _ bool) (bool, string) {
		return m.succeeds("backup", "--from", m.node, "--to", m.TempDir())
	},
	raftfsm.UseArchive: func(m *member, _ bool) (bool, string) {
		issues := m.status().Issues
		return !slices.ContainsFunc(issues, func(i api.Issue) bool { return i.Code == "HA-ARCHIVE-UNFIT" }), fmt.Sprint(issues)
	},
	raftfsm.UseOverwrite: func(m *member, _ bool) (bool, string) {
		return m.succeeds("rebuild", "--node", m.node, "--from", m.primary, "--in-place", "--dry-run")
	},
	raftfsm.UseReplace: (*member).replaced,
}

var aboutData = regexp.MustCompile(`filters out replicated rows|must not be promoted|not proven to match|may lack rows|that the primary lacks|lacks data`)

func (m *member) promoted(fit bool) (bool, string) {
	done, said := m.succeeds("switchover", "--to", m.node, fmt.Sprint("--dry-run=", fit))
	if done && !fit {
		m.Fatalf("%s was promoted: %s", m.node, said)
	}
	// A refusal counts only if it is for the node's data.
	return done || !fit && !aboutData.MatchString(said), said
}

// replaced allows automatic rebuilds for a while and reports whether the node was rebuilt.
func (m *member) replaced(fit bool) (bool, string) {
	last := m.lastRebuild()
	m.ha("config", "set", "rebuild_diverged=true")
	defer m.ha("config", "set", "rebuild_diverged=false")
	if !fit {
		m.wait(3 * time.Second) // the coordinator decides as soon as the policy has changed
		if m.lastRebuild() > last {
			m.Fatalf("%s is rebuilt unasked:\n%s", m.node, m.ha("events"))
		}
		return false, ""
	}
	m.eventually(3*time.Minute, "the automatic rebuild of "+m.node, func() (bool, string) {
		if ok, _ := m.isFit(m.node); ok {
			return true, ""
		}
		m.wait(time.Second)
		_, said := m.try("explain")
		return false, said
	})
	return m.lastRebuild() > last, "it is fit again without a rebuild"
}

// lastRebuild is the index of the last event that granted the node a rebuild.
func (m *member) lastRebuild() (index uint64) {
	var self api.Self
	m.eventually(10*time.Second, "the events", func() (bool, string) {
		var err error
		self, err = m.self()
		return err == nil, fmt.Sprint(err)
	})
	for _, event := range self.State.Events {
		if event.Kind == raftfsm.CmdRebuild && strings.Contains(event.Text, "rebuilding "+m.node) {
			index = max(index, event.Index)
		}
	}
	return index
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
	code, header := "HA-UNLOGGED", []string{"SET sql_log_bin = 0", "SET GLOBAL gtid_purged = '+11111111-1111-1111-1111-111111111111:1-500'"}
	if mysqltest.OnMariaDB(t) { // it can replace its GTIDs, but not add any
		code, header = "HA-GTID-RESET", []string{"SET sql_log_bin = 0", "SET @OLD_UNIQUE_CHECKS=@@UNIQUE_CHECKS, UNIQUE_CHECKS=0", "RESET MASTER"}
	}
	load(header...)
	load("CREATE DATABASE shop", "CREATE TABLE shop.orders (id INT PRIMARY KEY)", "INSERT INTO shop.orders VALUES (1)")
	e.issue("HA-LOADING", "has sql_log_bin=0", true)
	e.endDumps(e.root(st.Primary)) // the source rejects the replicas when they reconnect
	time.Sleep(15 * time.Second)   // longer than the pause that ends a load
	if code, said := e.try("switchover"); code == 0 {
		t.Fatalf("a switchover during the load: %s", said)
	}
	if events := e.ha("events"); strings.Contains(events, "rebuilding") {
		t.Fatalf("a rebuild during the load:\n%s", events)
	}
	load("INSERT INTO shop.orders VALUES (2)", "SET sql_log_bin = 1")
	if mysqltest.OnMariaDB(t) { // it does not show that variable, so the load ends with its session
		mysqltest.DiscardSession(loader)
	}
	cured := func(code string) {
		t.Helper()
		e.eventually(3*time.Minute, "the end of "+code, func() (bool, string) {
			now := e.status()
			return now.Health == api.HealthOK && !slices.ContainsFunc(now.Issues, func(i api.Issue) bool { return i.Code == code }), fmt.Sprint(now.Issues)
		})
	}
	cured(code)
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
