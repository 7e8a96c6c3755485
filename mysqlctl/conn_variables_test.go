package mysqlctl_test

import (
	"context"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/mysqltest"
)

// A CREATE USER that waits for its ack holds the privilege cache lock, which the agent must not need.
func TestWaitingCreateUserDoesNotBlockTheAgent(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	for _, n := range nodes { // as far as the agents' rights are concerned
		if got := n.MustStatus().Problems; len(got) > 0 {
			t.Error(got)
		}
	}
	_, err := r.Replica.SealReplica(ctx)
	must(t, err)
	waits(t, p, "CREATE USER waits IDENTIFIED BY 'x'")
	bounded := func() context.Context { return mysqltest.Ctx(t, unblocked) }
	// The agent takes a query of one second for a hang. The median is not affected by a single stall of the machine.
	quick := func(what string, f func()) {
		t.Helper()
		if took := medianTime(5, f); took >= time.Second {
			t.Errorf("%s takes %s", what, took)
		}
	}
	quick("status", func() { _, err = p.Monitor.Status(bounded()); must(t, err) })
	quick("position", func() { _, err = p.Replica.Position(bounded()); must(t, err) })
	quick("blockers", func() {
		bs, err := p.Primary.Blockers(bounded())
		if err != nil || len(bs) != 1 || bs[0].What != flavor.BlockerCommit {
			t.Errorf("blockers %v, %v", bs, err)
		}
	})
	if !mysqltest.OnMariaDB(t) {
		quick("poison", func() { must(t, p.Primary.Poison(bounded())) })
	}
	quick("configure", func() { must(t, p.Primary.ConfigureSource(bounded(), 1)) })
	quick("seal", func() { _, err = p.Replica.SealReplica(bounded()); must(t, err) })
	quick("kill clients", func() { must(t, p.Primary.KillClients(bounded())) })
	// Only once, because a fence that fails costs a connection, and no login succeeds while the statement waits.
	within(t, unblocked, "fence", func() {
		err := p.Primary.Fence(mysqltest.Ctx(t, 300*time.Millisecond))
		mustBe(t, err, mysqlctl.ErrNotFenced)
		mustBe(t, err, context.DeadlineExceeded)
	})
	if st := p.MustStatus(); st.SuperReadOnly || st.Waiting != 1 {
		t.Errorf("after a fence that failed: super_read_only %v, %d wait", st.SuperReadOnly, st.Waiting)
	}
	within(t, unblocked, "release", func() { must(t, p.Primary.ConfigureSource(ctx, 0)) })
	polltest.Eventually(t, enough, "none waits", func() bool { return p.MustStatus().Waiting == 0 })
}
