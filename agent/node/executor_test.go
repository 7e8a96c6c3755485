package node

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/node/lease"
	"ha/agent/node/nodetest"
	"ha/agent/node/observer"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func source(host string) *raftfsm.Source {
	return &raftfsm.Source{Node: "n2", Host: host, Port: 3306, UUID: otherUUID, User: "ha_r_n1"}
}

func TestStaleOrdersDoNothing(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.mustOrder(raftfsm.Order{Token: tok(2, 20, 2), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true})
		b.md.Forget()
		for _, o := range []raftfsm.Order{
			{Token: tok(1, 99, 9), Op: raftfsm.OpSeal},
			{Token: tok(2, 20, 1), Op: raftfsm.OpPromote},
			{Token: tok(2, 20, 2), Op: raftfsm.OpPromote},
			{Token: tok(2, 20, 2), Op: raftfsm.OpFollow, Source: source("n3"), Ack: true},
		} {
			if a := b.order(o); a.OK || a.Code != coded.CodeStaleToken {
				t.Errorf("%s %s: %+v", o.Op, o.Token, a)
			}
		}
		if got := b.md.Effects(); got != "" {
			t.Errorf("a stale order did %s", got)
		}
		// A repeated order is executed again.
		b.mustOrder(raftfsm.Order{Token: tok(2, 20, 2), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true})
		if got := b.md.Effects(); got != "Follow" {
			t.Errorf("again: %s", got)
		}
	})
}

// A newer order cancels the older one and waits until its statement has ended.
func TestSealSupersedesHangingFollow(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.Hang["Follow"] = true })
		old := make(chan raftfsm.Answer)
		go func() {
			old <- b.order(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2")})
		}()
		time.Sleep(time.Second)
		began := time.Now()
		a := b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal})
		if took := time.Since(began); took > 2*nodetest.KillDelay {
			t.Errorf("the seal took %s", took)
		}
		if !a.Running || !a.Executed.Equal(b.md.Executed) || a.ServerUUID != ownUUID {
			t.Errorf("%+v", a)
		}
		if a := <-old; a.OK || a.Code != coded.CodeStaleToken {
			t.Errorf("the older order: %+v", a)
		}
		if got := b.md.Effects(); got != "KillOwnSessions Follow-ended SealReplica" {
			t.Errorf("did %s", got)
		}
	})
}

// Of three orders the last is executed, and the second never starts.
func TestOnlyTheNewestOrderWaits(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.Hang["Follow"] = true })
		answers := make(chan raftfsm.Answer, 2)
		go func() {
			answers <- b.order(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2")})
		}()
		synctest.Wait()
		go func() { answers <- b.order(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpExclude}) }()
		synctest.Wait()
		b.mustOrder(raftfsm.Order{Token: tok(1, 12, 1), Op: raftfsm.OpSeal})
		for range 2 {
			if a := <-answers; a.OK || a.Code != coded.CodeStaleToken {
				t.Errorf("%+v", a)
			}
		}
		if b.md.Did("SetReplicaAck-false") {
			t.Error("an order that was superseded before its turn was carried out")
		}
	})
}

// A statement that cannot be killed fails its order, but mysqld is not killed.
func TestAbandonedStatementDoesNotKill(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.Fail["SetReplicaAck-false"] = mysqlctl.ErrAbandoned })
		a := b.order(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpExclude})
		if a.OK || b.md.Did("Kill") {
			t.Errorf("%+v, %s", a, b.md.Effects())
		}
	})
}

// A seal waits for whatever holds the executor, such as a clean shutdown, and kills nothing for it.
func TestSealBehindASlowOrder(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.n.exec.orderLock <- struct{}{}
		time.AfterFunc(4*sealTimeout, func() { <-b.n.exec.orderLock })
		b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal})
		if b.md.Did("Kill") {
			t.Errorf("did %s", b.md.Effects())
		}
	})
}

// Clients are disconnected only if they block a candidate's applier for long.
func TestPrepareKillsBlockers(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpSeal})
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 2), Op: raftfsm.OpPrepare})
		if b.md.Did("KillClients") {
			t.Errorf("ended for nothing: %s", b.md.Effects())
		}
		b.md.Set(func(f *nodetest.State) { f.Hang["Drain"] = true })
		ctx, cancel := context.WithTimeout(b.t.Context(), 2*blockersAfter)
		defer cancel()
		if a := b.n.Execute(ctx, raftfsm.Order{Token: tok(1, 10, 3), To: "n1", Op: raftfsm.OpPrepare}); a.OK || !b.md.Did("KillClients") {
			t.Errorf("%+v, %s", a, b.md.Effects())
		}
	})
}

