package mysqlctl_test

import (
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// A demoted primary acknowledges its successor's commits at once and keeps answering queries.
// Disabling its semi-sync source, which blocks them for a second, comes later.
//
//ha:run mysql=test mariadb=long mysql-9=release alone
func TestFollowOfADeposedPrimary(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p, q := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	p.Exec("CREATE TABLE app.handed (i INT PRIMARY KEY AUTO_INCREMENT)")
	for range 2 {
		must(t, p.Primary.Fence(ctx))
		polltest.Eventually(t, enough, "caught up", func() bool { return q.MustStatus().Executed.Contains(p.MustStatus().Executed) })
		// While MySQL listens to a replica that has left, it takes a second to notice a new one.
		polltest.Eventually(t, enough, "q's former replicas are gone", func() bool { return len(q.MustStatus().DumpThreads) == 0 })
		_, err := q.Replica.SealReplica(ctx)
		must(t, err)
		must(t, q.Primary.ConfigureSource(ctx, 1))
		must(t, q.Primary.OpenWrites(ctx))
		began := time.Now()
		done := make(chan error, 1)
		go func() { done <- p.Replica.Follow(ctx, q.Source(), true) }()
		q.Exec("INSERT INTO app.handed VALUES ()")
		acked := time.Since(began)
		asked := time.Now()
		// A read that had to wait for the source to be disabled finds it off.
		off := p.Value("SELECT @@global.rpl_semi_sync_source_enabled") == "0"
		answered := time.Since(asked)
		t.Logf("first ack after %s, answer of the old primary after %s", acked, answered)
		if acked > 700*time.Millisecond || off && answered > 100*time.Millisecond {
			t.Errorf("first ack after %s, answer of the old primary after %s", acked, answered)
		}
		must(t, <-done)
		polltest.Eventually(t, enough, "applied", func() bool {
			return p.Value("SELECT COUNT(*) FROM app.handed") == q.Value("SELECT COUNT(*) FROM app.handed")
		})
		if st := p.MustStatus(); st.Source.Enabled || st.Replica.SQLState != "Yes" {
			t.Errorf("%+v", st)
		}
		// Left on p, the third server would acknowledge the next round's commit in place of the demoted primary.
		must(t, nodes[2].Replica.Follow(ctx, q.Source(), true))
		p, q = q, p
	}
}
