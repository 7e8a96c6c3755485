package mysqlctl_test

import (
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// The relay log ends inside a transaction, and goes on with that of another source.
func TestPartialTransactionFromFormerSource(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p, r, next := mysqltest.Primary(t, 0, nodes...), nodes[1], nodes[2]
	halfReceived(t, p, r)
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	mysqltest.CaughtUp(t, p, next)
	must(t, p.Kill(ctx))
	_, err := next.SealReplica(ctx)
	must(t, err)
	_, err = next.Drain(ctx)
	must(t, err)
	must(t, next.OpenWrites(ctx))
	must(t, r.Follow(ctx, next.Source(), true))
	must(t, next.Insert(ctx, "from the next"))
	mysqltest.CaughtUp(t, next, r)
}
