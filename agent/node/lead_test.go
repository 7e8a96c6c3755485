package node

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

// routing records where clients are routed, and waits for ready.
type routing struct {
	said  []string
	held  func() bool
	ready func(context.Context) error
}

func (l *routing) on(b *bench) {
	b.cfg.Lead = func(epoch uint64, held func() bool) func(context.Context) error {
		b.mu.Lock()
		defer b.mu.Unlock()
		l.held = held
		if here := fmt.Sprint("here", epoch); len(l.said) == 0 || l.said[len(l.said)-1] != here { // it is said again and again
			l.said = append(l.said, here)
		}
		return func(ctx context.Context) error {
			if l.ready == nil {
				return nil
			}
			return l.ready(ctx)
		}
	}
	b.cfg.Leave = func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if len(l.said) > 0 && l.said[len(l.said)-1] != "away" {
			l.said = append(l.said, "away")
		}
	}
}

func (l *routing) all(b *bench) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(l.said, " ")
}

// Clients are routed here after the lease is granted and before the server is writable, and away when
// it is fenced. A restarted agent keeps routing them here.
func TestLead(t *testing.T) {
	inBubble(t, func(b *bench) {
		var l routing
		l.on(b)
		l.ready = func(ctx context.Context) error {
			if b.open() || b.n.lease.Held() != 2 || !l.held() {
				t.Errorf("led here: open %v, lease of %d", b.open(), b.n.lease.Held())
			}
			wait.Sleep(ctx, testLease+time.Second) // the reports renew the lease meanwhile
			return nil
		}
		b.up()
		b.lead(2)
		if !b.open() || l.all(b) != "here2" {
			t.Errorf("open %v, %s", b.open(), l.all(b))
		}
		b.end()
		l.said = nil
		b.begin()
		if l.all(b) != "here2" {
			t.Errorf("after a restart of the agent: %s", l.all(b))
		}
		b.mustOrder(raftfsm.Order{Token: tok(2, 21, 1), Op: raftfsm.OpSeal})
		if l.all(b) != "here2 away" || b.open() {
			t.Errorf("sealed: %s", l.all(b))
		}
	})
}

// Clients are routed back to a primary that resumes after a declined switchover.
func TestLeadAgainAfterADeclinedSwitchover(t *testing.T) {
	inBubble(t, func(b *bench) {
		var l routing
		l.on(b)
		b.up()
		b.lead(1)
		b.co.set(func(c *coordinator) { c.err = errTest })
		b.within(testLease+time.Second, "led away at the end of the lease", func() bool { return l.all(b) == "here1 away" })
		b.co.set(func(c *coordinator) { c.err = nil })
		b.within(5*time.Second, "it has a lease again", func() bool { return b.n.lease.Held() == 1 })
		b.md.Set(func(f *nodetest.State) { f.Hang["SealReplica"] = true }) // read-only, and then it does not go on
		a := b.order(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Gentle: true})
		if a.Code != coded.CodeBlocked || !b.open() || l.all(b) != "here1 away here1" {
			t.Errorf("%+v, open %v, %s", a, b.open(), l.all(b))
		}
	})
}

// A required address that does not come up keeps the server read-only, within the coordinator's timeout.
func TestLeadFails(t *testing.T) {
	inBubble(t, func(b *bench) {
		var l routing
		l.on(b)
		l.ready = func(ctx context.Context) error {
			<-ctx.Done()
			return coded.Refused("HA-TEST", "no route: %w", ctx.Err())
		}
		b.up()
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n1", Lease: testLease} })
		promote := raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1}
		began := time.Now()
		if a := b.order(promote); a.Code != "HA-TEST" || b.open() {
			t.Errorf("%+v, open %v", a, b.open())
		}
		if took := time.Since(began); took >= raftfsm.OrderTimeout(raftfsm.OpPromote) {
			t.Errorf("took %s", took)
		}
		// A seal does not wait for the address, and routes clients away from a server that never became writable.
		go b.order(raftfsm.Order{Token: tok(2, 20, 2), Op: raftfsm.OpPromote, K: 1})
		time.Sleep(time.Second)
		began = time.Now()
		b.mustOrder(raftfsm.Order{Token: tok(2, 21, 1), Op: raftfsm.OpSeal})
		if took := time.Since(began); took > time.Second || l.all(b) != "here2 away" {
			t.Errorf("sealed after %s, %s", took, l.all(b))
		}
	})
}

// A late order does not reroute clients, because it gets no lease.
func TestLeadNeedsTheLease(t *testing.T) {
	inBubble(t, func(b *bench) {
		var l routing
		l.on(b)
		b.up()
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 3, Primary: "n2"} })
		if a := b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1}); a.Code != coded.CodeNoGrant || l.all(b) != "" {
			t.Errorf("%+v, %s", a, l.all(b))
		}
	})
}

// Clients are routed away from a server that dies during its promotion, in any order of events.
func TestLeadWhenMysqldDies(t *testing.T) {
	inBubble(t, func(b *bench) {
		var l routing
		l.on(b)
		l.ready = func(context.Context) error { b.md.Crash(); return errTest }
		b.up()
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n1", Lease: testLease} })
		b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1})
		b.within(time.Second, "led away", func() bool { return l.all(b) == "here2 away" })
	})
}
