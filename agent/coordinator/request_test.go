package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// fakeServers simulates the servers of a cluster. Their reports reflect each order at once.
type fakeServers struct {
	c *Coordinator
	g *oneNodeGroup

	round   sync.Mutex // one round of reports at a time
	mu      sync.Mutex
	reports map[raftfsm.NodeID]*raftfsm.Report
	silent  map[raftfsm.NodeID]bool
	alone   map[raftfsm.NodeID]bool // silent nodes whose mysqld keeps running
	refuse  map[raftfsm.Op]raftfsm.Answer
	hold    map[raftfsm.Op]bool // orders that get no answer
}

// set sets a node's flag in one of the maps.
func (srv *fakeServers) set(of map[raftfsm.NodeID]bool, node raftfsm.NodeID, is bool) {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	of[node] = is
}

func uuidOf(id raftfsm.NodeID) string {
	return strings.Repeat(fmt.Sprint(int(id[0]-'a')+1), 8) + "-1111-1111-1111-111111111111"
}

// settledCluster runs f while the coordinator of settled members leads; the first
// is the primary, "w" is a witness. The coordinator is none of the servers that die.
func settledCluster(t *testing.T, f func(t *testing.T, c *Coordinator, srv *fakeServers), members ...string) {
	synctest.Test(t, func(t *testing.T) {
		srv := &fakeServers{reports: map[raftfsm.NodeID]*raftfsm.Report{}, silent: map[raftfsm.NodeID]bool{}, alone: map[raftfsm.NodeID]bool{},
			refuse: map[raftfsm.Op]raftfsm.Answer{}, hold: map[raftfsm.Op]bool{}}
		c, g := newTestCoordinator(t, srv.answer, members...)
		srv.c, srv.g, c.Self = c, g, raftfsm.NodeID(members[len(members)-1])
		c.Servers = func() []raftfsm.RaftServer {
			var out []raftfsm.RaftServer
			s := c.FSM.State()
			for _, m := range s.Members {
				out = append(out, raftfsm.RaftServer{ID: m.ID, Voter: true})
			}
			return out
		}
		srv.prepare(t, members)
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		defer wg.Wait()
		defer cancel()
		wg.Go(func() {
			for ctx.Err() == nil {
				srv.report(ctx)
				_ = wait.For(ctx, 200*time.Millisecond)
			}
		})
		leading(t, c, func() {
			time.Sleep(2 * time.Second)
			synctest.Wait()
			if s := c.FSM.State(); s.Phase != raftfsm.PhaseSettled || s.K != 1 && len(members) > 1 || s.Epoch != 1 {
				t.Fatalf("not settled: %+v; %q", s, g.all())
			}
			f(t, c, srv)
		})
	})
}

// prepare commits the first epoch directly.
func (srv *fakeServers) prepare(t *testing.T, members []string) {
	t.Helper()
	set := gtid.MustParse(uuidOf("a") + ":1-10")
	var ackers []raftfsm.Acker
	for _, m := range members {
		id := raftfsm.NodeID(m)
		member, _ := srv.state().Member(id)
		r := &raftfsm.Report{Node: id, Run: "r", Mysqld: raftfsm.MysqldRunning, ServerUUID: uuidOf(id), SuperReadOnly: true, ReadOnly: true, Executed: set, Version: "9.7.4"}
		if m == "w" {
			member.Witness, member.MySQLHost = true, ""
			r = &raftfsm.Report{Node: id, Run: "r", Mysqld: raftfsm.MysqldNone}
		}
		member.ServerUUID = r.ServerUUID
		srv.commit(t, raftfsm.Command{Kind: raftfsm.CmdMember, Member: &member})
		srv.reports[id] = r
		if m != "a" && m != "w" {
			ackers = append(ackers, raftfsm.Acker{Node: id, ServerUUID: r.ServerUUID})
			srv.follow(id, "a", true)
		}
	}
	k := min(1, len(ackers))
	srv.commit(t, raftfsm.Command{Kind: raftfsm.CmdRevoke})
	srv.commit(t, raftfsm.Command{Kind: raftfsm.CmdPromote, Epoch: 1, Primary: "a", PrimaryUUID: uuidOf("a"), Ackers: ackers, K: k, Floor: set})
	srv.commit(t, raftfsm.Command{Kind: raftfsm.CmdSettle, Epoch: 1})
	srv.open("a", k, raftfsm.Token{Epoch: 1, Index: 1, Step: 1})
}

