package mysqlctl_test

import (
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// The worker's error is reported with its number, table and column, instead of the coordinator thread's.
func TestApplierErrorComesFromTheWorker(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	r.Exec("SET GLOBAL super_read_only = OFF")
	c, err := r.Root.Conn(ctx)
	must(t, err)
	defer c.Close()
	quietly := func(statements ...string) {
		for _, s := range append([]string{"SET sql_log_bin = 0"}, statements...) {
			_, err := c.ExecContext(ctx, s)
			must(t, err)
		}
	}
	stopsWith := func(number int, words ...string) {
		t.Helper()
		e := r.Replica.WorkerError(ctx, r.AwaitApplierError())
		if e.Number != number {
			t.Errorf("%d %s, want %d", e.Number, e.Text, number)
		}
		for _, w := range words {
			if !strings.Contains(e.Text, w) {
				t.Errorf("%d %s: no %q", e.Number, e.Text, w)
			}
		}
		if strings.Contains(e.Text, "performance_schema") || strings.HasPrefix(e.Text, "Worker") {
			t.Errorf("%d %s", e.Number, e.Text)
		}
	}
	quietly("INSERT INTO app.t VALUES (1, 'in the way')")
	must(t, p.Insert(ctx, "collides"))
	stopsWith(1062, "app.t", "PRIMARY")

	quietly("DELETE FROM app.t", "START REPLICA SQL_THREAD")
	mysqltest.CaughtUp(t, p, r)
	quietly("DELETE FROM app.t", "ALTER TABLE app.t MODIFY v INT")
	must(t, p.Insert(ctx, "no number"))
	stopsWith(mysqltest.ByFlavor(t, 13146, 1677), mysqltest.ByFlavor(t, "Column v", "Column 1")+" of table 'app.t'", "int")

	quietly("DROP TABLE app.t", "START REPLICA SQL_THREAD")
	stopsWith(1146, "app.t")
}

// A former primary that is promoted again drains its relay log although its semi-sync source is still on.
func TestDrainOfAFormerPrimary(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 20*time.Second)
	must(t, r.Replica.StopApplier(ctx))
	must(t, p.Insert(ctx, "received"))
	_, err := r.Replica.SealReplica(ctx)
	must(t, err)
	r.Exec("SET GLOBAL rpl_semi_sync_source_enabled = ON")
	executed, err := r.Replica.Drain(ctx)
	must(t, err)
	wantSet(t, "drained", executed, p.MustStatus().Executed)
}

// The source side was switched on while the applier ran, so that it waits for an acknowledgement.
func TestDrainOfAnApplierThatWaitsAsASource(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 30*time.Second)
	r.Exec("SET GLOBAL rpl_semi_sync_source_enabled = ON")
	must(t, p.Insert(ctx, "first"))
	must(t, p.Insert(ctx, "second"))
	_, err := r.Replica.SealReplica(ctx)
	must(t, err)
	executed, err := r.Replica.Drain(ctx)
	must(t, err)
	wantSet(t, "drained", executed, p.MustStatus().Executed)
}