func TestPromote(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true})
		b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal})
		b.md.Set(func(f *nodetest.State) { f.Received = gtid.MustParse(otherUUID + ":1-12") })
		a := b.mustOrder(raftfsm.Order{Token: tok(1, 11, 2), Op: raftfsm.OpPrepare})
		if want := gtid.MustParse(otherUUID + ":1-12"); !a.Executed.Equal(want) || !a.Running {
			t.Errorf("prepared: %+v", a)
		}
		b.md.Forget()
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n1", Lease: testLease} })
		o := raftfsm.Order{Token: tok(2, 12, 1), Op: raftfsm.OpPromote, K: 1}
		if a := b.mustOrder(o); a.Executed.IsEmpty() || a.ServerUUID != ownUUID {
			t.Errorf("promoted: %+v", a)
		}
		if got := b.md.Effects(); got != "ConfigureSource1 OpenWrites" {
			t.Errorf("did %s", got)
		}
		b.mustOrder(raftfsm.Order{Token: tok(2, 12, 2), Op: raftfsm.OpBarrier, Allowed: []string{otherUUID}})
		b.within(2*time.Second, "old channel removed", func() bool { return b.md.Did("ResetReplica") })
		if r := b.co.last(); r.LeaseEpoch != 2 {
			t.Errorf("report names the lease of epoch %d", r.LeaseEpoch)
		}
		b.within(time.Second, "report is up to date", func() bool {
			r := b.co.last()
			return !r.SuperReadOnly && r.SourceOn && r.WaitFor == 1 && len(r.Accounts) == 1 && r.ClusterOnDisk == "c1" && r.Replica == nil
		})
	})
}

// R8: without a grant the server does not become writable.
func TestPromoteWithoutGrantStaysReadOnly(t *testing.T) {
	good := raftfsm.Grant{Epoch: 2, Primary: "n1", Lease: testLease}
	for name, change := range map[string]func(*coordinator){
		"no coordinator":  func(c *coordinator) { c.grant, c.err = good, errTest },
		"not granted":     func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n1"} },
		"another primary": func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n2", Lease: testLease} },
		"earlier epoch":   func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 1, Primary: "n1", Lease: testLease} },
		"later epoch":     func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 3, Primary: "n1", Lease: testLease} },
		"arrived expired": func(c *coordinator) {
			c.grant, c.delay = raftfsm.Grant{Epoch: 2, Primary: "n1", Lease: time.Second}, 1100*time.Millisecond
		},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.co.set(change)
				a := b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1})
				if a.OK || a.Code != coded.CodeNoGrant {
					t.Errorf("%+v", a)
				}
				time.Sleep(3 * time.Second)
				if b.md.Did("OpenWrites") || b.hooked() != "" {
					t.Errorf("opened: %s", b.md.Effects())
				}
			})
		})
	}
}

// Clients do not wait for a poll. But the coordinator gets a fresh position before the promotion is
// answered, because an earlier poll may lack transactions that replicas have.
func TestPromoteReportsBeforeAnswering(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		late := gtid.MustParse(otherUUID + ":1-9")
		var opened time.Time
		b.md.Set(func(f *nodetest.State) {
			f.StatusDelay = observer.FreshPoll / 2
			f.After["OpenWrites"] = func(f *nodetest.State) { opened, f.StatusDelay, f.Executed = time.Now(), 0, f.Executed.Union(late) }
		})
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n1", Lease: testLease} })
		time.Sleep(2 * observer.Heartbeat) // a poll is in progress
		reports, _ := b.co.all()
		began, before := time.Now(), len(reports)
		b.mustOrder(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1})
		if took := opened.Sub(began); took > observer.FreshPoll/10 {
			t.Errorf("opened after %s", took)
		}
		reports, _ = b.co.all()
		asked, reported := 0, 0
		for _, r := range reports[before:] {
			if r.GrantOnly {
				asked++
			} else if r.Executed.Contains(late) {
				reported++
			}
		}
		if asked != 1 || reported == 0 {
			t.Errorf("%d lease requests, %d reports: %+v", asked, reported, reports[before:])
		}
	})
}