func (srv *fakeServers) state() *raftfsm.State {
	s := srv.c.FSM.State()
	return &s
}

func (srv *fakeServers) commit(t *testing.T, cmd raftfsm.Command) {
	t.Helper()
	cmd.On = srv.state().Version
	if _, dropped, err := srv.c.Apply(t.Context(), cmd); err != nil || dropped != "" {
		t.Fatal(cmd.Kind, dropped, err)
	}
}

func (srv *fakeServers) follow(id, source raftfsm.NodeID, ack bool) {
	r := srv.reports[id]
	m, _ := srv.state().Member(source)
	r.SuperReadOnly, r.ReadOnly, r.SourceOn, r.WaitFor = true, true, false, 0
	r.Replica = &raftfsm.ReplicaReport{SourceHost: m.MySQLHost, SourcePort: m.MySQLPort, SourceUUID: uuidOf(source),
		IORunning: true, IOWanted: true, SQLRunning: true, Ack: ack, AckWanted: ack}
}

func (srv *fakeServers) open(id raftfsm.NodeID, k int, token raftfsm.Token) {
	r := srv.reports[id]
	r.SuperReadOnly, r.ReadOnly, r.SourceOn, r.WaitFor, r.Replica, r.Token, r.LeaseEpoch = false, false, k > 0, k, nil, token, token.Epoch
}

// report lets every server that is not silent report once, the first one last.
func (srv *fakeServers) report(ctx context.Context) {
	srv.round.Lock()
	defer srv.round.Unlock()
	srv.mu.Lock()
	var out []*raftfsm.Report
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(srv.reports))) {
		r := srv.reports[id]
		if srv.silent[id] {
			continue
		}
		r.Seq++
		c := *r
		c.Attached, c.Dumps = nil, nil
		if r.Replica != nil {
			replica := *r.Replica
			c.Replica = &replica
		}
		for other, o := range srv.reports {
			if o.Replica != nil && o.Replica.IORunning && o.Replica.SourceUUID == r.ServerUUID && (!srv.silent[other] || srv.alone[other]) {
				c.Dumps = append(c.Dumps, o.ServerUUID)
				if o.Replica.Ack {
					c.Attached = append(c.Attached, o.ServerUUID)
				}
			}
		}
		out = append(out, &c)
	}
	srv.mu.Unlock()
	for _, r := range out {
		_, _ = srv.c.Report(ctx, *r)
	}
}

func (srv *fakeServers) answer(o raftfsm.Order) (raftfsm.Answer, error) {
	defer func() { go srv.report(context.Background()) }()
	srv.mu.Lock()
	defer srv.mu.Unlock()
	if srv.silent[o.To] || srv.hold[o.Op] {
		return raftfsm.Answer{}, errors.New("no answer")
	}
	r := srv.reports[o.To]
	r.Token = o.Token
	a := raftfsm.Answer{Token: o.Token, Op: o.Op, OK: true, Running: true, ServerUUID: r.ServerUUID, Executed: r.Executed}
	if no, ok := srv.refuse[o.Op]; ok {
		no.Token, no.Op = o.Token, o.Op
		return no, nil
	}
	switch o.Op {
	case raftfsm.OpSeal:
		r.SuperReadOnly, r.ReadOnly = true, true
		if r.Replica != nil {
			r.Replica.IORunning, r.Replica.IOWanted, r.Replica.Ack = false, false, false
		}
	case raftfsm.OpPromote:
		srv.open(o.To, o.K, o.Token)
	case raftfsm.OpFollow:
		srv.follow(o.To, o.Source.Node, o.Ack)
	case raftfsm.OpExclude:
		r.Replica.Ack, r.Replica.AckWanted = false, false
	case raftfsm.OpSetAcks:
		r.SourceOn, r.WaitFor = o.K > 0, o.K
	}
	return a, nil
}

