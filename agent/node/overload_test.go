package node

import (
	"slices"
	"testing"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/agent/node/nodetest"
	"ha/agent/node/observer"
	"ha/raftfsm"
)

func TestStarvedServerIsNotHung(t *testing.T) {
	for _, starved := range []bool{true, false} {
		inBubble(t, func(b *bench) {
			b.up()
			b.lead(1)
			b.md.Set(func(f *nodetest.State) { f.ShortOfCPU, f.StatusDelay = starved, 6*time.Second })
			time.Sleep(30 * time.Second)
			hung := b.reportedHung()
			if last := b.co.last(); hung == starved || last.Overloaded() != starved {
				t.Errorf("starved %t: hung %t, slowdown %d", starved, hung, last.Slowdown)
			}
		})
	}
}

func TestStarvedReplicaIsSealedWithoutAKill(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) {
			f.Receiving, f.ShortOfCPU, f.StatusDelay, f.SealFor = true, true, 3*time.Second, 8*time.Second
		})
		b.mustOrder(raftfsm.Order{Token: tok(1, 5, 1), Op: raftfsm.OpSeal})
		if b.md.Did("Kill") {
			t.Errorf("it was killed: %s", b.md.Effects())
		}
		time.Sleep(time.Second)
		if !b.co.last().Stale {
			t.Error("a poll from before the seal is reported as current")
		}
		b.within(7*time.Second, "a current report", func() bool { return !b.co.last().Stale })
	})
}

func TestSilentServerOnAStarvedHostIsHungInTheEnd(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.ShortOfCPU, f.Frozen = true, true })
		b.within((raftfsm.MaxSlowdown+1)*time.Second, "a report of the hang", func() bool { return b.co.last().Mysqld == raftfsm.MysqldHung })
	})
}

// A successor that is as short of CPU time as the primary would not answer either.
func TestStarvedServerInAnOverloadedCluster(t *testing.T) {
	for _, c := range []struct {
		name      string
		starved   bool
		all       bool // all hosts are overloaded
		hungAfter time.Duration
	}{
		{"starved like the others", true, true, 10 * time.Minute},
		{"a replica is faster", true, false, raftfsm.MaxSlowdown * time.Second},
		{"not starved", false, true, raftfsm.MaxSlowdown * time.Second},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.lead(1)
				b.co.set(func(co *coordinator) { co.grant.Slowdown, co.grant.AllOverloaded = raftfsm.MaxSlowdown, c.all })
				time.Sleep(time.Second)
				b.md.Set(func(f *nodetest.State) { f.ShortOfCPU, f.Frozen = c.starved, true })
				time.Sleep(c.hungAfter - time.Second)
				if b.reportedHung() {
					b.t.Fatalf("it was reported as hung in less than %s", c.hungAfter)
				}
				b.within(2*time.Second, "a report of the hang", b.reportedHung)
			})
		})
	}
}

func TestStarvedServerIsHungOnceAnotherHostRecovers(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.co.set(func(co *coordinator) { co.grant.AllOverloaded = true })
		b.md.Set(func(f *nodetest.State) { f.ShortOfCPU, f.Frozen = true, true })
		time.Sleep(2 * time.Minute)
		if last := b.co.last(); b.reportedHung() || !last.Overloaded() {
			b.t.Fatalf("mysqld is %s, with a slowdown of %d", last.Mysqld, last.Slowdown)
		}
		b.co.set(func(co *coordinator) { co.grant.AllOverloaded = false })
		b.within(time.Second, "a report of the hang", b.reportedHung)
	})
}

// The queries that follow a poll delay the next one, so the slowdown must not be forgotten during them.
func TestStarvationIsNoticedBetweenPolls(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		b.md.Set(func(f *nodetest.State) {
			f.ShortOfCPU, f.StatusDelay, f.ClusterIDDelay = true, 2*time.Second, 15*time.Second
		})
		time.Sleep(3 * time.Minute)
		if b.reportedHung() {
			t.Error("it was reported as hung")
		}
	})
}

// However long the polls take, waiting for a lock is neither a hang nor a sign of overload.
func TestLockedQueryOnABusyHostIsNoHang(t *testing.T) {
	for poll := time.Duration(0); poll <= 900*time.Millisecond; poll += 50 * time.Millisecond {
		t.Run(poll.String(), func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.lead(1)
				b.md.Set(func(f *nodetest.State) { f.ShortOfCPU, f.StatusDelay = true, poll })
				time.Sleep(30 * time.Second)
				slowdown := b.co.last().Slowdown

				b.md.Set(func(f *nodetest.State) { f.ClusterIDDelay = time.Hour })
				time.Sleep(2 * time.Minute)
				longestPoll := nodeutil.QueryTimeout*time.Duration(max(slowdown, 1)) + poll
				reports, _ := b.co.all()
				for _, r := range reports {
					if r.Mysqld == raftfsm.MysqldHung || r.PollingFor > longestPoll || r.Slowdown > slowdown {
						b.t.Fatalf("mysqld is %s, a poll has waited for %s, and the slowdown has gone from %d to %d",
							r.Mysqld, r.PollingFor, slowdown, r.Slowdown)
					}
				}
			})
		})
	}
}

// The hang may begin at any moment of the locked query, which puts its detection off by one timeout at most.
func TestHangBesideALockedQueryIsReported(t *testing.T) {
	for after := time.Duration(0); after <= observer.RefreshEvery+nodeutil.QueryTimeout; after += time.Second {
		t.Run(after.String(), func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.lead(1)
				b.md.Set(func(f *nodetest.State) { f.ClusterIDDelay = time.Hour })
				time.Sleep(after)
				b.md.Set(func(f *nodetest.State) { f.Frozen = true })
				time.Sleep(2*nodeutil.QueryTimeout + time.Second)
				if !b.reportedHung() {
					b.t.Fatal("mysqld was not reported as hung")
				}
			})
		})
	}
}

func (b *bench) reportedHung() bool {
	reports, _ := b.co.all()
	return slices.ContainsFunc(reports, func(r raftfsm.Report) bool { return r.Mysqld == raftfsm.MysqldHung })
}