// A promotion needs a grant for a report that was sent after the order arrived.
func TestPromoteRequestsNewGrant(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n1", Lease: testLease} })
		b.up()
		time.Sleep(time.Second)
		if b.n.lease.Held() != 2 {
			t.Fatal("no lease")
		}
		b.co.set(func(c *coordinator) { c.err = errTest })
		if a := b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote}); a.Code != coded.CodeNoGrant {
			t.Errorf("%+v", a)
		}
	})
}

// A promotion stops at whatever step it is when a seal comes.
func TestSealSupersedesPromotion(t *testing.T) {
	for _, step := range []string{"ConfigureSource1", "grant", "OpenWrites"} {
		t.Run(step, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n1", Lease: testLease} })
				if step == "grant" {
					b.co.set(func(c *coordinator) { c.delay = time.Second })
				} else {
					b.md.Set(func(f *nodetest.State) { f.Hang[step] = true })
				}
				answer := make(chan raftfsm.Answer)
				go func() { answer <- b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1}) }()
				time.Sleep(300 * time.Millisecond)
				a := b.mustOrder(raftfsm.Order{Token: tok(2, 21, 1), Op: raftfsm.OpSeal, Former: true})
				if !a.Running {
					t.Errorf("%+v", a)
				}
				if a := <-answer; a.OK || a.Code != coded.CodeStaleToken {
					t.Errorf("promotion: %+v", a)
				}
				time.Sleep(3 * time.Second)
				if b.open() || b.md.Did("OpenWrites") {
					t.Errorf("opened: %s", b.md.Effects())
				}
			})
		})
	}
}

// grantOnce makes the coordinator grant a single lease for an epoch.
func (b *bench) grantOnce(epoch uint64) {
	b.co.set(func(c *coordinator) {
		c.grant = raftfsm.Grant{Epoch: epoch, Primary: "n1", Lease: testLease}
		c.hook = func(r raftfsm.Report) {
			if r.Token.Epoch == epoch {
				b.co.set(func(c *coordinator) { c.err = errTest })
			}
		}
	})
}

// The lease expires during OpenWrites, as when the agent is paused after its check.
func TestLeaseEndsWhileOpening(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.grantOnce(2)
		b.md.Set(func(f *nodetest.State) {
			f.After["OpenWrites"] = func(*nodetest.State) { b.clock.jump.Add(int64(time.Minute)) }
		})
		a := b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1})
		if a.OK || a.Code != coded.CodeNoGrant || b.open() {
			t.Errorf("%+v, %s", a, b.md.Effects())
		}
	})
}

// The lease may expire during the steps before OpenWrites, or while the agent is paused there.
func TestLeaseEndsBeforeOpening(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		err := b.n.exec.openWrites(b.t.Context(), 2)
		if coded.CodeOf(err) != coded.CodeNoGrant || b.open() || b.md.Did("OpenWrites") {
			t.Errorf("%v, %s", err, b.md.Effects())
		}
	})
}

// The fence may fire after it is armed and before the statement that allows writes.
func TestFencedWhileOpening(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.grantOnce(2)
		b.md.Set(func(f *nodetest.State) {
			f.After["OpenWrites"] = func(*nodetest.State) {
				b.clock.jump.Add(int64(time.Minute))
				gen := b.n.fence.Armed()
				b.n.fence.Disarm(gen) // as a fence does that was done before the statement
			}
		})
		a := b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpPromote, K: 1})
		if a.OK || b.open() {
			t.Errorf("%+v, %s", a, b.md.Effects())
		}
	})
}

func TestSealReplicaThatDoesNotStop(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true})
		b.md.Set(func(f *nodetest.State) { f.Hang["SealReplica"] = true })
		go func() {
			b.within(2*sealKillAfter, "killed", func() bool { return b.md.Did("Kill") })
			b.md.Set(func(f *nodetest.State) { f.Hang["SealReplica"] = false })
		}()
		began := time.Now()
		a := b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal})
		if took := time.Since(began); took < sealKillAfter || took > sealKillAfter+sealTimeout+b.md.StartFor || !b.md.Did("KillClients") {
			t.Errorf("took %s", took)
		}
		if !a.Running || b.md.Receiving {
			t.Errorf("%+v, %s", a, b.md.Effects())
		}
		// Only an order unseals the replica.
		b.md.Crash()
		b.within(5*time.Second, "started again", func() bool { return b.n.sup.IsUp() })
		time.Sleep(time.Minute)
		if b.md.Receiving || b.md.Did("OpenWrites") {
			t.Error("unsealed by itself")
		}
	})
}

