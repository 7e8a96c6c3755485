package raftnode

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/polltest"
)

func TestFormingAGroup(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		a := g.start("a")
		if a.HasState() || a.LastContact() >= 0 {
			t.Errorf("new node: state %v, last contact %v", a.HasState(), a.LastContact())
		}
		time.Sleep(5 * time.Second)
		if id, _ := a.Leader(); a.IsLeader() || id != "" {
			t.Error("leads without a group")
		}
		if err := a.Bootstrap(); err != nil {
			t.Fatal(err)
		}
		took := polltest.Eventually(t, 5*time.Second, "the founder leads", a.IsLeader)
		t.Logf("the founder leads after %v", took)
		if !<-a.Leadership() {
			t.Error("the leadership is not reported")
		}
		if !a.HasState() || a.LastContact() != 0 || a.Term() == 0 {
			t.Errorf("founder: state %v, last contact %v, term %d", a.HasState(), a.LastContact(), a.Term())
		}
		if err := a.Bootstrap(); err == nil {
			t.Error("founded twice")
		}
		g.apply("a", "1")

		b, ctx := g.start("b"), ctxFor(t, 5*time.Second)
		if err := a.AddNonvoter(ctx, "b", "host-b"); err != nil {
			t.Fatal(err)
		}
		g.agree("1")
		if s := b.Servers(); !slices.Equal(s, []Server{{"a", "host-a", true}, {"b", "host-b", false}}) {
			t.Errorf("members %v", s)
		}
		if err := a.Promote(ctx, "b", "host-b"); err != nil {
			t.Fatal(err)
		}
		if s := a.Servers(); !s[1].Voter {
			t.Errorf("members %v", s)
		}
		if id, addr := b.Leader(); id != "a" || addr != "host-a" {
			t.Errorf("leader of b: %s at %s", id, addr)
		}
		if err := a.AddNonvoter(ctx, "c", "host-b"); err == nil || errors.Is(err, ErrNotLeader) {
			t.Errorf("an address twice: %v", err)
		}
		if err := errors.Join(a.Demote(ctx, "b"), a.Remove(ctx, "b")); err != nil {
			t.Error(err)
		}
		if s := a.Servers(); len(s) != 1 {
			t.Errorf("members %v", s)
		}
	})
}

func TestApply(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		ctx := ctxFor(t, time.Second)
		i1, resp, err := g.nodes["a"].Apply(ctx, []byte("x"))
		if err != nil || resp != 1 {
			t.Errorf("%v, %v", resp, err)
		}
		i2, resp, err := g.nodes["a"].Apply(ctx, []byte("y"))
		if err != nil || resp != 2 || i2 <= i1 {
			t.Errorf("%v, %v, index %d after %d", resp, err, i2, i1)
		}
		g.agree("x", "y")
		a, b := g.nodes["a"], g.nodes["b"]
		if a.raft.CommitIndex() < i2 || a.AppliedIndex() < i2 || b.LastIndex() < i2 {
			t.Errorf("committed %d, applied %d, b has %d, want %d", a.raft.CommitIndex(), a.AppliedIndex(), b.LastIndex(), i2)
		}
		for what, err := range map[string]error{
			"Apply":        func() error { _, _, err := b.Apply(ctx, []byte("z")); return err }(),
			"Barrier":      b.Barrier(ctx),
			"VerifyLeader": b.VerifyLeader(ctx),
			"Add":          b.AddNonvoter(ctx, "d", "host-d"),
			"Transfer":     b.TransferLeadership(ctx, "c", "host-c"),
		} {
			if !errors.Is(err, ErrNotLeader) {
				t.Errorf("%s on a follower: %v", what, err)
			}
		}
		if err := errors.Join(a.Barrier(ctx), a.VerifyLeader(ctx)); err != nil {
			t.Error(err)
		}
	})
}

func TestIsolatedLeader(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		g.apply("a", "1")
		a := g.nodes["a"]
		g.net.isolate("host-a")
		// The outcome is unknown: the other nodes may have received the entry.
		_, _, err := a.Apply(ctxFor(t, 50*time.Millisecond), []byte("short"))
		if !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("deadline: %v", err)
		}
		_, _, err = a.Apply(ctxFor(t, 5*time.Second), []byte("long"))
		if !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("leadership lost: %v", err)
		}
		if err := a.VerifyLeader(ctxFor(t, time.Second)); !errors.Is(err, ErrNotLeader) {
			t.Errorf("VerifyLeader: %v", err)
		}
		polltest.Eventually(t, 5*time.Second, "another leads", func() bool { return g.nodes["b"].IsLeader() || g.nodes["c"].IsLeader() })
		leader := "b"
		if g.nodes["c"].IsLeader() {
			leader = "c"
		}
		g.apply(leader, "2")
		g.net.isolate()
		g.agree("1", "2")
		if !strings.Contains(g.log.take(), "failed to contact quorum") {
			t.Error("nothing was logged")
		}
	})
}

func TestLeaderGone(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		var sum, most time.Duration
		const rounds = 10
		for i := range rounds {
			old := g.leader(5 * time.Second)
			g.apply(old, fmt.Sprint(i))
			g.crash(old)
			start := time.Now()
			g.leader(5 * time.Second)
			took := time.Since(start)
			sum, most = sum+took, max(most, took)
			g.start(old)
		}
		// A follower notices within three heartbeat timeouts. A split vote adds an election, which must stay rare.
		if usual := 3 * g.nodes["a"].cfg.Timing.Heartbeat; sum/rounds > usual {
			t.Errorf("a new leader after %v on average, and %v at most; want %v on average", sum/rounds, most, usual)
		}
	})
}

