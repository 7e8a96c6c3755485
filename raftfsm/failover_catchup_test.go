package raftfsm

import (
	"slices"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// b has a transaction that c lacks, and may not be promoted.
func TestWhoPassesOnTheLastRows(t *testing.T) {
	all, old := gtid.MustParse(uuidA+":1-9"), gtid.MustParse(uuidA+":1-8")
	for name, tc := range map[string]struct {
		change func(s *State, b *sealed, r *Report)
		orders []NodeID // the nodes that are ordered to prepare
	}{
		"no_promote":       {func(*State, *sealed, *Report) {}, []NodeID{"c"}},
		"leaving":          {func(_ *State, b *sealed, _ *Report) { b.m.NoPromote, b.m.Leaving = false, true }, []NodeID{"c"}},
		"not applied yet":  {func(_ *State, b *sealed, _ *Report) { b.a.Executed = old }, []NodeID{"b", "c"}},
		"a candidate":      {func(_ *State, b *sealed, _ *Report) { b.m.NoPromote = false }, nil},
		"its rows differ":  {func(s *State, _ *sealed, _ *Report) { s.Gaps = []Gap{{Node: "b", Kind: GapDump}} }, nil},
		"an older level":   {func(s *State, _ *sealed, _ *Report) { s.Level = 2 }, nil},
		"maintenance":      {func(_ *State, b *sealed, _ *Report) { b.m.Maintenance = "disk" }, nil},
		"errant":           {func(_ *State, b *sealed, _ *Report) { b.a.Executed = all.Union(gtid.MustParse(uuidC + ":1")) }, nil},
		"purged":           {func(_ *State, _ *sealed, r *Report) { r.Purged = all }, nil},
		"filtered":         {func(_ *State, _ *sealed, r *Report) { r.Problems = []Problem{{Code: coded.CodeFilter}} }, nil},
		"mysqld is down":   {func(_ *State, _ *sealed, r *Report) { r.Mysqld = MysqldDown }, nil},
		"an applier error": {func(_ *State, _ *sealed, r *Report) { r.Executed, r.Replica.SQLError = old, "1032" }, nil},
	} {
		s, v := raised(t)
		s.Level = levelRelay
		v.Nodes[1].Report.Executed = all
		v.Nodes[2] = NodeView{ID: "c", Report: &Report{Node: "c", Mysqld: MysqldRunning, Executed: old}}
		b, _ := s.Member("b")
		c, _ := s.Member("c")
		b.NoPromote = true
		f := []sealed{{m: b, a: &Answer{OK: true, Running: true, ServerUUID: uuidB, Executed: all, Received: all}},
			{m: c, a: &Answer{OK: true, Running: true, ServerUUID: uuidC, Executed: old, Received: old}}}
		tc.change(&s, &f[0], v.Nodes[1].Report)
		d := newDecider(&s, &v)
		for _, x := range d.failover.candidates(f, requirement{all}, false) {
			if x.m.ID == "c" {
				d.failover.prepare(x, requirement{all})
			}
		}
		var got []NodeID
		for _, o := range d.out.Do {
			got = append(got, o.To)
			if o.To == "c" && (o.Source == nil || o.Source.Node != "b" || !o.Await.Equal(all)) {
				t.Errorf("%s: c gets the order %+v", name, o)
			}
		}
		if !slices.Equal(got, tc.orders) {
			t.Errorf("%s: orders to %v, want %v", name, got, tc.orders)
		}
	}
}

// c fetches the last transactions from b, which is not promoted.
func TestWhenAFetchCountsAsBlocked(t *testing.T) {
	all, old := gtid.MustParse(uuidA+":1-9"), gtid.MustParse(uuidA+":1-8")
	failedFetch := OrderView{Order: Order{Op: OpPrepare, Source: &Source{Node: "b"}}, Failed: persistentFailures}
	for name, tc := range map[string]struct {
		order     OrderView
		applying  bool
		allowLoss bool
		blocked   bool
	}{
		"the fetch keeps failing":      {order: failedFetch, blocked: true},
		"the source is still applying": {order: failedFetch, applying: true},
		"prepared without the fetch, after the loss was accepted": {allowLoss: true, blocked: true,
			order: OrderView{Order: Order{Op: OpPrepare}, Answer: &Answer{OK: true, Executed: old, ServerUUID: uuidC}}},
	} {
		s, v := raised(t)
		s.Request, v.PhaseAge = &Request{Kind: RequestFailover, AllowLoss: tc.allowLoss}, time.Hour
		tc.order.Order.Token = Token{Epoch: s.Epoch, Index: s.PhaseIndex}
		v.Nodes[2] = NodeView{ID: "c", Report: &Report{Node: "c", Mysqld: MysqldRunning}, Orders: []OrderView{tc.order}}
		if b := v.Node("b"); tc.applying {
			b.Backlog, b.Report.Replica.SQLRunning = 1, true
		}
		c := sealed{m: Member{ID: "c"}, a: &Answer{ServerUUID: uuidC, Executed: old}, logSource: &sealed{m: Member{ID: "b"}}}
		if why, _ := newDecider(&s, &v).failover.blocked(c, requirement{all}); (why != "") != tc.blocked {
			t.Errorf("%s: blocked: %q", name, why)
		}
	}
}
