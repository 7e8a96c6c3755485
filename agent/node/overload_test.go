package node

import (
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/raftfsm"
)

func TestStarvedServerIsNotHung(t *testing.T) {
	for _, starved := range []bool{true, false} {
		inBubble(t, func(b *bench) {
			b.up()
			b.lead(1)
			b.md.Set(func(f *nodetest.State) { f.ShortOfCPU, f.StatusDelay = starved, 6*time.Second })
			time.Sleep(30 * time.Second)
			reports, _ := b.co.all()
			hung := false
			for _, r := range reports {
				hung = hung || r.Mysqld == raftfsm.MysqldHung
			}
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