func TestSealPrimary(t *testing.T) {
	for name, tc := range map[string]struct {
		change  func(*bench)
		running bool
		want    string
	}{
		"alive":         {func(*bench) {}, true, "Fence SealReplica KillClients"},
		"commits wait":  {func(b *bench) { b.md.Set(func(f *nodetest.State) { f.Waiting = 3 }) }, false, "Fence-ended Poison Kill OfflinePosition"},
		"frozen":        {func(b *bench) { b.md.Set(func(f *nodetest.State) { f.Frozen = true }) }, false, "Fence-ended Poison-ended Kill OfflinePosition"},
		"dead":          {func(b *bench) { b.md.Crash(); time.Sleep(time.Second) }, false, "OfflinePosition"},
		"dumping core":  {func(b *bench) { b.md.Set(func(f *nodetest.State) { f.DumpingCore, f.Frozen = true, true }) }, false, "Kill OfflinePosition"},
		"died just now": {func(b *bench) { b.md.Crash() }, false, "OfflinePosition"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.lead(1)
				time.Sleep(time.Second)
				b.md.Forget()
				tc.change(b)
				began := time.Now()
				a := b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Former: true})
				if took := time.Since(began); took > readOnlyTimeout+supervisor.PoisonTimeout+3*nodetest.KillDelay {
					t.Errorf("took %s", took)
				}
				if a.Running != tc.running || a.ServerUUID != ownUUID || a.Executed.IsEmpty() {
					t.Errorf("%+v", a)
				}
				time.Sleep(time.Millisecond) // sessions are ended after the answer
				if got := b.md.Effects(); got != tc.want {
					t.Errorf("did %q, want %q", got, tc.want)
				}
				time.Sleep(time.Minute)
				if b.md.Alive() != tc.running || b.open() {
					t.Errorf("not sealed any more: %s", b.md.Effects())
				}
				if b.hooked() != "open closed" {
					t.Error(b.hooked())
				}
			})
		})
	}
}

// A killed former primary starts only by order, and is supervised from then on. Following a source
// makes it a replica.
func TestFormerPrimaryComesBack(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Crash()
		b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: 2, Primary: "n2"} })
		time.Sleep(time.Minute)
		if b.md.Alive() {
			t.Fatal("started without an order")
		}
		a := b.mustOrder(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpStart})
		if !a.Running || a.Executed.IsEmpty() {
			t.Errorf("%+v", a)
		}
		b.md.Crash()
		b.within(5*time.Second, "started again by itself", b.n.sup.IsUp)
		b.mustOrder(raftfsm.Order{Token: tok(2, 20, 2), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true})
		if got := b.n.tokens.Now().Role; got != lease.RoleReplica {
			t.Errorf("role %s", got)
		}
	})
}

// A primary that cannot be fenced does not follow: its waiting commits exist nowhere else.
func TestFollowOfAnUnfenceablePrimary(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Set(func(f *nodetest.State) { f.Waiting = 1 })
		a := b.order(raftfsm.Order{Token: tok(2, 20, 1), Op: raftfsm.OpFollow, Source: source("n2")})
		if a.OK || !b.md.Did("Kill") || b.md.Did("Follow") {
			t.Errorf("%+v, %s", a, b.md.Effects())
		}
		// The grant answers a report that was sent before the lease ended.
		if a := b.order(raftfsm.Order{Token: tok(2, 21, 1), Op: raftfsm.OpFollow, Source: source("n2")}); a.OK {
			t.Errorf("%+v, %s", a, b.md.Effects())
		}
		time.Sleep(time.Minute)
		if b.md.Alive() || b.md.Did("Follow") {
			t.Error("started without an order")
		}
	})
}

func TestFollowDiscards(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2"), Discard: true})
		if got := b.md.Effects(); got != "KillOwnSessions DiscardReceived Follow" {
			t.Errorf("did %s", got)
		}
	})
}

