package raftnode

import (
	"testing"
	"time"

	"ha/internal/polltest"
)

// reinstall starts a node with a new id and an empty directory at another node's address.
func (g *group) reinstall(old, id string) *Node {
	g.t.Helper()
	g.stop(old)
	tune := g.tune
	defer func() { g.tune = tune }()
	g.tune = func(c *Config) {
		if tune != nil {
			tune(c)
		}
		c.Addr, c.Listener = "host-"+old, g.net.listen("host-"+old)
	}
	return g.start(id)
}

// Voter c was down while "2" was committed. Then b is wiped and a dies. With a vote from b's
// address, c would lead a group that has lost "2". The dialers here do not verify ids, like
// those of older releases.
func TestWipedNodeDoesNotVote(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		g.apply("a", "1")
		g.agree("1")
		g.stop("c")
		g.apply("a", "2")
		g.stop("a")
		b := g.reinstall("b", "b2")
		g.start("c")
		for range 100 {
			time.Sleep(200 * time.Millisecond)
			for id, n := range g.nodes {
				if n.IsLeader() {
					t.Fatalf("%s leads with %v: an entry that was committed is gone", id, g.fsms[id].all())
				}
			}
		}
		if b.HasState() {
			t.Error("an unknown node's term is in an empty store")
		}
		// The node with the full log returns, and the wiped host joins under its new id.
		g.start("a")
		if id := g.leader(10 * time.Second); id != "a" {
			t.Fatalf("%s leads", id)
		}
		ctx := ctxFor(t, 10*time.Second)
		if err := g.nodes["a"].Remove(ctx, "b"); err != nil {
			t.Fatal(err)
		}
		if err := g.nodes["a"].AddNonvoter(ctx, "b2", "host-b"); err != nil {
			t.Fatal(err)
		}
		if err := g.nodes["a"].Promote(ctx, "b2", "host-b"); err != nil {
			t.Fatal(err)
		}
		g.agree("1", "2")
		g.stop("a") // and from then on its vote counts
		g.leader(10 * time.Second)
		g.agree("1", "2")
	})
}

// A leader that mistakes a wiped host for the old voter can replicate to it, but cannot
// transfer leadership to it or get its vote.
func TestWipedNodeDoesNotLead(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		g.apply("a", "1")
		b := g.reinstall("b", "b2")
		g.apply("a", "2")
		polltest.Eventually(t, 10*time.Second, "b2 has what a sends to b", func() bool { return b.LastIndex() == g.nodes["a"].LastIndex() })
		if err := g.nodes["a"].TransferLeadership(ctxFor(t, 5*time.Second), "b", "host-b"); err == nil {
			t.Error("leadership handed over")
		}
		time.Sleep(5 * time.Second)
		if b.IsLeader() || b.isMember(t) {
			t.Error("it thinks that it is a member")
		}
		g.leader(10 * time.Second)
		g.stop("c")
		g.stop("a")
		g.start("c")
		time.Sleep(20 * time.Second)
		if g.nodes["c"].IsLeader() || b.IsLeader() {
			t.Error("elected by a voter without its memory")
		}
	})
}

func (n *Node) isMember(t *testing.T) bool { return n.peers.isMember(t.Context()) }

// A member is not promoted before it knows of its membership. It would not vote, and a
// group of two could never elect a leader again.
func TestPromoteWaitsForMembership(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a")
		ctx := ctxFor(t, time.Minute)
		if err := g.nodes["a"].AddNonvoter(ctx, "b", "host-b"); err != nil {
			t.Fatal(err)
		}
		if err := g.nodes["a"].Promote(ctx, "b", "host-b"); err == nil {
			t.Error("a vote for a member that is not there")
		}
		g.start("b")
		time.Sleep(time.Second)
		if err := g.nodes["a"].Promote(ctx, "b", "host-b"); err != nil {
			t.Fatal(err)
		}
		g.stop("b")
		g.stop("a")
		g.start("a")
		g.start("b")
		g.leader(10 * time.Second)
	})
}

// A heartbeat carries no log position, so its answer must not make a member look as if it were behind.
func TestHeartbeatsDoNotDelayPromotion(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b")
		g.apply("a", "1")
		g.agree("1")
		a := g.nodes["a"]
		for range 100 {
			time.Sleep(50 * time.Millisecond)
			if err := a.peers.awaitEntry(ctxFor(t, time.Millisecond), "b", a.LastIndex()); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Until it asks to join, a wiped node rejects RPCs for its old id and reports their senders.
func TestCallers(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a", "b", "c")
		g.apply("a", "1")
		g.strict = true
		b := g.reinstall("b", "b2")
		polltest.Eventually(t, time.Second, "a peer calls", func() bool { return len(b.Callers()) > 0 })
		if addr := <-b.Callers(); addr != "host-a" {
			t.Errorf("called by %s", addr)
		}
		time.Sleep(5 * time.Second)
		if b.HasState() || len(g.fsms["b2"].all()) > 0 {
			t.Error("it took what was meant for its former self")
		}
		if err := b.Bootstrap(); err != nil {
			t.Errorf("a founder cannot found: %v", err)
		}
	})
}
