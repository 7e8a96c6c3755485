package node

import (
	"testing"
	"time"

	"ha/agent/node/nodetest"
)

// An unmanaged mysqld is left running while it serves as the primary, and restarted afterwards.
func TestUnmanagedPrimaryIsRestartedWhenItsLeaseEnds(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		time.Sleep(2 * time.Second)
		b.end()
		b.md.Set(func(f *nodetest.State) { f.UnmanagedRun = f.Runs })
		b.md.Forget()
		b.begin()
		time.Sleep(2 * testLease)
		if !b.open() || b.md.Did("Terminate") {
			t.Fatalf("clients noticed: %s", b.md.Effects())
		}
		b.co.set(func(c *coordinator) { c.grant.Lease = 0 })
		b.within(3*testLease, "restarted", func() bool { return b.md.Did("Terminate") && b.md.Did("Start") })
	})
}
