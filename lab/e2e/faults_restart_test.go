package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/load"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// These tests restart servers whose logs hold more than their tables. MariaDB loses rows there unless
// the agent intervenes: it discards its relay logs when replication starts, and truncates only some
// kinds of transactions correctly.

// An acker dies with acknowledged rows that it has not applied. It restarts, and the primary dies before
// the acker could fetch them again.
//
//ha:run mysql=long mariadb=ci
func TestAckersRestartWithUnappliedRows(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.221.0")
	e.ha("config", "set", "availability=strict") // so that every row has been acknowledged
	for _, tc := range []struct {
		name   string
		strike func(st api.Status)
	}{
		{"the primary dies as soon as the ackers replicate again", func(st api.Status) {
			for _, r := range replicasOf(st) {
				e.kill(r, sandbox.KillMysqld)
			}
			e.eventually(time.Minute, "an acker starts its receiver", func() (bool, string) {
				return slices.ContainsFunc(replicasOf(st), e.receives), ""
			})
			e.kill(st.Primary, sandbox.KillHost)
		}},
		{"the primary hangs while the ackers restart", func(st api.Status) {
			e.frozen(st.Primary, "agent")
			e.frozen(st.Primary, "mysqld")
			for _, r := range replicasOf(st) {
				e.kill(r, sandbox.KillMysqld)
			}
			e.wait(3 * time.Second)
			e.kill(st.Primary, sandbox.KillHost)
		}},
		{"all hosts die at once, and the primary returns last", func(st api.Status) {
			e.killAll()
			for _, r := range replicasOf(st) {
				e.start(r)
			}
		}},
	} {
		st := e.healthy()
		e.holdAppliers(st)
		at := time.Now()
		tc.strike(st)
		first := e.takenOver(st.Primary, at, time.Minute)
		// The former primary has all rows, and must not be the reason why the others have them.
		e.hasEveryRow(first.Server)
		t.Logf("%s: %s took over after %s", tc.name, first.Server, first.At.Sub(at).Round(10*time.Millisecond))
		e.start(st.Primary)
	}
	e.healthy()
	e.check()
}

// All hosts die just after a MyISAM change, so no replica is trusted until it has been compared with a primary.
func TestAllDieAfterMyISAMChange(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.155.0")
	e.ha("config", "set", "availability=strict") // the new primary needs an acker
	st := e.healthy()
	e.asRoot(st.Primary, "CREATE TABLE plain (id INT PRIMARY KEY) ENGINE=MyISAM", "INSERT INTO plain VALUES (1)")
	e.grow(20)
	for _, r := range replicasOf(st) {
		e.catchUp(r)
	}
	e.killAll()
	for _, node := range append(replicasOf(st), st.Primary) {
		e.start(node)
	}
	e.healthy()
	e.grow(20)
	e.check()
}

// A report holds a lock on the only replica that can acknowledge the next primary's commits. MariaDB must stop
// the blocked applier before it can change its source.
func TestAckersAttachInSpiteOfLocks(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.226.0")
	e.ha("config", "set", "availability=strict")
	for _, tc := range []struct {
		lock     string
		survives bool
	}{{"LOCK TABLES app.load_rows READ", true}, {"FLUSH LOCAL TABLES WITH READ LOCK", false}} {
		st := e.healthy()
		db := e.root(replicasOf(st)[0])
		db.SetMaxIdleConns(-1) // so that Close really closes the session
		report, err := db.Conn(t.Context())
		e.must(err)
		_, err = report.ExecContext(t.Context(), tc.lock)
		e.must(err)
		e.wait(3 * time.Second)
		at := time.Now()
		e.kill(st.Primary, sandbox.KillHost)
		first := e.takenOver(st.Primary, at, 30*time.Second)
		t.Logf("%s: %s took over after %s", tc.lock, first.Server, first.At.Sub(at).Round(10*time.Millisecond))
		if err := report.PingContext(t.Context()); tc.survives && err != nil {
			t.Errorf("the session that ran %s was killed: %v", tc.lock, err)
		}
		_ = report.Close()
		e.start(st.Primary)
	}
	e.healthy()
	e.check()
}