// The data were emptied while the order was under way.
func TestFollowOfOtherData(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		o := raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true, UUID: otherUUID}
		if a := b.order(o); a.OK || !strings.Contains(a.Err, otherUUID) || b.md.Did("Follow") {
			t.Errorf("%+v, did %s", a, b.md.Effects())
		}
		o.Token, o.Ack = tok(1, 10, 2), false
		if a := b.order(o); a.OK || b.md.Did("Follow") {
			t.Errorf("without acknowledgements: %+v, did %s", a, b.md.Effects())
		}
		o.Token, o.UUID, o.Ack = tok(1, 10, 3), b.md.UUID, true
		b.mustOrder(o)
	})
}

func TestBarrierWithStrays(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		const stray = "00000000-0000-0000-0000-0000000000ff"
		b.md.Set(func(f *nodetest.State) { f.Attached = []string{otherUUID, stray} })
		o := raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpBarrier, Allowed: []string{otherUUID}}
		b.md.Forget()
		b.mustOrder(o)
		if got := b.md.Effects(); got != "KillDump EnsureSchema Barrier" {
			t.Errorf("did %s", got)
		}
		// The barrier fails if a stray acker reconnects at once, or during the commit.
		attach := func(f *nodetest.State) { f.Attached = []string{otherUUID, stray} }
		b.md.Set(func(f *nodetest.State) { attach(f); f.After["KillDump"] = attach })
		o.Token.Step++
		if a := b.order(o); a.OK || a.Code != coded.CodeStrayAcker {
			t.Errorf("%+v", a)
		}
		b.md.Set(func(f *nodetest.State) { f.Attached = []string{otherUUID}; f.After["Barrier"] = attach })
		o.Token.Step++
		if a := b.order(o); a.OK || a.Code != coded.CodeStrayAcker {
			t.Errorf("attached during the barrier: %+v", a)
		}
	})
}

// Requiring fewer acks releases commits, so it needs a primary with a lease for the epoch.
func TestSetAcks(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		if a := b.order(raftfsm.Order{Token: tok(1, 5, 1), Op: raftfsm.OpSetAcks}); a.OK {
			t.Errorf("on a node that never reigned: %+v", a)
		}
		b.lead(1)
		b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSetAcks, K: 2})
		b.co.set(func(c *coordinator) { c.err = errTest })
		b.within(7*time.Second, "fenced", func() bool { return !b.open() })
		b.md.Forget()
		if a := b.order(raftfsm.Order{Token: tok(1, 12, 1), Op: raftfsm.OpSetAcks}); a.Code != coded.CodeNoGrant {
			t.Errorf("without a lease: %+v", a)
		}
		if a := b.order(raftfsm.Order{Token: tok(2, 13, 1), Op: raftfsm.OpSetAcks}); a.OK {
			t.Errorf("in a later epoch: %+v", a)
		}
		if got := b.md.Effects(); got != "" {
			t.Errorf("did %s", got)
		}
	})
}

func TestSimpleOrders(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Forget()
		b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpLockOut, Account: "ha_r_n2", UUID: otherUUID})
		b.mustOrder(raftfsm.Order{Token: tok(1, 12, 1), Op: raftfsm.OpAccounts, Accounts: []raftfsm.Account{{User: "ha_r_n2"}, {User: "ha_r_n3"}}})
		b.mustOrder(raftfsm.Order{Token: tok(1, 13, 1), Op: raftfsm.OpExclude})
		want := "Lock-ha_r_n2-true KillDump Account-ha_r_n2 Lock-ha_r_n2-false Account-ha_r_n3 Lock-ha_r_n3-false SetReplicaAck-false"
		if got := b.md.Effects(); got != want {
			t.Errorf("did %s", got)
		}
		for _, a := range []raftfsm.Answer{
			b.n.Execute(b.t.Context(), raftfsm.Order{Token: tok(9, 9, 9), To: "n2", Op: raftfsm.OpSeal}),
			b.order(raftfsm.Order{Token: tok(9, 9, 9), Op: "dance"}),
			b.order(raftfsm.Order{Token: tok(1, 14, 1), Op: raftfsm.OpFollow}),
		} {
			if a.OK || a.Code != coded.CodeFailed {
				t.Errorf("%+v", a)
			}
		}
		if got := b.n.tokens.Now().Token; got != tok(1, 14, 1) {
			t.Errorf("an order that cannot be obeyed moved the token: %s", got)
		}
	})
}

