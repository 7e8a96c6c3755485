package mysqlctl_test

import (
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// A replica receives a barrier, and only then begins to acknowledge.
func TestBarrierReceivedBeforeAcknowledging(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := nodes[0], nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	mysqltest.Primary(t, 0, p)
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	mysqltest.CaughtUp(t, p, r)
	must(t, p.Primary.ConfigureSource(ctx, 1))
	before := p.MustStatus().Executed
	done := make(chan error, 1)
	go func() { done <- p.Primary.Barrier(mysqltest.Ctx(t, 15*time.Second), 1, 1) }()
	polltest.Eventually(t, 10*time.Second, "the replica has the barrier", func() bool {
		pos, err := r.Replica.Position(ctx)
		return err == nil && !before.Contains(pos.All())
	})
	must(t, r.Replica.SetReplicaAck(ctx, true))
	must(t, <-done)
}
