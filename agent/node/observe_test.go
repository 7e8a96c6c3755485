package node

import (
	"testing"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/nodetest"
	"ha/agent/node/observer"
	"ha/raftfsm"
)

// The wait is measured from the last acknowledgement, so a long statement or a moving queue does not count.
func TestWaitingIsCountedFromTheLastAck(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Set(func(f *nodetest.State) { f.Waiting, f.WaitingFor = 1, time.Minute })
		time.Sleep(time.Second)
		if r := b.co.last(); r.Waiting != 1 || r.WaitingFor > 1200*time.Millisecond || r.WaitingFor < 500*time.Millisecond {
			t.Errorf("after a second: %d wait for %s", r.Waiting, r.WaitingFor)
		}
		b.md.Set(func(f *nodetest.State) { f.YesTx++ })
		time.Sleep(500 * time.Millisecond)
		if r := b.co.last(); r.WaitingFor > 600*time.Millisecond {
			t.Errorf("after an ack: %s", r.WaitingFor)
		}
		time.Sleep(3 * time.Second)
		if r := b.co.last(); r.WaitingFor < 3*time.Second {
			t.Errorf("no ack for three seconds: %s", r.WaitingFor)
		}
	})
}

// Unacknowledged commits are reported, except those from before semi-sync was enabled.
func TestUnackedCommitsAreReported(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.NoTx = 7 })
		time.Sleep(time.Second)
		b.lead(1)
		time.Sleep(time.Second)
		if r := b.co.last(); r.Unacked != 0 {
			t.Errorf("%d from before", r.Unacked)
		}
		b.md.Set(func(f *nodetest.State) { f.NoTx += 2 })
		time.Sleep(time.Second)
		if r := b.co.last(); r.Unacked != 2 {
			t.Errorf("Unacked = %d, want 2", r.Unacked)
		}
		b.mustOrder(raftfsm.Order{Token: tok(1, 12, 1), Op: raftfsm.OpSetAcks, K: 1})
		time.Sleep(time.Second)
		if r := b.co.last(); r.Unacked != 0 {
			t.Errorf("Unacked = %d after semi-sync was configured again", r.Unacked)
		}
		// One that was being committed meanwhile: the barrier holds for it.
		b.md.Set(func(f *nodetest.State) { f.NoTx++ })
		time.Sleep(time.Second)
		b.mustOrder(raftfsm.Order{Token: tok(1, 12, 2), Op: raftfsm.OpBarrier})
		time.Sleep(time.Second)
		if r := b.co.last(); r.Unacked != 0 {
			t.Errorf("%d from before the barrier", r.Unacked)
		}
		b.md.Set(func(f *nodetest.State) { f.NoTx++ })
		time.Sleep(time.Second)
		if r := b.co.last(); r.Unacked != 1 {
			t.Errorf("Unacked = %d after the barrier, want 1", r.Unacked)
		}
	})
}

// Disabled scheduled events are reported on a primary only, and enabled by an order.
func TestDisabledEvents(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.EventsOff = 2 })
		time.Sleep(observer.RefreshEvery + time.Second)
		if r := b.co.last(); r.DisabledEvents != 0 {
			t.Errorf("a replica reports %d events", r.DisabledEvents)
		}
		b.lead(1)
		time.Sleep(observer.RefreshEvery + time.Second)
		if r := b.co.last(); r.DisabledEvents != 2 {
			t.Errorf("%d of 2 events reported", r.DisabledEvents)
		}
		b.mustOrder(raftfsm.Order{Token: tok(1, 12, 1), Op: raftfsm.OpEvents})
		time.Sleep(time.Second)
		if r := b.co.last(); r.DisabledEvents != 0 || !b.md.Did("enableEvents") {
			t.Errorf("%d events sleep still: %s", r.DisabledEvents, b.md.Effects())
		}
	})
}

// No report is sent before the first poll: it would wrongly show that commits wait for no replica.
func TestNoReportBeforeFirstPoll(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.md.Set(func(f *nodetest.State) { f.StatusDelay = 10 * observer.PollWait })
		b.up()
		time.Sleep(3 * nodeutil.QueryTimeout)
		b.co.set(func(c *coordinator) {
			if len(c.reports) == 0 {
				t.Error("nothing was reported")
			}
			for _, r := range c.reports {
				if r.Mysqld == raftfsm.MysqldRunning && r.ServerUUID == "" {
					t.Fatalf("reported before it was looked at: %+v", r)
				}
			}
		})
	})
}

// While clients wait for the next primary, mysqld is not asked for what rarely changes. It is soon after.
func TestNoSlowPollWhileClientsWait(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.EventsOff = 2 })
		b.lead(1)
		b.n.Trigger()
		time.Sleep(clientsWaitFor / 2)
		if r := b.co.last(); r.SuperReadOnly || r.DisabledEvents != 0 {
			t.Errorf("read-only %v, and %d events were counted", r.SuperReadOnly, r.DisabledEvents)
		}
		time.Sleep(clientsWaitFor/2 + time.Millisecond)
		if r := b.co.last(); r.DisabledEvents != 2 {
			t.Errorf("%d of 2 events reported", r.DisabledEvents)
		}
	})
}