func TestOrderBeforeRun(t *testing.T) {
	inBubble(t, func(b *bench) {
		n, err := New(b.cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer n.Close()
		a := n.Execute(b.t.Context(), raftfsm.Order{To: "n1", Token: tok(1, 1, 1), Op: raftfsm.OpSeal})
		if a.OK || a.Code != coded.CodeBusy || n.tokens.Now().Token != (raftfsm.Token{}) {
			t.Errorf("%+v", a)
		}
	})
}

// A damaged token file is an error, not a fresh start.
func TestDamagedTokenFile(t *testing.T) {
	inBubble(t, func(b *bench) {
		if err := os.WriteFile(b.cfg.DataDir+"/token", make([]byte, 2*lease.SlotSize), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := New(b.cfg); !errors.Is(err, lease.ErrTokenFile) {
			t.Errorf("%v", err)
		}
	})
}

// Only a replica that is receiving rotates its binary log, and orders do not wait for that.
func TestReplicaKeepsItsBinlogShort(t *testing.T) {
	const long, short = binlogLong + 1, binlogLong - 1
	follow := raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true}
	for _, tc := range []struct {
		name    string
		order   raftfsm.Order
		change  func(*nodetest.State)
		flushed bool
	}{
		{"long", follow, func(f *nodetest.State) { f.BinlogBytes = long }, true},
		{"short", follow, func(f *nodetest.State) { f.BinlogBytes = short }, false},
		{"receives nothing", follow, func(f *nodetest.State) { f.BinlogBytes, f.Receiving = long, false }, false},
		{"no replica", raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpSeal}, func(f *nodetest.State) { f.BinlogBytes = long }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.mustOrder(tc.order)
				b.md.Forget()
				b.md.Set(tc.change)
				time.Sleep(5 * time.Second)
				if got := b.md.Did("flush"); got != tc.flushed {
					t.Errorf("flushed: %t (%s)", got, b.md.Effects())
				}
				if b.md.Effects() != "" && b.md.Effects() != "flush" {
					t.Errorf("did %s", b.md.Effects())
				}
			})
		})
	}
	t.Run("primary", func(t *testing.T) {
		inBubble(t, func(b *bench) {
			b.up()
			b.lead(1)
			b.md.Set(func(f *nodetest.State) { f.BinlogBytes = long })
			time.Sleep(5 * time.Second)
			if b.md.Did("flush") {
				t.Errorf("did %s", b.md.Effects())
			}
		})
	})
	t.Run("order", func(t *testing.T) {
		inBubble(t, func(b *bench) {
			b.up()
			b.mustOrder(follow)
			b.md.Set(func(f *nodetest.State) { f.BinlogBytes = long; f.Hang["flush"] = true })
			time.Sleep(2 * time.Second)
			began := time.Now()
			b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal})
			if took := time.Since(began); took > 100*time.Millisecond || !b.md.Did("flush-ended") {
				t.Errorf("the order waited %s; %s", took, b.md.Effects())
			}
		})
	})
}

// An applier waits for acknowledgements like any commit, but a replica has no ackers.
func TestReplicaDisablesSemiSyncSource(t *testing.T) {
	for _, tc := range []struct {
		name    string
		order   raftfsm.Order
		waiting int
		off     bool
	}{
		{"replica", raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true}, 0, true},
		{"a client's commit waits", raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2"), Ack: true}, 1, false},
		{"no replica", raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpSeal}, 0, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.mustOrder(tc.order)
				b.md.Forget()
				b.md.Set(func(f *nodetest.State) { f.SemiSync, f.Waiting = true, tc.waiting })
				time.Sleep(5 * time.Second)
				if got := b.md.Did("ConfigureSource0"); got != tc.off {
					t.Errorf("switched off: %t (%s)", got, b.md.Effects())
				}
			})
		})
	}
}

// Only a primary that nobody could replace is started to learn the position that its files do not give.
func TestSealWithUnreadableFiles(t *testing.T) {
	for _, alone := range []bool{false, true} {
		inBubble(t, func(b *bench) {
			b.cfg.Alone = func() bool { return alone }
			b.up()
			b.lead(1)
			b.md.Set(func(f *nodetest.State) { f.Fail["OfflinePosition"] = binlog.ErrUnreadable })
			b.md.Crash()
			time.Sleep(time.Second)
			if a := b.order(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpSeal, Former: true}); a.OK != alone || b.md.Alive() != alone || b.open() {
				t.Errorf("alone %v: %+v after %s", alone, a, b.md.Effects())
			}
		})
	}
}