// end waits for the outcome of a request.
func end(t *testing.T, c *Coordinator, b api.Begun) api.Outcome {
	t.Helper()
	var o api.Outcome
	for range 600 {
		s := c.FSM.State()
		if o = Outcome(&s, b.Index, b.Target, ""); o.Done {
			return o
		}
		time.Sleep(50 * time.Millisecond)
	}
	t.Fatalf("no outcome: %+v", o)
	return o
}

func wantCode(t *testing.T, err error, exit int, word string) {
	t.Helper()
	var e *coded.Error
	if !errors.As(err, &e) || e.Exit != exit || e.Code != word {
		t.Errorf("%v, want exit code %d %s", err, exit, word)
	}
}

func TestSwitchoverThereAndBack(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, _ *fakeServers) {
		plan, err := c.Switchover(t.Context(), api.Ask{DryRun: true})
		if err != nil || plan.Index != 0 || plan.Name != "b" || len(plan.Plan) < 4 || c.FSM.State().Request != nil {
			t.Fatalf("dry run: %+v %v", plan, err)
		}
		for _, to := range []string{"b", "a", "b"} {
			b, err := c.Switchover(t.Context(), api.Ask{Node: to, Timeout: 10 * time.Second})
			if err != nil || b.Index == 0 || b.Name != to {
				t.Fatalf("%+v %v", b, err)
			}
			if o := end(t, c, b); !o.OK || o.Primary != to || o.Text != fmt.Sprintf("%s is the primary of epoch %d", to, o.Epoch) {
				t.Fatalf("to %s: %+v", to, o)
			}
		}
		b, err := c.Switchover(t.Context(), api.Ask{Node: "b"})
		if err != nil || !b.Already || b.Index != 0 {
			t.Errorf("again: %+v %v", b, err)
		}
		for _, e := range c.FSM.State().Events {
			if e.At == 0 && e.Epoch > 0 {
				t.Errorf("no time: %+v", e)
			}
		}
	}, "a", "b", "c")
}

// A client that repeats a request after losing the answer gets the same request, running or done.
func TestAnswerLost(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		plan, err := c.Switchover(t.Context(), api.Ask{DryRun: true})
		if err != nil {
			t.Fatal(err)
		}
		ask := api.Ask{Node: plan.Name, Seen: plan.Seen, Timeout: time.Minute}
		hold := func(on bool) {
			srv.mu.Lock()
			defer srv.mu.Unlock()
			srv.hold[raftfsm.OpReady] = on
		}
		hold(true) // otherwise the request may finish before it is repeated
		first, err := c.Switchover(t.Context(), ask)
		if err != nil {
			t.Fatal(err)
		}
		second, err := c.Switchover(t.Context(), ask)
		if err != nil || second.Index != first.Index {
			t.Errorf("under way: %+v %v", second, err)
		}
		if _, err := c.Switchover(t.Context(), api.Ask{Node: "c", Seen: plan.Seen}); coded.ExitCode(err) != coded.ExitBusy {
			t.Errorf("another one meanwhile: %v", err)
		}
		hold(false)
		end(t, c, first)
		third, err := c.Switchover(t.Context(), ask)
		if err != nil || third.Index != first.Index {
			t.Errorf("done: %+v %v", third, err)
		}
	}, "a", "b", "c")
}

