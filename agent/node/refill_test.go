package node

import (
	"context"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/mysqlctl/memtable"
	"ha/raftfsm"
)

// emptied is a fake whose MEMORY tables are empty after each start, unless they are refilled.
type emptied struct {
	*nodetest.Server
	tables []memtable.Table
	next   *memtable.Refill
	refuse bool // it takes no rows
	why    string
}

func (f *emptied) MemoryTables() ([]memtable.Table, error) { return f.tables, nil }

func (f *emptied) RefillNext(r *memtable.Refill) { f.Set(func(*nodetest.State) { f.next = r }) }

func (f *emptied) UnfilledReason() (why string) {
	f.Set(func(*nodetest.State) { why = f.why })
	return why
}

func (f *emptied) Start(ctx context.Context) error {
	err := f.Server.Start(ctx)
	f.Set(func(*nodetest.State) {
		if f.why = ""; f.next != nil {
			f.why = f.next.Why
		}
		if f.refuse {
			f.why = "a statement failed"
		}
	})
	return err
}

func (f *emptied) LogEmptiedTables(context.Context) error {
	f.Set(func(*nodetest.State) { f.why, f.Log = "", append(f.Log, "LogEmptiedTables") })
	return nil
}

func (f *emptied) Stop(context.Context) error { f.Crash(); return nil }

// MEMORY tables are refilled while mysqld starts. If the primary did not answer then, mysqld is
// restarted once when it does.
func TestRefill(t *testing.T) {
	inBubble(t, func(b *bench) {
		md := &emptied{Server: b.md, tables: []memtable.Table{{Schema: "app", Name: "m"}}}
		answers := false
		b.cfg.Mysqld = nodetest.Parts(md)
		b.cfg.Refill = func(ctx context.Context, _ raftfsm.Token, tables []memtable.Table) (*memtable.Refill, error) {
			if len(tables) != 1 {
				t.Errorf("asked for %v", tables)
			}
			if !answers {
				<-ctx.Done()
				return nil, errTest
			}
			return &memtable.Refill{Tables: tables}, nil
		}
		runs := func() (n int) {
			b.md.Set(func(f *nodetest.State) { n = f.Runs })
			return n
		}
		b.up() // it runs already: its tables are as they are
		began := time.Now()
		b.md.Crash()
		time.Sleep(time.Millisecond)
		b.within(10*time.Second, "started", b.n.sup.IsUp)
		if took := time.Since(began); took > refillTimeout+2*time.Second || md.UnfilledReason() == "" {
			t.Errorf("it was up after %s, not refilled: %q", took, md.UnfilledReason())
		}
		b.mustOrder(raftfsm.Order{Token: tok(1, 10, 1), Op: raftfsm.OpFollow, Source: source("n2")})
		time.Sleep(time.Minute)
		first := runs()
		if first != 2 {
			t.Errorf("started %d times although no rows are available", first-1)
		}
		answers = true
		b.within(refillMaxPause, "refilled", func() bool { return md.UnfilledReason() == "" && b.n.sup.IsUp() })
		time.Sleep(time.Hour)
		if n := runs(); n != first+1 {
			t.Errorf("restarted %d times, want once", n-first)
		}

		// A server that always rejects the rows is not restarted forever.
		first = runs()
		b.md.Set(func(*nodetest.State) { md.refuse = true })
		b.md.Crash()
		for i := range uint64(3 * maxRefillRestarts) {
			time.Sleep(15 * time.Minute)
			b.mustOrder(raftfsm.Order{Token: tok(1, 10, 2+i), Op: raftfsm.OpFollow, Source: source("n2")})
		}
		if n := runs(); n != first+1+maxRefillRestarts || !b.n.sup.IsUp() {
			t.Errorf("restarted %d times in vain", n-first-1)
		}
		b.md.Set(func(*nodetest.State) { md.refuse = false })

		// It becomes the primary with empty tables, so they are emptied on all servers.
		answers = false
		b.md.Crash()
		time.Sleep(time.Millisecond)
		b.within(10*time.Second, "started again", b.n.sup.IsUp)
		b.lead(2)
		b.within(2*unfilledEvery, "the empty tables are logged", func() bool { return b.md.Did("LogEmptiedTables") })
		b.mustOrder(raftfsm.Order{Token: tok(3, 30, 1), Op: raftfsm.OpFollow, Source: source("n2")})

		md.tables = nil
		b.md.Crash()
		time.Sleep(time.Millisecond)
		b.within(5*time.Second, "started again", b.n.sup.IsUp)
		if md.next != nil {
			t.Errorf("without such a table there is something to put in: %+v", md.next)
		}
	})
}
