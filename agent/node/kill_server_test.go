package node

import (
	"context"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// Whatever a client does, a primary is made read-only without a kill.
func TestRealFenceKillsBlockingSessions(t *testing.T) {
	c := newCell(t, 1, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--event-scheduler=ON") })
	a := c.nodes[0]
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)", "INSERT INTO app.t (v) VALUES ('one')")
	pid := a.Process.PID()
	const sleeps = "SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_STATE = 'User sleep'"
	for name, statements := range map[string][]string{
		"update":      {"UPDATE app.t SET v = SLEEP(60)"},
		"table lock":  {"LOCK TABLES app.t WRITE", "DO SLEEP(60)"},
		"global lock": {"FLUSH TABLES WITH READ LOCK", "DO SLEEP(60)"},
		"event":       {"CREATE EVENT app.e ON SCHEDULE AT NOW() DO UPDATE app.t SET v = SLEEP(60)"},
	} {
		client, err := a.Root.Conn(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			defer client.Close()
			for _, s := range statements {
				_, _ = client.ExecContext(context.Background(), s)
			}
		}()
		polltest.Eventually(t, 10*time.Second, name+" runs", func() bool { return a.Value(sleeps) == "1" })
		cuts := a.n.fence.Disconnects()
		if sealed := a.must(raftfsm.Order{Op: raftfsm.OpSeal, Former: true}); !sealed.Running || a.Process.PID() != pid || !a.MustStatus().SuperReadOnly {
			t.Fatalf("%s: %+v", name, sealed)
		}
		<-ended
		polltest.Eventually(t, 10*time.Second, "clients are ended", func() bool { return a.n.fence.Disconnects() > cuts })
		c.promoteNext(a, 0)
	}

	// A rollback outlasts the half second of a fence. Nothing is written meanwhile.
	a.Exec("CREATE TABLE app.big (id INT PRIMARY KEY, a INT, b INT, KEY (a), KEY (b))")
	insert := mysqltest.ByFlavor(t, "INSERT /*+ SET_VAR(cte_max_recursion_depth = 1000000) */", "SET STATEMENT max_recursive_iterations = 1000000 FOR INSERT")
	fill := insert + " INTO app.big WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 100000) " +
		"SELECT i, CRC32(i) >> 1, IF(i < 100000, CRC32(-i) >> 1, SLEEP(60)) FROM n"
	filled := make(chan error, 1)
	go func() { _, err := a.App.ExecContext(context.Background(), fill); filled <- err }()
	polltest.Eventually(t, time.Minute, "the rows are written", func() bool { return a.Value(sleeps) == "1" })
	c.mu.Lock()
	c.silent = true
	c.mu.Unlock()
	time.Sleep(50 * time.Millisecond) // a grant may be on its way
	a.n.fence.EndLease()
	if err := <-filled; err == nil {
		t.Error("the statement was not ended")
	}
	began := time.Now()
	if err := a.Insert(mysqltest.Ctx(t, time.Minute), "late"); err == nil {
		t.Error("a row was written after the fence")
	}
	polltest.Eventually(t, time.Minute, "fenced", func() bool { return a.n.fence.Armed() == 0 })
	t.Logf("the rollback took %s", time.Since(began))
	if a.Process.PID() != pid {
		t.Error("mysqld was killed")
	}
}