func TestSwitchoverRefused(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		ask := func(in api.Ask) error {
			_, err := c.Switchover(t.Context(), in)
			return err
		}
		wantCode(t, ask(api.Ask{Node: "bb"}), coded.ExitUsage, "")
		wantCode(t, ask(api.Ask{Node: "w"}), coded.ExitRefused, coded.CodeNoData)
		time.Sleep(followGrace)
		policy := firstLevelPolicy()
		policy.RebuildDiverged = false
		srv.commit(t, raftfsm.Command{Kind: raftfsm.CmdPolicy, Policy: &policy})
		srv.mu.Lock()
		srv.reports["b"].Executed = srv.reports["b"].Executed.Union(gtid.MustParse(uuidOf("b") + ":1"))
		srv.reports["a"].Executed = srv.reports["a"].Executed.Union(gtid.MustParse(uuidOf("a") + ":1-20000")) // c has none of them
		srv.mu.Unlock()
		time.Sleep(time.Second)
		wantCode(t, ask(api.Ask{Node: "b"}), coded.ExitRefused, coded.CodeErrant)
		wantCode(t, ask(api.Ask{Node: "c"}), coded.ExitRefused, coded.CodeBehind)
		wantCode(t, ask(api.Ask{}), coded.ExitRefused, coded.CodeNoCandidate)
		srv.g.mu.Lock()
		srv.g.verify = errors.New("deposed")
		srv.g.mu.Unlock()
		wantCode(t, ask(api.Ask{Node: "c"}), coded.ExitNoQuorum, "")
	}, "a", "b", "c", "w")
}

// A primary that cannot become read-only stays the primary, and the client gets the reason.
func TestSwitchoverBlocked(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		srv.mu.Lock()
		srv.refuse[raftfsm.OpSeal] = raftfsm.Answer{Code: coded.CodeBlocked, Err: "session 7 of app"}
		srv.mu.Unlock()
		b, err := c.Switchover(t.Context(), api.Ask{Node: "b", Timeout: 10 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		o := end(t, c, b)
		if o.OK || o.Exit != coded.ExitBusy || o.Code != coded.CodeBlocked || !strings.Contains(o.Text, "session 7 of app") || !strings.Contains(o.Next, "--end-blockers") {
			t.Errorf("%+v", o)
		}
		if s := c.FSM.State(); s.Primary != "a" || s.Epoch != 1 || s.Phase != raftfsm.PhaseSettled {
			t.Errorf("%s, epoch %d, %s", s.Primary, s.Epoch, s.Phase)
		}
	}, "a", "b", "c")
}

func TestSwitchoverNotPrepared(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		srv.mu.Lock()
		srv.hold[raftfsm.OpReady] = true
		srv.mu.Unlock()
		b, err := c.Switchover(t.Context(), api.Ask{Node: "b", Timeout: 2 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		if o := end(t, c, b); o.OK || o.Exit != coded.ExitFailed || o.Code != coded.CodeGivenUp {
			t.Errorf("%+v", o)
		}
	}, "a", "b", "c")
}

// If the epoch cannot be closed, a failover is refused unless it may lose rows. In that case it
// waits for the lease to expire.
func TestManualFailover(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		srv.commit(t, raftfsm.Command{Kind: raftfsm.CmdPolicy, Policy: paused()})
		srv.mu.Lock()
		srv.silent["a"], srv.silent["b"] = true, true
		srv.mu.Unlock()
		time.Sleep(3 * time.Second)
		_, err := c.Failover(t.Context(), api.Ask{})
		wantCode(t, err, coded.ExitRefused, coded.CodeCannotClose)
		if !strings.Contains(err.Error(), "start a or b, or accept") {
			t.Errorf("names not those that are missing: %v", err)
		}
		plan, err := c.Failover(t.Context(), api.Ask{DryRun: true, AllowLoss: true})
		if err != nil || !strings.Contains(plan.Loss, "may have reached only b") || !strings.Contains(strings.Join(plan.Plan, "\n"), "6.5s") {
			t.Errorf("%+v %v", plan, err)
		}
		b, err := c.Failover(t.Context(), api.Ask{AllowLoss: true})
		if err != nil {
			t.Fatal(err)
		}
		o := end(t, c, b)
		if !o.OK || o.Primary != "c" || !strings.Contains(o.Text, "may be lost") || o.TookMS < 6500 {
			t.Errorf("%+v", o)
		}
	}, "a", "b", "c", "w")
	settledCluster(t, func(t *testing.T, c *Coordinator, _ *fakeServers) {
		b, err := c.Failover(t.Context(), api.Ask{Node: "c"})
		if err != nil {
			t.Fatal(err)
		}
		if o := end(t, c, b); !o.OK || o.Primary != "c" {
			t.Errorf("of a living primary: %+v", o)
		}
		_, err = c.Failover(t.Context(), api.Ask{Node: "c"})
		wantCode(t, err, coded.ExitRefused, coded.CodeIsPrimary)
	}, "a", "b", "c")
}

