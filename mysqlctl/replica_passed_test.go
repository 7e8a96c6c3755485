package mysqlctl_test

import (
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// The last transaction of a primary changes nothing, so MariaDB's replicas do not log it. They must still have its
// GTID under the next primary, whether they had received it or not.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestLastTransactionChangesNothing(t *testing.T) {
	nodes := mysqltest.Start(t, 4)
	p, next, behind := mysqltest.Primary(t, 0, nodes...), nodes[1], nodes[3]
	ctx := mysqltest.Ctx(t, time.Minute)
	_, err := behind.Replica.SealReplica(ctx)
	must(t, err)
	tx, err := p.App.BeginTx(ctx, nil)
	must(t, err)
	if _, err := tx.ExecContext(ctx, "INSERT INTO app.t VALUES (1, 'once'), (1, 'twice')"); err == nil {
		t.Fatal("a duplicate key was accepted")
	}
	_, err = tx.ExecContext(ctx, "SAVEPOINT a")
	must(t, err)
	must(t, tx.Commit())
	mysqltest.CaughtUp(t, p, next)
	mysqltest.CaughtUp(t, p, nodes[2])
	floor := p.MustStatus().Executed

	_, err = next.Replica.SealReplica(ctx)
	must(t, err)
	must(t, next.Replica.LogPassed(ctx))
	must(t, next.Primary.OpenWrites(ctx))
	must(t, next.Tables.EnsureSchema(ctx, "test")) // on the agent's sessions, which must have their own server_id again
	must(t, next.Insert(ctx, "next epoch"))
	if now := next.MustStatus(); !now.Executed.Minus(now.Executed.Only(now.ServerUUID)).Equal(floor) {
		t.Errorf("the new primary has %s after %s", now.Executed, floor)
	}
	for i, r := range nodes[2:] {
		must(t, r.Replica.Follow(ctx, next.Source(), false))
		polltest.Eventually(t, enough, "the replica has the row", func() bool { return r.Rows(allRows) == next.Rows(allRows) })
		if has := r.MustStatus().Executed; !has.Contains(floor) {
			t.Errorf("replica %d lacks %s", i, floor.Beyond(has))
		}
	}
}
