package mysqlctl_test

import (
	"strings"
	"testing"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// A worker that waits for its turn to commit fails after the one before it, but is not the cause.
func TestApplierErrorIsNotThatOfAWaitingWorker(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it shows only the first worker's error")
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	mysqltest.CaughtUp(t, p, r)
	r.Exec("SET GLOBAL super_read_only = OFF", "STOP REPLICA SQL_THREAD", "SET GLOBAL replica_parallel_workers = 4",
		"SET GLOBAL replica_preserve_commit_order = ON", "START REPLICA SQL_THREAD")
	p.Exec("CREATE TABLE app.first (id INT PRIMARY KEY)") // an applier runs its first transaction alone
	mysqltest.CaughtUp(t, p, r)
	obstacle, err := r.Root.Conn(ctx)
	must(t, err)
	defer obstacle.Close()
	for _, statement := range []string{"SET sql_log_bin = 0", "BEGIN", "INSERT INTO app.t VALUES (1, 'in the way')"} {
		_, err := obstacle.ExecContext(ctx, statement)
		must(t, err)
	}

	// The statements overlap on the primary, so the replica applies them in parallel.
	r.Freeze()
	inserted := p.InsertWaiting("collides")
	owned := p.Value("SELECT @@global.gtid_owned")
	created := make(chan error, 1)
	go func() {
		_, err := p.Root.ExecContext(ctx, "CREATE DATABASE innocent")
		created <- err
	}()
	polltest.Eventually(t, enough, "both have a GTID", func() bool { return p.Value("SELECT @@global.gtid_owned") != owned })
	r.Thaw()
	must(t, <-inserted)
	must(t, <-created)
	polltest.Eventually(t, enough, "a worker waits for its turn", func() bool {
		return r.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_STATE LIKE 'Waiting for preceding%'") == "1"
	})
	_, err = obstacle.ExecContext(ctx, "COMMIT")
	must(t, err)

	e := r.Replica.WorkerError(ctx, r.AwaitApplierError())
	if e.Number != 1062 || !strings.Contains(e.Text, "app.t") {
		t.Errorf("%d %s, want the duplicate key in app.t", e.Number, e.Text)
	}
}