// An operator makes the ackers discard rows that they have acknowledged, while the primary is unreachable.
// With acks_by=mysqld, the failover must wait for the primary, which has the only copy.
func TestAckersDiscardTheirRelayLogs(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.225.0")
	e.byMysqld()
	e.ha("config", "set", "availability=strict")
	st := e.healthy()
	e.loseRelayLogsAndPrimary(st)
	e.eventually(time.Minute, "the failover is blocked", func() (bool, string) {
		now, err := e.Status(e.Context())
		blocked := slices.ContainsFunc(now.Issues, func(i api.Issue) bool { return i.Code == coded.CodeFailoverBlocked })
		return err == nil && blocked, fmt.Sprintf("primary %q, %+v, %v", now.Primary, now.Issues, err)
	})
	e.start(st.Primary)
	e.load.Resume()
	e.hasEveryRow(e.healthy().Primary)
	e.check()
}

// By default the agents' logs still have those rows, so the failover succeeds.
func TestAckersFetchDiscardedRows(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.225.0")
	e.must(e.AcksBy(t.Context(), raftfsm.AcksByAgent))
	e.ha("config", "set", "availability=strict")
	st, at := e.healthy(), time.Now()
	e.loseRelayLogsAndPrimary(st)
	e.load.Resume()
	e.hasEveryRow(e.takenOver(st.Primary, at, time.Minute).Server)
	e.start(st.Primary)
	e.healthy()
	e.check()
}

// loseRelayLogsAndPrimary pauses the load, kills the primary's host, and discards relay logs with acknowledged rows.
func (e *e2e) loseRelayLogsAndPrimary(st api.Status) {
	e.Helper()
	release := e.holdAppliers(st)
	e.load.Pause()
	e.wait(time.Second) // the agents poll their servers
	var thaw []func()
	for _, r := range replicasOf(st) { // so that the failover comes after the operator's statements
		thaw = append(thaw, e.frozen(r, "agent"))
	}
	e.kill(st.Primary, sandbox.KillHost)
	for i, r := range replicasOf(st) {
		e.discardRelayLog(r, release[i])
	}
	for _, r := range replicasOf(st) { // the agents restart without having seen the loss
		e.kill(r, sandbox.KillAgent)
	}
	for _, r := range replicasOf(st) {
		e.start(r)
	}
	for _, resume := range thaw {
		resume()
	}
}

// discardRelayLog runs the statements with which an operator would restart replication. release frees the applier.
func (e *e2e) discardRelayLog(node string, release func()) {
	e.Helper()
	db, stopped := e.root(node), make(chan error, 1)
	go func() {
		_, err := db.ExecContext(e.Context(), "STOP REPLICA")
		stopped <- err
	}()
	e.eventually(10*time.Second, "STOP REPLICA has begun", func() (bool, string) {
		var waiting int
		err := db.QueryRowContext(e.Context(), "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'STOP %' AND TIME > 0").Scan(&waiting)
		return len(stopped) > 0 || waiting > 0, fmt.Sprint(err)
	})
	release()
	e.must(<-stopped)
	e.asRoot(node, mysqltest.ByFlavor(e.T, "RESET REPLICA", "START REPLICA"))
}

// holdAppliers blocks the appliers of all replicas until their servers die or they are released, and lets the replicas
// acknowledge rows. The rows follow some large ones, so that it would take a while to fetch them again.
func (e *e2e) holdAppliers(st api.Status) (release []func()) {
	e.Helper()
	db := e.root(st.Primary)
	e.asRoot(st.Primary, "CREATE TABLE IF NOT EXISTS bulky (id INT PRIMARY KEY, b LONGBLOB)")
	for _, r := range replicasOf(st) {
		end, err := load.Lock(e.Context(), e.root(r), "load_rows")
		if err != nil {
			e.Fatal(err)
		}
		e.Cleanup(end)
		release = append(release, end)
	}
	e.grow(10)
	for id := range 10 {
		if _, err := db.ExecContext(e.Context(), "REPLACE INTO bulky VALUES (?, REPEAT(RANDOM_BYTES(1000), 1000))", id); err != nil {
			e.Fatal(err)
		}
	}
	e.grow(50)
	return release
}

