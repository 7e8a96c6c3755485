package node

import (
	"context"
	"fmt"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func upTo(n int) gtid.Set { return gtid.MustParse(fmt.Sprintf("%s:1-%d", otherUUID, n)) }

func TestReady(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Forget()
		b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpReady, Await: gtid.MustParse(otherUUID + ":1-5")})
		if got := b.md.Effects(); got != "flush" {
			t.Errorf("did %q", got)
		}
		a := b.order(raftfsm.Order{Token: tok(1, 11, 2), Op: raftfsm.OpReady, Await: gtid.MustParse(otherUUID + ":1-99")})
		if a.OK {
			t.Error("ready without what it was to have")
		}
	})
}

// A target is ready when its applier has caught up, or has stopped gaining.
func TestReadyReducesLag(t *testing.T) {
	const step, writes = 10 * time.Millisecond, 10
	for name, tc := range map[string]struct {
		behind, applies    int // transactions, and so many in a step
		left               uint64
		within, orderLimit time.Duration
	}{
		"it gains":       {2000, 2 * writes, 4 * writes, 3 * time.Second, 0},
		"it keeps pace":  {500, writes, 500, 2 * time.Second, 0},
		"it is stopped":  {500, 0, 1 << 20, readyWithin + step, time.Minute},
		"it is not late": {0, writes, 0, step, 0},
		"time is short":  {2000, 2 * writes, 2000, time.Second + step, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				executed, received := 10, 10+tc.behind
				b.md.Set(func(f *nodetest.State) { f.Received = upTo(received) })
				ctx, stop := context.WithCancel(context.Background())
				defer stop()
				go func() {
					wait.Sleep(ctx, time.Microsecond) // a step at the very instant of a poll would race with it
					for wait.Sleep(ctx, step) {
						received += writes
						executed = min(received, executed+tc.applies)
						b.md.Set(func(f *nodetest.State) { f.Executed, f.Received = upTo(executed), upTo(received) })
					}
				}()
				began := time.Now()
				b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpReady, Await: upTo(10), Within: tc.orderLimit})
				pos := b.md.CurrentPosition()
				if left, took := pos.Received.Minus(pos.Executed).Count(), time.Since(began); left > tc.left || took > tc.within {
					t.Errorf("ready after %s, with %d transactions to apply", took, left)
				}
			})
		})
	}
}

// The target stops receiving when it has the last rows, and opens when it has executed them.
func TestTargetSealsWhileItApplies(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Forget()
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: b.n.cfg.ID, Lease: 5 * time.Second} })
		answer := make(chan raftfsm.Answer)
		go func() {
			answer <- b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1, Await: upTo(12)})
		}()
		did := func(want string) {
			t.Helper()
			time.Sleep(100 * time.Millisecond)
			if got := b.md.Effects(); got != want {
				t.Errorf("did %q, want %q", got, want)
			}
		}
		did("")
		b.md.Set(func(f *nodetest.State) { f.Received = upTo(12) })
		did("SealReplica")
		b.md.Set(func(f *nodetest.State) { f.Executed = upTo(12) })
		did("SealReplica ConfigureSource1 OpenWrites")
		if a := <-answer; !a.OK {
			t.Errorf("%+v", a)
		}
	})
}

// An administrator can write to a read-only MariaDB server. The target acknowledges those rows until it stops
// receiving, so it must apply them before its own transactions take their numbers.
func TestTargetAppliesWhatItHasAcknowledged(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.md.Set(func(f *nodetest.State) { f.Version = "10.11.18-MariaDB" })
		b.up()
		b.md.Set(func(f *nodetest.State) { f.Executed, f.Received = gtid.MustParse("0-1-12"), gtid.MustParse("0-1-13") })
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: b.n.cfg.ID, Lease: 5 * time.Second} })
		promote := raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1, Await: gtid.MustParse("0-1-12")}
		if a := b.order(promote); a.Code != coded.CodeBehind || b.open() || b.md.Did("ConfigureSource1") {
			t.Errorf("%+v, did %s", a, b.md.Effects())
		}
		b.md.Set(func(f *nodetest.State) { f.Executed = f.Received })
		promote.Token = tok(2, 20, 2)
		b.mustOrder(promote)
	})
}

// A target that never gets the last rows stays read-only, and reports that it is behind.
func TestTargetWithoutTheLastRows(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: b.n.cfg.ID, Lease: 5 * time.Second} })
		a := b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1, Await: upTo(12)})
		if a.Code != coded.CodeBehind || b.open() {
			t.Errorf("%+v, open %v", a, b.open())
		}
	})
}
