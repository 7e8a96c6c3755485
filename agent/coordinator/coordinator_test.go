package coordinator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"ha/api"
	"ha/raftfsm"
	"ha/raftnode/state"
)

// oneNodeGroup is an in-process Raft group for tests of the coordinator's loop. It records the order of calls.
type oneNodeGroup struct {
	mu     sync.Mutex
	fsm    *state.FSM
	index  uint64
	events []string
	verify error

	latency atomic.Int64 // how long VerifyLeader takes, in nanoseconds
}

func (g *oneNodeGroup) record(format string, args ...any) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.events = append(g.events, fmt.Sprintf(format, args...))
}

func (g *oneNodeGroup) all() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return append([]string(nil), g.events...)
}

func (g *oneNodeGroup) Apply(_ context.Context, b []byte) (uint64, any, error) {
	c, err := raftfsm.Decode(b)
	if err != nil {
		return 0, nil, err
	}
	g.mu.Lock()
	g.index++
	index := g.index
	g.mu.Unlock()
	r, _ := g.fsm.Apply(&raft.Log{Index: index, Data: b}).(raftfsm.Result)
	if r.Dropped == "" {
		g.record("commit %s", c.Kind)
	}
	return index, r, nil
}

func (g *oneNodeGroup) Barrier(ctx context.Context) error { g.record("barrier"); return g.Leads(ctx) }

func (g *oneNodeGroup) VerifyLeader(ctx context.Context) error {
	time.Sleep(time.Duration(g.latency.Load()))
	return g.Leads(ctx)
}

func (g *oneNodeGroup) Leads(context.Context) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.verify
}

func (g *oneNodeGroup) LastIndex() uint64 { return 0 }

func (g *oneNodeGroup) TransferLeadership(_ context.Context, id, _ string) error {
	g.record("handover %s", id)
	return nil
}

// newTestCoordinator returns the coordinator of a bootstrapped cluster. answer handles its orders.
func newTestCoordinator(t *testing.T, answer func(raftfsm.Order) (raftfsm.Answer, error), members ...string) (*Coordinator, *oneNodeGroup) {
	t.Helper()
	f := state.New()
	g := &oneNodeGroup{fsm: f}
	policy := firstLevelPolicy()
	cmds := []raftfsm.Command{{Kind: raftfsm.CmdBootstrap, Cluster: "c1", Policy: &policy, AgentPassword: "p"}}
	for _, m := range members {
		cmds = append(cmds, raftfsm.Command{Kind: raftfsm.CmdMember, Member: &raftfsm.Member{ID: raftfsm.NodeID(m), Name: m, Address: m + ":8801", MySQLHost: m, MySQLPort: 3306}})
	}
	for _, c := range cmds {
		if _, _, err := g.Apply(t.Context(), c.Encode()); err != nil {
			t.Fatal(err)
		}
	}
	c := New(Config{Self: "a", FSM: f, Raft: g, Log: slog.New(slog.DiscardHandler), Now: time.Now,
		Servers:       func() []raftfsm.RaftServer { return nil },
		Change:        func(context.Context, raftfsm.VoterChange, raftfsm.State) error { return errors.New("not in this test") },
		Answers:       func(context.Context, raftfsm.Member) bool { return false },
		RequestReport: func(context.Context, raftfsm.Member) {},
		FindDuplicate: func(context.Context, raftfsm.Member, string) string { return "" },
		Order: func(_ context.Context, o raftfsm.Order) (raftfsm.Answer, error) {
			g.record("order %s to %s under %d", o.Op, o.To, o.Token.Index)
			return answer(o)
		}})
	return c, g
}

// leading runs the coordinator inside a bubble until the test's function ends.
func leading(t *testing.T, c *Coordinator, f func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); c.Lead(ctx) }()
	synctest.Wait()
	f()
	cancel()
	<-done
}

func up(id string, seq uint64) *raftfsm.Report {
	return &raftfsm.Report{Node: raftfsm.NodeID(id), Run: "r", Seq: seq, Mysqld: raftfsm.MysqldRunning, ServerUUID: "u" + id, SuperReadOnly: true}
}