func TestTransferLeadership(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		a, b, ctx := g.nodes["a"], g.nodes["b"], ctxFor(t, 5*time.Second)
		polltest.Eventually(t, time.Second, "b knows the group", func() bool { return b.LastIndex() == a.LastIndex() })
		start := time.Now()
		if err := a.TransferLeadership(ctx, "b", "host-b"); err != nil {
			t.Fatal(err)
		}
		polltest.Eventually(t, time.Second, "b leads", b.IsLeader)
		t.Logf("b leads after %v", time.Since(start))
		if err := b.TransferLeadership(ctx, "unknown", "host-x"); err == nil || errors.Is(err, ErrNotLeader) {
			t.Errorf("to an unknown node: %v", err)
		}
		if !b.IsLeader() {
			t.Error("b stepped down for an unknown node")
		}
		// An unread change is replaced by the latest.
		synctest.Wait() // Raft notifies a from its own goroutine
		if <-a.Leadership() {
			t.Error("a still hears that it leads")
		}
	})
}

// Raft blocks on unread notifications, so the node drains them even if Leadership is never read.
func TestUnreadLeadershipDoesNotBlock(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		for i := range 60 {
			from := g.leader(5 * time.Second)
			to := string("abc"[i%3])
			if from != to {
				if err := g.nodes[from].TransferLeadership(ctxFor(t, 5*time.Second), to, "host-"+to); err != nil {
					t.Fatalf("%d: %v", i, err)
				}
			}
		}
		leader := g.leader(5 * time.Second)
		time.Sleep(time.Second)
		for id, n := range g.nodes {
			if got := <-n.Leadership(); got != (id == leader) {
				t.Errorf("%s last saw %v, leader is %s", id, got, leader)
			}
			select {
			case <-n.Leadership():
				t.Errorf("%s saw more", id)
			default:
			}
		}
		g.stop(leader)
	})
}

func TestShutdownReportsLostLeadership(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a")
		a := g.nodes["a"]
		<-a.Leadership()
		g.stop("a")
		if <-a.Leadership() {
			t.Error("leads after Shutdown")
		}
		if _, _, err := a.Apply(ctxFor(t, time.Second), nil); !errors.Is(err, ErrOutcomeUnknown) {
			t.Errorf("Apply: %v", err)
		}
	})
}

// Futures still queued at shutdown complete too; otherwise the bubble would not end.
func TestShutdownCompletesFutures(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a")
		a := g.nodes["a"]
		<-a.Leadership()
		var wg sync.WaitGroup
		for range 300 {
			wg.Go(func() { _ = a.VerifyLeader(t.Context()) })
			wg.Go(func() { _, _, _ = a.Apply(t.Context(), []byte("x")) })
		}
		g.stop("a")
		wg.Wait()
	})
}

// A voter that returns after a long absence counts at once. Raft alone would not send it an
// entry for up to 10 s.
func TestReturningVoterCountsAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		g.stop("b")
		time.Sleep(time.Minute)
		if err := g.nodes["a"].TransferLeadership(ctxFor(t, time.Second), "b", "host-b"); err == nil {
			t.Error("leadership handed to a node that is down")
		}
		g.start("b")
		g.stop("c")
		start := time.Now()
		g.apply("a", "1")
		if took := time.Since(start); took > 500*time.Millisecond {
			t.Errorf("committed after %v", took)
		}
		// Retries to a permanently lost peer eventually stop.
		ctx := ctxFor(t, 5*time.Second)
		if err := g.nodes["a"].Remove(ctx, "c"); err != nil {
			t.Error(err)
		}
		if err := g.nodes["a"].TransferLeadership(ctx, "b", "host-b"); err != nil {
			t.Error(err)
		}
	})
}

// When a host changes its address, Resolve has the new one before the Raft configuration does.
func TestResolve(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.tune = func(c *Config) {
			c.Resolve = func(id string) (string, bool) { return "host-" + id, id != "a" }
		}
		a := g.start("a")
		if err := a.Bootstrap(); err != nil {
			t.Fatal(err)
		}
		g.leader(5 * time.Second)
		g.start("b")
		if err := a.AddNonvoter(ctxFor(t, time.Second), "b", "where-it-was"); err != nil {
			t.Fatal(err)
		}
		g.apply("a", "1")
		g.agree("1")
	})
}

func TestIdleGroupIsQuiet(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		g.agree()
		time.Sleep(2 * time.Second)
		g.log.take()
		before := g.nodes["a"].LastIndex()
		time.Sleep(20 * time.Second)
		if text := g.log.take(); text != "" {
			t.Errorf("an idle group logs:\n%s", text)
		}
		if after := g.nodes["a"].LastIndex(); after != before {
			t.Errorf("an idle group wrote %d entries", after-before)
		}
		g.stop("c")
		time.Sleep(20 * time.Second)
		if text := g.log.take(); text == "" || strings.Count(text, "\n") > 8 {
			t.Errorf("about a dead peer:\n%s", text)
		}
	})
}