func paused() *raftfsm.Policy {
	p := firstLevelPolicy()
	p.Paused = true
	return &p
}

func TestSetPolicy(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, _ *fakeServers) {
		p, err := c.SetPolicy(t.Context(), api.SetPolicy{Set: []string{"paused=true", "lease=6s", "acks=half"}})
		if err != nil || len(p.Changed) != 2 || p.Changed[0] != (api.Change{Name: "lease", From: "5s", To: "6s"}) {
			t.Errorf("%+v %v", p, err)
		}
		if p, err = c.SetPolicy(t.Context(), api.SetPolicy{Set: []string{"paused=true"}}); err != nil || len(p.Changed) != 0 {
			t.Errorf("again: %+v %v", p, err)
		}
		_, err = c.SetPolicy(t.Context(), api.SetPolicy{Set: []string{"lease=3s", "dead_after=4s", "acks=1"}})
		wantCode(t, err, coded.ExitUsage, "")
		_, err = c.SetPolicy(t.Context(), api.SetPolicy{Set: []string{"acks=x", "leese=4s"}})
		wantCode(t, err, coded.ExitUsage, "")
		if err != nil && (!strings.Contains(err.Error(), "acks:") || !strings.Contains(err.Error(), "did you mean lease")) {
			t.Error(err)
		}
		if s := c.FSM.State(); !s.Policy.Paused || s.Policy.Lease != 6*time.Second || s.Policy.Acks != -1 {
			t.Errorf("%+v", s.Policy)
		}
	}, "a", "b", "c")
}

func TestRemove(t *testing.T) {
	removed := func(t *testing.T, c *Coordinator, b api.Begun) bool {
		t.Helper()
		for range 200 {
			s := c.FSM.State()
			if o := Removal(&s, b.Index, b.Target, ""); o.Done {
				return o.OK
			}
			time.Sleep(50 * time.Millisecond)
		}
		return false
	}
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		_, err := c.Remove(t.Context(), api.Ask{Node: "a"})
		wantCode(t, err, coded.ExitRefused, coded.CodeIsPrimary)
		b, err := c.Remove(t.Context(), api.Ask{Node: "b"})
		if err != nil || !removed(t, c, b) {
			t.Fatalf("%+v %v %q", b, err, srv.g.all())
		}
		if b, err = c.Remove(t.Context(), api.Ask{Node: "b"}); err != nil || !b.Already {
			t.Errorf("again: %+v %v", b, err)
		}
		b, err = c.Remove(t.Context(), api.Ask{Node: "c"})
		if err != nil || !removed(t, c, b) {
			t.Errorf("the last but one: %+v %v", b, err)
		}
		_, err = c.Remove(t.Context(), api.Ask{Node: "a"})
		wantCode(t, err, coded.ExitRefused, coded.CodeNeeded)
	}, "a", "b", "c", "w")
}

// An unreachable node is removed only if an operator declares its host gone and no node sees its
// mysqld replicating.
func TestRemoveSilent(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		srv.set(srv.silent, "b", true)
		time.Sleep(10 * time.Second)
		_, err := c.Remove(t.Context(), api.Ask{Node: "b"})
		wantCode(t, err, coded.ExitRefused, coded.CodeSilent)
		var b api.Begun
		for range 100 {
			if b, err = c.Remove(t.Context(), api.Ask{Node: "b", Gone: true}); err != nil || b.Already {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		if err != nil || !b.Already {
			t.Errorf("%+v %v %q", b, err, srv.g.all())
		}
	}, "a", "b", "c", "w")
}

