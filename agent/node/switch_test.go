package node

import (
	"errors"
	"strings"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// A switchover makes the primary read-only or leaves it writable, but never kills it.
func TestSealGently(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(*nodetest.State)
		end    bool // blockers
		code   string
		want   string
	}{
		"idle":         {func(*nodetest.State) {}, false, "", "Fence SealReplica KillClients"},
		"commits wait": {func(f *nodetest.State) { f.Waiting = 1 }, false, coded.CodeBlocked, "Fence-ended"},
		"blockers end": {func(f *nodetest.State) {
			f.Waiting = 1
			f.After["KillClients"] = func(f *nodetest.State) { f.Waiting = 0 }
		}, true, "", "Fence-ended KillClients Fence SealReplica KillClients"},
		"blockers do not": {func(f *nodetest.State) { f.Waiting = 1 }, true, coded.CodeBlocked, "Fence-ended KillClients Fence-ended"},
		"a blocker rolls back": {func(f *nodetest.State) {
			f.Blocked = true
			f.Rollback = time.Second
		}, true, "", "KillClients Fence SealReplica KillClients"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.lead(1)
				time.Sleep(time.Second)
				b.md.Forget()
				b.md.Set(tc.change)
				var rollback time.Duration
				b.md.View(func(f *nodetest.State) { rollback = f.Rollback })
				began := time.Now()
				a := b.order(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Gentle: true, EndBlockers: tc.end})
				limit := switchoverReadOnlyTimeout + 4*nodetest.KillDelay
				if tc.end {
					limit += max(switchoverReadOnlyTimeout, rollback)
				}
				if took := time.Since(began); took > limit {
					t.Errorf("took %s", took)
				}
				time.Sleep(time.Second)
				if a.Code != tc.code || a.OK != (tc.code == "") {
					t.Errorf("%+v", a)
				}
				if killedInVain := tc.end && !a.OK; strings.Contains(a.Err, "sessions were killed") != killedInVain {
					t.Errorf("the answer misleads about the sessions: %s", a.Err)
				}
				if got := b.md.Effects(); got != tc.want {
					t.Errorf("did %q, want %q", got, tc.want)
				}
				if b.open() == a.OK || !b.md.Alive() {
					t.Errorf("open %v, alive %v", b.open(), b.md.Alive())
				}
			})
		})
	}
}

// The variable shows ON while the SET is blocked. Reports show it only once the SET has returned.
func TestBlockedSetIsNotReportedAsReadOnly(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		time.Sleep(time.Second)
		before, _ := b.co.all()
		b.md.Set(func(f *nodetest.State) { f.Blocked = true })
		time.AfterFunc(switchoverReadOnlyTimeout/2, b.n.Trigger)
		seal := raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Gentle: true}
		if a := b.order(seal); a.Code != coded.CodeBlocked {
			t.Fatalf("%+v", a)
		}
		all, _ := b.co.all()
		if len(all) == len(before) {
			t.Fatal("no report was made meanwhile")
		}
		for _, r := range all[len(before):] {
			if r.ReadOnly || r.SuperReadOnly {
				t.Errorf("report %d says read-only", r.Seq)
			}
		}
		b.md.Set(func(f *nodetest.State) { f.Blocked = false })
		seal.Token = tok(1, 12, 1)
		b.mustOrder(seal)
		b.within(time.Second, "it is reported as read-only", func() bool { return b.co.last().SuperReadOnly })
	})
}

// A SET that returned although commits are waiting must be undone.
func TestDeclinedSwitchoverOpensAgain(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Set(func(f *nodetest.State) { f.Hang["SealReplica"] = true }) // read-only, and then it does not go on
		a := b.order(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Gentle: true})
		if a.Code != coded.CodeBlocked || !b.open() {
			t.Errorf("%+v, open %v", a, b.open())
		}
		b.co.set(func(c *coordinator) { c.err = errors.New("silent") })
		b.within(7*time.Second, "fenced at the end of its lease", func() bool { return !b.open() })
	})
}

// A declined order that is repeated is declined again, and the primary keeps serving.
func TestDeclinedSealIsDeclinedAgain(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Set(func(f *nodetest.State) { f.Waiting = 1 })
		seal := raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Gentle: true}
		if a := b.order(seal); a.Code != coded.CodeBlocked {
			t.Fatalf("%+v", a)
		}
		b.md.Set(func(f *nodetest.State) { f.Waiting = 0 })
		if a := b.order(seal); a.Code != coded.CodeBlocked || !b.open() {
			t.Errorf("the same again: %+v, open %v", a, b.open())
		}
		seal.Token = tok(1, 12, 1)
		if a := b.order(seal); !a.OK || b.open() {
			t.Errorf("a new one: %+v, open %v", a, b.open())
		}
	})
}

// The target of a switchover seals when it has what the primary had.
func TestSealAwaits(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		all := gtid.MustParse(otherUUID + ":1-12")
		go func() {
			time.Sleep(200 * time.Millisecond)
			b.md.Set(func(f *nodetest.State) { f.Executed, f.Received = all, all })
		}()
		began := time.Now()
		a := b.mustOrder(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpSeal, Await: all})
		if !a.Executed.Contains(all) || time.Since(began) > 300*time.Millisecond {
			t.Errorf("%+v after %s", a, time.Since(began))
		}
		// The wait for transactions that never arrive times out.
		began = time.Now()
		a = b.mustOrder(raftfsm.Order{Token: tok(2, 20, 2), Op: raftfsm.OpSeal, Await: gtid.MustParse(otherUUID + ":1-99")})
		if took := time.Since(began); took > awaitTimeout+time.Second/10 || !a.Executed.Equal(all) {
			t.Errorf("%+v after %s", a, took)
		}
	})
}

// A former primary's binary log is truncated before it starts, unless it runs or is still the primary.
func TestTruncateBeforeStart(t *testing.T) {
	keep := gtid.MustParse(otherUUID + ":1-10")
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Set(func(f *nodetest.State) { f.Logged = gtid.MustParse(otherUUID + ":1-12") })
		b.mustOrder(raftfsm.Order{Token: tok(1, 12, 1), Op: raftfsm.OpStart, Truncate: true, Keep: keep})
		if b.md.Did("cut") {
			t.Error("cut while it reigned")
		}
		b.md.Crash()
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n2"} })
		time.Sleep(time.Second)
		b.md.Forget()
		a := b.mustOrder(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpStart, Truncate: true, Keep: keep})
		if got := b.md.Effects(); got != "cut Start" || a.ServerUUID == ownUUID {
			t.Errorf("did %q, answer %+v", got, a)
		}
		b.mustOrder(raftfsm.Order{Token: tok(2, 20, 2), Op: raftfsm.OpStart, Truncate: true, Keep: keep})
		if got := b.md.Effects(); got != "cut Start" {
			t.Errorf("again: %q", got)
		}
	})
}

// Clients that are disconnected before the next primary is writable would just reconnect.
func TestClientsAreDisconnectedOnceAfterASwitchover(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Forget()
		b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Gentle: true})
		time.Sleep(disconnectDelay / 3)
		if b.md.Did("KillClients") {
			t.Error("clients were disconnected while no server was writable")
		}
		b.mustOrder(raftfsm.Order{Token: tok(2, 12, 1), Op: raftfsm.OpFollow, Source: source("n2")})
		time.Sleep(2 * disconnectDelay)
		if got := b.md.Effects(); strings.Count(got, "KillClients") != 1 {
			t.Errorf("not once: %s", got)
		}
	})
}
