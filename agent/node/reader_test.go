package node

import (
	"fmt"
	"testing"
	"time"

	"ha/raftfsm"
)

// The readers' address is held while grants allow it, and released when mysqld stops.
func TestReader(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.Reader = func(until time.Duration) { b.note(fmt.Sprint(until > b.clock.Boottime()+testLease-time.Second)) }
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 1, Primary: "n2", Reader: testLease} })
		b.up()
		b.within(time.Second, "a call to hold the address", func() bool { return b.hooked() == "true" })
		b.co.set(func(c *coordinator) { c.grant.Reader = 0 })
		b.within(time.Second, "a call to drop the address", func() bool { return b.hooked() == "true false" })
		b.co.set(func(c *coordinator) { c.grant.Reader = testLease })
		b.within(time.Second, "a call to hold the address again", func() bool { return b.hooked() == "true false true" })
		b.co.set(func(c *coordinator) { c.grant.Reader = 0; c.err = errTest })
		b.md.Crash()
		b.within(50*time.Millisecond, "dropped with mysqld", func() bool { return b.hooked() == "true false true false" })
	})
}

// Grants that arrive out of order, and expired leases.
func TestTakeReader(t *testing.T) {
	inBubble(t, func(b *bench) {
		var got []time.Duration
		b.cfg.Reader = func(until time.Duration) { got = append(got, until) }
		b.co.set(func(c *coordinator) { c.err = errTest })
		b.begin()
		now := b.clock.Boottime()
		b.n.fence.GrantReader(testLease, now)
		b.n.fence.GrantReader(0, now-time.Second) // late
		b.n.fence.GrantReader(0, now+time.Second)
		b.n.fence.GrantReader(testLease, now)             // late
		b.n.fence.GrantReader(0, now+2*time.Second)       // no news
		b.n.fence.GrantReader(testLease, now-2*testLease) // over before it came
		if fmt.Sprint(got) != fmt.Sprint([]time.Duration{now + testLease, 0}) {
			t.Errorf("%v", got)
		}
	})
}
