package node

import (
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Errant transactions are examined once per start of mysqld. Those that cannot be read in time count
// as real changes.
func TestExamine(t *testing.T) {
	void, row, late := gtid.MustParse(ownUUID+":5"), gtid.MustParse(ownUUID+":6"), gtid.MustParse(ownUUID+":7")
	inBubble(t, func(b *bench) {
		b.up()
		b.md.Set(func(f *nodetest.State) { f.NoOpSet = void.Union(late) })
		step := uint64(0)
		examine := func(set gtid.Set) raftfsm.Order {
			step++
			return raftfsm.Order{Token: tok(1, 10, step), Op: raftfsm.OpExamine, Await: set}
		}
		reported := func(what string, read, void gtid.Set) {
			t.Helper()
			b.within(2*time.Second, what, func() bool {
				r := b.co.last()
				return r.Examined != nil && r.Examined.Equal(read) && r.NoOps.Equal(void)
			})
		}
		reported("nothing was looked at", gtid.Set{}, gtid.Set{})
		b.mustOrder(examine(void.Union(row)))
		reported("two were", void.Union(row), void)

		// A cancelled order reports nothing about unread transactions.
		b.md.Set(func(f *nodetest.State) { f.Hang["NoOps"] = true })
		old := make(chan raftfsm.Answer)
		go func() { old <- b.order(examine(late)) }()
		time.Sleep(time.Second)
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 99), Op: raftfsm.OpFollow, Source: source("n2")})
		if a := <-old; a.OK || a.Code != coded.CodeStaleToken {
			t.Errorf("%+v", a)
		}
		reported("it was ended", void.Union(row), void)

		// A log that takes too long.
		step = 100
		began := time.Now()
		if a := b.order(examine(late)); !a.OK || time.Since(began) > 2*time.Minute {
			t.Errorf("after %s: %+v", time.Since(began), a)
		}
		reported("it counts as a difference", void.Union(row).Union(late), void)
	})
}

// A sealed node promptly reports which of its own transactions change no row.
func TestSealReportsNoOpTransactions(t *testing.T) {
	void, others := gtid.MustParse(ownUUID+":5"), gtid.MustParse("00000000-0000-0000-0000-00000000000c:5")
	for name, c := range map[string]struct {
		order raftfsm.Order
		hang  bool
		want  gtid.Set
	}{
		"asked":                 {raftfsm.Order{UUID: otherUUID}, false, void},
		"not asked":             {raftfsm.Order{}, false, gtid.Set{}},
		"at the primary, too":   {raftfsm.Order{UUID: otherUUID, Keep: void}, false, gtid.Set{}},
		"its disk does not say": {raftfsm.Order{UUID: otherUUID}, true, gtid.Set{}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.up()
				b.md.Set(func(f *nodetest.State) {
					f.Executed = f.Executed.Union(void).Union(others)
					f.NoOpSet, f.Hang["NoOps"] = void.Union(others), c.hang
				})
				c.order.Token, c.order.Op = tok(1, 11, 1), raftfsm.OpSeal
				began := time.Now()
				if a := b.mustOrder(c.order); !a.NoOps.Equal(c.want) {
					t.Errorf("NoOps = %s, want %s", a.NoOps, c.want)
				}
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("clients waited %s", took)
				}
			})
		})
	}
}

// Only the current primary fills gaps, although a read-only server would accept the transactions.
func TestFillGaps(t *testing.T) {
	gap := gtid.MustParse(otherUUID + ":500")
	inBubble(t, func(b *bench) {
		b.up()
		if a := b.order(raftfsm.Order{Token: tok(1, 1, 1), Op: raftfsm.OpInjectEmpty, Await: gap}); a.OK {
			t.Error("a replica filled it")
		}
		b.lead(2)
		b.md.Forget()
		b.mustOrder(raftfsm.Order{Token: tok(2, 20, 2), Op: raftfsm.OpInjectEmpty, Await: gap})
		if got := b.md.Effects(); got != "fillGaps "+gap.String() {
			t.Errorf("did %s", got)
		}
		b.md.Forget()
		b.md.Set(func(f *nodetest.State) { f.ReadOnly = true })
		if a := b.order(raftfsm.Order{Token: tok(2, 20, 3), Op: raftfsm.OpInjectEmpty, Await: gtid.MustParse(otherUUID + ":600")}); a.OK || b.md.Did("fillGaps "+otherUUID+":600") {
			t.Errorf("it is read-only: %+v", a)
		}
	})
}