// Bootstrapping one node: each order follows a committed command, and the epoch settles.
func TestCoordinatorRecordsThenActs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ok := func(o raftfsm.Order) (raftfsm.Answer, error) {
			return raftfsm.Answer{Token: o.Token, Op: o.Op, OK: true, ServerUUID: "ua", Running: true}, nil
		}
		c, g := newTestCoordinator(t, ok, "a")
		leading(t, c, func() {
			if _, err := c.Report(t.Context(), *up("a", 1)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			synctest.Wait()
		})
		s := c.FSM.State()
		if s.Phase != raftfsm.PhaseSettled || s.Epoch != 1 || s.Primary != "a" || s.K != 0 {
			t.Errorf("epoch %d, phase %s, primary %s, k %d; events %q", s.Epoch, s.Phase, s.Primary, s.K, g.all())
		}
		want := []string{"commit revoke", "order seal to a under 3", "commit promote", "order promote to a under 4", "order barrier to a under 4", "commit settle"}
		i := 0
		for _, e := range g.all() {
			if i < len(want) && e == want[i] {
				i++
			}
		}
		if i < len(want) {
			t.Errorf("%q did not happen in this order: %q", want[i:], g.all())
		}
	})
}

// A lease is granted to the primary only, and only by a leader that was verified
// after the report came.
func TestCoordinatorGrants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, g := newTestCoordinator(t, func(raftfsm.Order) (raftfsm.Answer, error) { return raftfsm.Answer{}, errors.New("no") }, "a", "b")
		s := c.FSM.State()
		for _, cmd := range []raftfsm.Command{
			{Kind: raftfsm.CmdRevoke, On: s.Version},
			{Kind: raftfsm.CmdPromote, On: s.Version + 1, Epoch: 1, Primary: "a", PrimaryUUID: "ua"},
		} {
			if _, r, _ := g.Apply(t.Context(), cmd.Encode()); r.(raftfsm.Result).Dropped != "" {
				t.Fatal(r)
			}
		}
		if _, err := c.Report(t.Context(), *up("a", 1)); !errors.Is(err, ErrNotCoordinator) {
			t.Errorf("before leading: %v", err)
		}
		leading(t, c, func() {
			if grant, err := c.Report(t.Context(), *up("a", 2)); err != nil || grant.Lease != raftfsm.DefaultPolicy().Lease || grant.Epoch != 1 {
				t.Errorf("the primary got %+v, %v", grant, err)
			}
			if grant, err := c.Report(t.Context(), *up("b", 1)); err != nil || grant.Lease != 0 {
				t.Errorf("a replica got %+v, %v", grant, err)
			}
			g.mu.Lock()
			g.verify = errors.New("deposed")
			g.mu.Unlock()
			if grant, err := c.Report(t.Context(), *up("a", 3)); err == nil || grant.Lease != 0 {
				t.Errorf("from a leader that could not be verified: %+v, %v", grant, err)
			}
		})
	})
}

// An unverified leader gives no orders.
func TestCoordinatorProvesLeadershipBeforeOrders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, g := newTestCoordinator(t, func(raftfsm.Order) (raftfsm.Answer, error) { return raftfsm.Answer{}, errors.New("lost") }, "a")
		s := c.FSM.State()
		if _, r, _ := g.Apply(t.Context(), raftfsm.Command{Kind: raftfsm.CmdRevoke, On: s.Version}.Encode()); r.(raftfsm.Result).Dropped != "" {
			t.Fatal(r)
		}
		leading(t, c, func() {
			time.Sleep(2 * time.Second) // orders are lost and given again
			before := len(g.all())
			g.mu.Lock()
			g.verify = errors.New("deposed")
			g.mu.Unlock()
			time.Sleep(time.Second)
			mid := len(g.all())
			time.Sleep(20 * time.Second)
			synctest.Wait()
			if after := g.all(); len(after) != mid || before < 2 {
				t.Errorf("orders of an unverified leader: %q", after[mid:])
			}
		})
	})
}

