package mysqlctl_test

import (
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// A replica receives all waiting commits before it acknowledges. They must finish once it does, although no further
// commit can be logged, and they must not finish for a replica that lacks one of them.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestLostAcknowledgementIsRepeated(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL logs further commits, and a barrier releases the earlier ones")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, r.Replica.SetReplicaAck(ctx, false))
	first := p.InsertWaiting("first group")
	must(t, r.Replica.WaitReceived(ctx, p.MustStatus().Executed))
	second := p.InsertWaiting("second group")
	must(t, r.Replica.WaitReceived(ctx, p.MustStatus().Executed))
	stillWait := func(n int) {
		t.Helper()
		for end := time.Now().Add(time.Second); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			if got := p.MustStatus().Waiting; got != n {
				t.Fatalf("%d commits wait, want %d", got, n)
			}
		}
	}
	stillWait(2)

	// The replica acknowledges from now on, but is frozen before it can receive a third commit.
	third := make(chan error, 1)
	go func() { third <- p.Insert(ctx, "not logged yet") }()
	for p.Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO LIKE 'INSERT%'") != "3" && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	must(t, r.Replica.SetReplicaAck(ctx, true))
	polltest.Eventually(t, enough, "the replica is connected", func() bool { // Status would already release the commits
		return p.Value("SELECT VARIABLE_VALUE FROM information_schema.GLOBAL_STATUS WHERE VARIABLE_NAME = 'Rpl_semi_sync_master_clients'") == "1"
	})
	r.Freeze()
	polltest.Eventually(t, enough, "only the third commit waits", func() bool { return p.MustStatus().Waiting == 1 })
	must(t, <-first)
	must(t, <-second)
	stillWait(1)
	r.Thaw()
	must(t, <-third)
	if n := p.MustStatus().Source.NoTx; n != 0 {
		t.Errorf("%d commits finished without an acknowledgement", n)
	}
}