// receives reports whether a server answers and has started its receiver.
func (e *e2e) receives(node string) bool {
	db, err := e.Root(node)
	if err != nil {
		return false
	}
	defer db.Close()
	channels, _ := load.Table(e.Context(), db, "SHOW REPLICA STATUS")
	return slices.ContainsFunc(channels, func(c map[string]string) bool { return c["Replica_IO_Running"]+c["Slave_IO_Running"] != "No" })
}

// hasEveryRow checks that a server has the rows that were acknowledged so far.
func (e *e2e) hasEveryRow(node string) {
	e.Helper()
	server := e.Servers[slices.IndexFunc(e.Servers, func(s load.Server) bool { return s.Name == node })]
	v, err := load.Check(e.Context(), []load.Server{server}, e.load.Acks(), -1, 5*time.Second)
	if err != nil || v.Lost() > 0 {
		e.Fatalf("%s has taken over without all acknowledged rows: %s, %v", node, v, err)
	}
}

// Whatever kind of statement waits for its acknowledgement when the primary dies, the former primary
// ends with the same contents as its successor: it takes the statement back, or is rebuilt.
func TestOldPrimaryEndsWithEqualRows(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.222.0")
	e.ha("config", "set", "availability=strict") // so that commits wait indefinitely
	e.asRoot(e.healthy().Primary, "CREATE TABLE kept (id INT PRIMARY KEY)", "INSERT INTO kept VALUES (1)",
		"CREATE TABLE plain (id INT PRIMARY KEY) ENGINE=MyISAM")
	for _, tail := range [][]string{
		{"INSERT INTO kept VALUES (2)"},
		{"CREATE TABLE created (id INT PRIMARY KEY)"},
		{"TRUNCATE kept"},
		{"INSERT INTO plain VALUES (1)"},
		{"INSERT INTO kept VALUES (3)", "CREATE TABLE mixed (id INT PRIMARY KEY)"},
	} {
		st := e.healthy()
		e.load.Pause()
		db := e.root(st.Primary)
		var thaw []func()
		for _, r := range replicasOf(st) {
			thaw = append(thaw, e.frozen(r, "mysqld"), e.frozen(r, "agent"))
		}
		e.endDumps(db) // frozen servers would still receive what is in their sockets
		answers := make(chan error, len(tail))
		for _, statement := range tail {
			go func() { _, err := db.ExecContext(t.Context(), statement); answers <- err }()
			e.wait(300 * time.Millisecond)
		}
		if len(answers) > 0 {
			t.Fatalf("%q did not wait: %v", tail, <-answers)
		}
		at := time.Now()
		e.kill(st.Primary, sandbox.KillMysqld)
		for _, f := range thaw {
			f()
		}
		e.load.Resume()
		successor := e.takenOver(st.Primary, at, 30*time.Second).Server
		e.healthy()
		e.eventually(30*time.Second, fmt.Sprintf("equal contents after %q", tail), func() (bool, string) {
			has, want := e.contents(st.Primary), e.contents(successor)
			return has == want, fmt.Sprintf("%s has %s, and %s has %s", st.Primary, has, successor, want)
		})
		t.Logf("%q: %s follows again after %s", tail, st.Primary, time.Since(at).Round(10*time.Millisecond))
	}
	e.check()
}

// contents describes the tables of TestOldPrimaryEndsWithEqualRows on a server.
func (e *e2e) contents(node string) string {
	ctx, cancel := context.WithTimeout(e.Context(), 5*time.Second)
	defer cancel()
	db, err := e.Root(node)
	if err != nil {
		return node + ": " + err.Error()
	}
	defer db.Close()
	var all strings.Builder
	for _, query := range []string{"SHOW TABLES", "SELECT id FROM kept ORDER BY id", "SELECT id FROM plain ORDER BY id"} {
		rows, err := load.Table(ctx, db, query)
		if err != nil {
			return node + ": " + err.Error()
		}
		fmt.Fprint(&all, rows)
	}
	return all.String()
}