// A recent confirmation is enough for most orders, but not for one that makes a node apply its log.
func TestPrepareNeedsANewConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, g := newTestCoordinator(t, nil, "a")
		maySend := func(op raftfsm.Op) bool {
			return c.maySend(t.Context(), raftfsm.Decision{Do: []raftfsm.Order{{To: "a", Op: op}}})
		}
		if !maySend(raftfsm.OpSeal) || !maySend(raftfsm.OpPrepare) {
			t.Fatal("the leader may not send its orders")
		}
		g.verify = errors.New("deposed")
		if seal, prepare := maySend(raftfsm.OpSeal), maySend(raftfsm.OpPrepare); !seal || prepare {
			t.Errorf("a leader that was just deposed may seal: %t, and prepare: %t; want true and false", seal, prepare)
		}
	})
}

// A new node can take a dead member's name, but not a live one's. It waits while the cluster still
// depends on the dead member.
func TestCoordinatorTakesOverNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _ := newTestCoordinator(t, func(raftfsm.Order) (raftfsm.Answer, error) { return raftfsm.Answer{}, errors.New("no") }, "a", "b")
		alive := true
		c.Answers = func(context.Context, raftfsm.Member) bool { return alive }
		req := api.JoinRequest{Member: raftfsm.Member{ID: "b2", Name: "b", Address: "b:8801"}}
		leading(t, c, func() {
			if r := c.Join(t.Context(), req); !r.Refused || r.Code != "HA-NAME-TAKEN" {
				t.Errorf("alive: %+v", r)
			}
			alive = false
			if r := c.Join(t.Context(), req); r.OK || r.Refused {
				t.Errorf("just leading, nothing is known yet: %+v", r)
			}
			time.Sleep(3 * time.Second)
			if r := c.Join(t.Context(), req); r.OK || r.Refused {
				t.Errorf("first the dead one is forgotten: %+v", r)
			}
			if r := c.Join(t.Context(), req); !r.OK {
				t.Errorf("then it joins: %+v", r)
			}
			if r := c.Join(t.Context(), api.JoinRequest{Cluster: "c2", Member: raftfsm.Member{ID: "x", Name: "x"}}); !r.Refused || r.Code != "HA-OTHER-CLUSTER" {
				t.Errorf("of another cluster: %+v", r)
			}
			other := api.JoinRequest{Member: raftfsm.Member{ID: "x", Name: "x", Address: "x:8801"}, Flavor: &raftfsm.Flavor{Product: "MariaDB"}}
			if r := c.Join(t.Context(), other); !r.Refused || r.Code != "HA-OTHER-FLAVOR" {
				t.Errorf("of another flavor: %+v", r)
			}
		})
		if s := c.FSM.State(); len(s.Members) != 2 {
			t.Errorf("members %+v", s.Members)
		}
	})
}

// A lease is renewed well before it expires, but not with every report: each renewal needs a majority.
func TestLeaseRenewalIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ok := func(o raftfsm.Order) (raftfsm.Answer, error) {
			return raftfsm.Answer{Token: o.Token, Op: o.Op, OK: true, ServerUUID: "ua", Running: true}, nil
		}
		c, _ := newTestCoordinator(t, ok, "a")
		leading(t, c, func() {
			granted, seq := 0, uint64(0)
			report := func(change func(*raftfsm.Report)) raftfsm.Grant {
				seq++
				r := up("a", seq)
				change(r)
				g, err := c.Report(t.Context(), *r)
				if err != nil {
					t.Fatal(err)
				}
				return g
			}
			report(func(*raftfsm.Report) {})
			time.Sleep(time.Second)
			synctest.Wait()
			held := func(r *raftfsm.Report) { r.LeaseEpoch = 1 }
			for range 50 {
				if report(held).Lease > 0 {
					granted++
				}
				time.Sleep(200 * time.Millisecond)
			}
			if granted < 15 || granted > 20 {
				t.Errorf("prolonged %d times in 10 s", granted)
			}
			for what, change := range map[string]func(*raftfsm.Report){
				"it has none":        func(*raftfsm.Report) {},
				"a grant is awaited": func(r *raftfsm.Report) { r.LeaseEpoch, r.GrantOnly = 1, true },
			} {
				if report(held); report(change).Lease == 0 {
					t.Errorf("%s, and gets none", what)
				}
			}
		})
	})
}

// firstLevelPolicy returns the policy of the tests' clusters, which are at level 1 like those of the first release.
func firstLevelPolicy() raftfsm.Policy {
	p := raftfsm.DefaultPolicy()
	p.SpreadZones = false
	p.AcksBy = ""
	return p
}
