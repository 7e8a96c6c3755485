package mysqlctl_test

import (
	"context"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// A KILL of START REPLICA can deadlock mysqld while its threads are being listed.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestInterruptedStartDoesNotHangTheServer(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	defer func() { cancel(); <-done }()
	go func() {
		defer close(done)
		for ctx.Err() == nil {
			_, _ = r.Monitor.Status(ctx)
		}
	}()
	const starting = "SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_INFO LIKE 'START % SQL_THREAD'"
	for round := range 12 {
		if err := r.Replica.StopApplier(mysqltest.Ctx(t, 20*time.Second)); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		following, interrupt := context.WithCancel(ctx)
		followed := make(chan struct{})
		go func() {
			defer close(followed)
			_ = r.Replica.Follow(following, p.Source(), false)
		}()
		polltest.Eventually(t, 20*time.Second, "the applier starts", func() bool {
			select {
			case <-followed:
				return true
			default:
				var n int
				return r.Root.QueryRowContext(mysqltest.Ctx(t, 20*time.Second), starting).Scan(&n) == nil && n > 0
			}
		})
		interrupt()
		<-followed
	}
}
