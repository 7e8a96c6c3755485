package node

import (
	"context"
	"testing"
	"time"
)

func (f *fakeMysqld) StartedByAgent() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.alive || f.unmanagedRun == 0 || f.runs != f.unmanagedRun
}

func (f *fakeMysqld) Terminate(context.Context) error {
	f.set(func(f *fakeMysqld) {
		f.log = append(f.log, "Terminate")
		f.die()
	})
	return nil
}

func (f *fakeMysqld) AwaitStop(ctx context.Context) string {
	select {
	case <-ctx.Done():
	case <-f.Exited():
	}
	return ""
}

// An unmanaged mysqld is left running while it serves as the primary, and restarted afterwards.
func TestUnmanagedPrimaryIsRestartedWhenItsLeaseEnds(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		time.Sleep(2 * time.Second)
		b.end()
		b.md.set(func(f *fakeMysqld) { f.unmanagedRun = f.runs })
		b.md.forget()
		b.begin()
		time.Sleep(2 * testLease)
		if !b.open() || b.md.did("Terminate") {
			t.Fatalf("clients noticed: %s", b.md.effects())
		}
		b.co.set(func(c *coordinator) { c.grant.Lease = 0 })
		b.within(3*testLease, "restarted", func() bool { return b.md.did("Terminate") && b.md.did("Start") })
	})
}
