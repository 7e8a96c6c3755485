package mysqlctl_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// stoppedWithMemoryTable returns a primary with a MEMORY table, and its stopped replica.
func stoppedWithMemoryTable(t *testing.T) (ctx context.Context, p, r *mysqltest.Node) {
	t.Helper()
	nodes := mysqltest.Start(t, 2)
	ctx, p, r = mysqltest.Ctx(t, 2*time.Minute), mysqltest.Primary(t, 0, nodes...), nodes[1]
	p.Exec("CREATE TABLE app.m (id INT PRIMARY KEY) ENGINE=MEMORY", "INSERT INTO app.m VALUES (1)")
	mysqltest.CaughtUp(t, p, r)
	must(t, r.Stop(ctx))
	return ctx, p, r
}

// The rows were read at a commit that a failover has lost, so the applier never stops at their position.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestRefillAtALostCommitIsGivenUp(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL reports no commit that a failover can lose")
	}
	ctx, p, r := stoppedWithMemoryTable(t)
	fill, err := p.Tables.MemoryRows(ctx, nil)
	must(t, err)
	fill.At = fill.At.Union(gtid.MustParse("0-77-1000"))
	r.Tables.RefillNext(&fill)
	must(t, r.Start(ctx))
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	if why := r.Tables.UnfilledReason(); why != "" {
		t.Fatalf("given up before any later commit: %s", why)
	}
	must(t, p.Insert(ctx, "after the failover"))
	polltest.Eventually(t, enough, "the tables are to be read again", func() bool {
		r.MustStatus()
		return strings.Contains(r.Tables.UnfilledReason(), "newer than the tables' rows")
	})
}

// A replica that is promoted while it ignores MEMORY tables replicates them when it is a replica again.
func TestPromotionEndsTheRefillFilter(t *testing.T) {
	ctx, p, r := stoppedWithMemoryTable(t)
	must(t, p.Insert(ctx, "not replicated yet"))
	fill, err := p.Tables.MemoryRows(ctx, nil)
	must(t, err)
	fill.Why = "no answer"
	r.Tables.RefillNext(&fill)
	must(t, r.Start(ctx))
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	mysqltest.CaughtUp(t, p, r)
	if ignoredTables(t, r) == "" {
		t.Fatal("no table is ignored")
	}
	_, err = r.Replica.SealReplica(ctx)
	must(t, err)
	_, err = r.Replica.Drain(ctx)
	must(t, err)
	must(t, r.Replica.ResetReplica(ctx))
	if got := ignoredTables(t, r); got != "" {
		t.Errorf("the promoted server ignores %s", got)
	}
}

// The restart has emptied the replica's table, so replicating the conversion would not bring its rows back.
func TestRefillOfATableWithAnotherEngineOnThePrimary(t *testing.T) {
	ctx, p, r := stoppedWithMemoryTable(t)
	p.Exec("ALTER TABLE app.m ENGINE=InnoDB", "INSERT INTO app.m VALUES (2)")
	own, err := r.Files.MemoryTables()
	must(t, err)
	fill, err := p.Tables.MemoryRows(ctx, own)
	must(t, err)
	r.Tables.RefillNext(&fill)
	must(t, r.Start(ctx))
	p.Exec("INSERT INTO app.m VALUES (3)")
	polltest.Eventually(t, enough, "all is applied", func() bool {
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		return r.MustStatus().Executed.Contains(p.MustStatus().Executed)
	})
	if got := r.Rows("SELECT id FROM app.m ORDER BY id"); got != "1\n2\n3\n" {
		t.Errorf("the replica has the rows %q", got)
	}
}