// A silent node keeps its name while its mysqld is seen replicating: it could acknowledge without
// being counted.
func TestReplicatingNodeKeepsItsName(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		c.Answers = func(context.Context, raftfsm.Member) bool { return false }
		srv.set(srv.silent, "b", true)
		time.Sleep(10 * time.Second) // it leaves the ack set
		srv.set(srv.alone, "b", true)
		time.Sleep(time.Second)
		req := api.JoinRequest{Member: raftfsm.Member{ID: "b2", Name: "b", Address: "b:8801"}}
		if r := c.Join(t.Context(), req); r.OK || r.Refused || !strings.Contains(r.Err, "not gone") {
			t.Errorf("%+v", r)
		}
		srv.set(srv.alone, "b", false)
		time.Sleep(time.Second)
		if r := c.Join(t.Context(), req); !strings.Contains(r.Err, "removed a dead member") {
			t.Errorf("%+v", r)
		}
	}, "a", "b", "c", "w")
}

// Removal is refused if too few reachable voters would remain.
func TestRemoveKeepsQuorum(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		srv.set(srv.silent, "b", true)
		time.Sleep(3 * time.Second)
		_, err := c.Remove(t.Context(), api.Ask{Node: "w"})
		wantCode(t, err, coded.ExitRefused, coded.CodeNeeded)
	}, "a", "b", "w")
}

// A join request does not cancel a removal, and a removed node cannot rejoin by itself.
func TestJoinAndLeaving(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		m, _ := srv.state().Member("w")
		m.Leaving = true
		cmd := raftfsm.Command{Kind: raftfsm.CmdMember, Member: &m}
		srv.mu.Lock()
		for id := range srv.reports { // nothing is decided meanwhile
			srv.silent[id] = true
		}
		srv.mu.Unlock()
		time.Sleep(2 * time.Second)
		srv.commit(t, cmd)
		self := m
		self.Leaving, self.Zone = false, "z2"
		if r := c.Join(t.Context(), api.JoinRequest{Member: self, Cluster: "c1", Was: true}); !r.OK {
			t.Fatalf("%+v", r)
		}
		if m, ok := srv.state().Member("w"); !ok || !m.Leaving || m.Zone != "z2" {
			t.Errorf("%+v", m)
		}
		if r := c.Join(t.Context(), api.JoinRequest{Member: raftfsm.Member{ID: "x", Name: "x"}, Cluster: "c1", Was: true}); !r.Refused || r.Code != coded.CodeRemoved {
			t.Errorf("%+v", r)
		}
	}, "a", "b", "w")
}

func TestOutcomeOfAnOldRequest(t *testing.T) {
	s := raftfsm.State{Events: []raftfsm.Event{{Index: 5, Kind: raftfsm.CmdSettle}, {Index: 9, Kind: raftfsm.CmdRequest, Text: "switchover asked for to b"}}}
	if o := Outcome(&s, 3, "b", ""); !o.Done || o.OK || o.Exit != coded.ExitTimeout {
		t.Errorf("forgotten: %+v", o)
	}
	if o := Outcome(&s, 12, "b", "x"); o.Done || o.Doing == "x" {
		t.Errorf("not known yet: %+v", o)
	}
	if o := Outcome(&s, 9, "b", "x"); o.Done || o.Doing != "x" {
		t.Errorf("under way: %+v", o)
	}
	s.Members = []raftfsm.Member{{ID: "b", Name: "b"}, {ID: "c", Name: "c"}}
	s.History = []raftfsm.EpochRecord{{Epoch: 2, Primary: "c"}}
	s.Events = append(s.Events, raftfsm.Event{Index: 10, Kind: raftfsm.CmdPromote, Epoch: 2}, raftfsm.Event{Index: 11, Kind: raftfsm.CmdSettle, Epoch: 2})
	if o := Outcome(&s, 9, "b", ""); !o.Done || o.OK || o.Code != coded.CodeOtherPrimary || !strings.Contains(o.Text, "the request was for b") {
		t.Errorf("another one: %+v", o)
	}
}

// docs/reference/configuration.md lists the actual defaults.
func TestDefaultsAreDocumented(t *testing.T) {
	text, err := os.ReadFile("../../docs/reference/configuration.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range Settings(raftfsm.DefaultPolicy()) {
		if row := fmt.Sprintf("\n| `%s` | `%s` |", s.Name, s.Default); !strings.Contains(string(text), row) {
			t.Errorf("docs/reference/configuration.md has no row %q", row)
		}
	}
}
