package e2e

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

func newMariaDB(t *testing.T, base string) *e2e {
	needsTwoReplicas(t)
	if !mysqltest.OnMariaDB(t) {
		t.Skip("only MariaDB behaves like this")
	}
	return newE2E(t, base)
}

func (e *e2e) awaitEventText(text string) {
	e.Helper()
	e.eventually(time.Minute, text, func() (bool, string) {
		_, out := e.try("events", "-n", "100")
		return strings.Contains(out, text), out
	})
}

func (e *e2e) awaitSuccessor(old string) {
	e.Helper()
	e.eventually(time.Minute, "a new primary", func() (bool, string) {
		st, err := e.Status(e.Context())
		return err == nil && st.Primary != "" && st.Primary != old, fmt.Sprint(st.Issues, err)
	})
}

// awaitRelaxed waits until a replica has noticed that the change of primary is over.
func (e *e2e) awaitRelaxed(replica string) {
	e.Helper()
	e.eventually(time.Minute, "gtid_strict_mode is off", func() (bool, string) {
		return e.number(replica, "SELECT @@gtid_strict_mode") == 0, replica
	})
}

func TestPrivilegedHabitsCostNoRebuild(t *testing.T) {
	e := newMariaDB(t, "127.3.141.0")
	primary, err := e.HealthyPrimary(e.Context())
	e.must(err)
	e.asRoot(primary.Name, "GRANT ALL ON *.* TO site IDENTIFIED BY 'site'", "CREATE TABLE site (id SERIAL)")
	db, err := mysqltest.OpenDB(stage.Login{Addr: primary.MySQL, User: "site", Password: "site"}.DSN())
	e.must(err)
	defer db.Close()
	var writers sync.WaitGroup
	for range 3 {
		c, err := db.Conn(t.Context())
		e.must(err)
		writers.Go(func() {
			defer c.Close()
			for ctx := mysqltest.Ctx(t, time.Minute); err == nil; time.Sleep(2 * time.Millisecond) {
				_, err = c.ExecContext(ctx, "INSERT INTO site VALUES ()")
			}
		})
	}
	e.issue(coded.CodeIgnoresReadOnly, "site@", true)
	e.ha("switchover")
	writers.Wait()

	st := e.healthy()
	for _, r := range replicasOf(st) {
		e.awaitRelaxed(r)
		for range 20 {
			e.asRoot(r, "FLUSH PRIVILEGES", "ANALYZE TABLE site")
			e.grow(3)
		}
	}
	e.grow(50)
	for _, r := range replicasOf(st) {
		e.catchUp(r)
	}
	e.healthy()

	t.Log("a switchover follows the statements at once")
	for _, r := range replicasOf(st) {
		e.asRoot(r, "FLUSH PRIVILEGES")
	}
	e.ha("switchover")
	st = e.healthy()
	if e.number(st.Primary, "SELECT @@gtid_strict_mode") != 1 {
		t.Error("the primary is not in strict mode")
	}
	for _, r := range replicasOf(st) {
		e.awaitRelaxed(r)
	}

	t.Log("the primary dies before any agent has seen the statements")
	e.byMysqld() // both agents are frozen
	var thaws []func()
	for _, r := range replicasOf(st) {
		thaws = append(thaws, e.frozen(r, "agent"))
		e.asRoot(r, "FLUSH PRIVILEGES")
	}
	e.grow(10)
	e.kill(st.Primary, sandbox.KillHost)
	for _, thaw := range thaws {
		thaw()
	}
	e.awaitSuccessor(st.Primary)
	e.start(st.Primary)
	e.healthy()
	e.check()
	if out := e.ha("events", "-n", "100"); strings.Contains(out, "rebuilding") {
		t.Error(out)
	}
	for _, r := range replicasOf(st) {
		if log, err := os.ReadFile(e.AgentLog(r)); err != nil || strings.Contains(string(log), coded.CodeGTIDReset) {
			t.Errorf("%s took the removal for a reset of its GTIDs: %v", r, err)
		}
	}
}

func TestKilledCommitIsReported(t *testing.T) {
	e := newMariaDB(t, "127.3.142.0")
	st := e.healthy()
	e.load.Stop()
	// The server finishes a commit whose client has gone. That one must not be taken for the commit below.
	e.eventually(30*time.Second, "the end of the load's sessions", func() (bool, string) {
		var sessions int
		err := e.rootRow(t.Context(), st.Primary, "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE USER = 'app'").Scan(&sessions)
		return err == nil && sessions == 0, fmt.Sprint(sessions, " sessions, ", err)
	})
	db := e.root(st.Primary)
	for _, r := range replicasOf(st) {
		e.frozen(r, "agent")
	}
	for _, r := range replicasOf(st) {
		e.kill(r, sandbox.KillHost)
	}
	done := make(chan error, 1)
	go func() {
		_, err := db.ExecContext(t.Context(), "INSERT INTO load_rows VALUES (-1, 1)")
		done <- err
	}()
	var id string
	e.eventually(5*time.Second, "a waiting commit", func() (bool, string) {
		err := e.rootRow(t.Context(), st.Primary, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for semi-sync ACK%'").Scan(&id)
		return err == nil, fmt.Sprint(err)
	})
	e.asRoot(st.Primary, "KILL QUERY "+id)
	e.must(<-done)
	record := e.NodeDir(st.Primary) + "/agent/doubted-commits.json"
	e.eventually(10*time.Second, "the agent's record", func() (bool, string) {
		_, err := os.Stat(record)
		return err == nil, fmt.Sprint(err)
	})
	e.kill(st.Primary, sandbox.KillHost)
	for _, r := range replicasOf(st) {
		e.start(r)
	}
	e.awaitSuccessor(st.Primary)
	e.start(st.Primary)
	e.awaitEventText(coded.CodeKilledCommit)
	e.healthy()
	e.wait(3 * time.Second) // nothing but the operator may clear the problem
	e.issue(coded.CodeKilledCommit, record, true)
	t.Log(e.ha("status"))
	e.must(os.Remove(record))
	e.issue(coded.CodeKilledCommit, "", false)
}

func TestFormerPrimaryThatLostAnXARowIsRebuilt(t *testing.T) {
	e := newMariaDB(t, "127.3.143.0")
	old := e.healthy().Primary
	e.load.Stop()
	// Whether recovery loses the row depends on the instant of the crash, so the test removes it.
	e.inSession(old, "XA START 'x'", "INSERT INTO load_rows VALUES (-1, 1)", "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'",
		"SET LOCAL sql_log_bin = 0", "DELETE FROM load_rows WHERE writer = -1")
	e.kill(old, sandbox.KillHost)
	e.awaitSuccessor(old)
	e.start(old)
	e.awaitEventText("has left it with other rows")
	e.eventually(2*time.Minute, "both replicas acknowledge", func() (bool, string) {
		st := e.status()
		return len(st.AckSet) == 2, fmt.Sprint(st.Issues)
	})
	e.issue(coded.CodeUnverified, "", false)
	if e.number(old, "SELECT COUNT(*) FROM app.load_rows WHERE writer = -1") != 1 {
		t.Error("the row is still missing")
	}
}
