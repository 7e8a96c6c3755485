package sandbox_test

import (
	"database/sql"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// routedSession opens a session through the router, and returns a function that runs a statement in it and returns
// its first value. The session never reconnects.
func routedSession(t *testing.T, s *sandbox.Sandbox) func(statement string) string {
	t.Helper()
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	db, err := sql.Open("mysql", s.Router.DSN())
	if err != nil {
		t.Fatal(err)
	}
	c, err := db.Conn(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close(); db.Close() })
	return func(statement string) (value string) {
		t.Helper()
		if strings.HasPrefix(statement, "SELECT") {
			err = c.QueryRowContext(ctx, statement).Scan(&value)
		} else {
			_, err = c.ExecContext(ctx, statement)
		}
		if err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
		return value
	}
}

// The sandbox's router keeps a session through a switchover, and stops as its signals say.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestRouter(t *testing.T) {
	t.Setenv("HA_ROUTER_STOP_TIMEOUT", "10m") // so that no stop below is due to the timeout
	r := newTestSandbox(t, "127.0.141.0")
	if out, _ := r.sandbox(0, "up", "--base-address", r.base, "--nodes", "2"); !strings.Contains(out, "-h 127.0.141.1 -P 6446") {
		t.Errorf("the router is not shown:\n%s", out)
	}
	s, err := sandbox.Open(r.dir)
	if err != nil {
		t.Fatal(err)
	}
	terminate := func() {
		t.Helper()
		pids := s.PIDs(sandbox.RouterName, "")
		if len(pids) != 1 || syscall.Kill(pids[0], syscall.SIGTERM) != nil {
			t.Fatalf("cannot signal the router: processes %v", pids)
		}
		polltest.Eventually(t, 30*time.Second, "a closed port", func() bool {
			c, err := net.DialTimeout("tcp", s.Router.Write, time.Second)
			if err == nil {
				c.Close()
			}
			return err != nil
		})
	}
	restart := func() {
		t.Helper()
		polltest.Eventually(t, 30*time.Second, "the router's exit", func() bool { return len(s.PIDs(sandbox.RouterName, "")) == 0 })
		r.sandbox(0, "start", "router")
	}

	run := routedSession(t, s)
	run("CREATE TABLE t (i INT PRIMARY KEY)")
	before := run("SELECT @@server_id")
	r.wants(0, nil, "switchover")
	if run("SELECT @@server_id") == before {
		t.Error("the session is still on the old primary")
	}

	// One signal lets a transaction finish.
	run("BEGIN")
	run("INSERT INTO t VALUES (1)")
	terminate()
	run("COMMIT")
	restart()

	// A second signal does not.
	run = routedSession(t, s)
	run("BEGIN")
	run("INSERT INTO t VALUES (2)")
	terminate()
	terminate()
	restart()

	r.sandbox(2, "kill", "router", "mysqld")
	r.sandbox(0, "kill", "router", "host")
	restart()
	if rows := routedSession(t, s)("SELECT GROUP_CONCAT(i) FROM t"); rows != "1" {
		t.Errorf("committed rows: %s, want 1", rows)
	}
}
