package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/internal/statefile"
)

// fatals collects the nodes' fatal errors.
type fatals struct {
	mu  sync.Mutex
	why map[string]error
}

func (f *fatals) of(id string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.why[id]
}

// recordFatals makes the nodes record their fatal errors.
func (g *group) recordFatals() *fatals {
	f := &fatals{why: map[string]error{}}
	tune := g.tune
	g.tune = func(c *Config) {
		if tune != nil {
			tune(c)
		}
		id := c.ID
		c.Fatal = func(why error) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.why[id] = why
		}
	}
	return f
}

// recover recovers the group on one node, excluding the lost nodes.
func (g *group) recover(on string, lost ...string) Generation {
	g.t.Helper()
	var given []GivenUp
	for _, id := range lost {
		given = append(given, GivenUp{ID: id, Name: "host-" + id})
	}
	if busy := g.nodes[on].Promise(on); busy != "" {
		g.t.Fatalf("%s recovers the group", busy)
	}
	l, err := g.nodes[on].GiveUp(given, 0, nil)
	if err != nil {
		g.t.Fatalf("give up %v on %s: %v", lost, on, err)
	}
	g.stop(on)
	g.start(on)
	return l
}

// b, c and d are lost; a and e survive. a's log wins, e's conflicting entries are discarded, and e
// becomes a voter again when it joins a's group.
func TestRecovery(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.marked()
		ended := g.recordFatals()
		g.bootstrap("a", "b", "c", "d", "e")
		g.apply("a", "1")
		g.agree("1")
		g.net.isolate("host-e")
		g.apply("a", "2")
		for _, id := range []string{"b", "c", "d"} {
			g.stop(id)
		}
		polltest.Eventually(t, 5*time.Second, "a leads no longer", func() bool { return !g.nodes["a"].IsLeader() })
		time.Sleep(time.Second) // it may send once more
		g.net.isolate()
		time.Sleep(5 * time.Second)
		if g.nodes["a"].IsLeader() || g.nodes["e"].IsLeader() {
			t.Fatal("two of five lead")
		}
		old := g.nodes["a"].LastIndex()
		a, errA := g.nodes["a"].Stored()
		e, errE := g.nodes["e"].Stored()
		if errA != nil || errE != nil || !a.AheadOf(e) || e.AheadOf(a) || a.AheadOf(a) {
			t.Fatalf("a has %+v, e %+v: %v %v", a, e, errA, errE)
		}
		if seen := g.nodes["e"].LastSeen(); seen.IsZero() || time.Since(seen) < 4*time.Second {
			t.Errorf("e last saw the group %v ago", time.Since(seen))
		}
		if seen := g.nodes["a"].LastSeen(); seen.IsZero() || time.Since(seen) < 4*time.Second || time.Since(seen) > 7*time.Second {
			t.Errorf("a led until %v ago", time.Since(seen))
		}

		g.nodes["e"].mismatches.joining.Store(false) // like the bootstrapping node, which never asked to join
		l := g.recover("a", "b", "c", "d")
		if id := g.leader(5 * time.Second); id != "a" {
			t.Fatalf("%s leads", id)
		}
		if now := g.nodes["a"].Generation(); now.After(l) || l.After(now) || !now.Excludes("b") || now.Excludes("e") {
			t.Errorf("recovery generation %v, want %v", now, l)
		}
		g.apply("a", "3")
		if last := g.nodes["a"].LastIndex(); last < old+recoveryGap {
			t.Errorf("entry %d after %d", last, old)
		}
		if s := g.nodes["a"].Servers(); len(s) != 1 {
			t.Errorf("servers %v", s)
		}
		if err := g.nodes["e"].Learn(g.nodes["a"].Generation()); err != nil {
			t.Fatal(err)
		}
		ctx := ctxFor(t, 10*time.Second)
		if err := g.nodes["a"].AddNonvoter(ctx, "e", "host-e"); err != nil {
			t.Fatal(err)
		}
		polltest.Eventually(t, 10*time.Second, "e has a vote", func() bool { return g.nodes["a"].Promote(ctxFor(t, 2*time.Second), "e", "host-e") == nil })
		g.agree("1", "2", "3")
		if first, err := g.nodes["e"].store.disk.FirstIndex(); err != nil || first < old+recoveryGap {
			t.Errorf("e keeps entry %d of its old log: %v", first, err)
		}

		// After a restart both elect normally, and the recovery is not repeated.
		for _, id := range []string{"a", "e"} {
			g.stop(id)
		}
		g.start("e")
		g.start("a")
		leader := g.leader(10 * time.Second)
		g.apply(leader, "4")
		g.agree("1", "2", "3", "4")

		// The lost nodes, three of five, return with their old directories.
		for _, id := range []string{"b", "c", "d"} {
			g.start(id)
		}
		polltest.Eventually(t, 10*time.Second, "all of them have ended", func() bool {
			return errors.Is(ended.of("b"), ErrGivenUp) && errors.Is(ended.of("c"), ErrGivenUp) && errors.Is(ended.of("d"), ErrGivenUp)
		})
		time.Sleep(10 * time.Second)
		for _, id := range []string{"b", "c", "d"} {
			if g.nodes[id].IsLeader() {
				t.Errorf("%s leads", id)
			}
			g.stop(id)
			if err := g.tryOpen(id); !errors.Is(err, ErrGivenUp) {
				t.Errorf("%s started once more: %v", id, err)
			}
		}
		g.apply(g.leader(5*time.Second), "5")
		g.agree("1", "2", "3", "4", "5")
		if ended.of("a") != nil || ended.of("e") != nil {
			t.Errorf("a survivor ended: %v, %v", ended.of("a"), ended.of("e"))
		}
	})
}

// After a crash at any point of a recovery, the next start completes it.
func TestRecoveryInterrupted(t *testing.T) {
	for _, at := range []string{"written down", "snapshot", "log removed"} {
		t.Run(at, func(t *testing.T) {
			inBubble(t, func(t *testing.T, g *group) {
				g.marked()
				g.bootstrap("a", "b", "c")
				g.apply("a", "1")
				g.apply("a", "2")
				g.agree("1", "2")
				g.stop("b")
				g.stop("c")
				g.nodes["a"].Promise("a")
				if _, err := g.nodes["a"].GiveUp([]GivenUp{{ID: "b"}, {ID: "c"}}, 1<<30, nil); err != nil {
					t.Fatal(err)
				}
				if _, err := g.nodes["a"].GiveUp([]GivenUp{{ID: "b"}}, 0, nil); err == nil {
					t.Error("given up twice at once")
				}
				g.crash("a")
				journal := filepath.Join(g.dir, "a", statefile.Lineage.Name)
				before := must(os.ReadFile(journal))
				if at != "written down" {
					g.partialRecovery("a", at == "log removed")
					if now := must(os.ReadFile(journal)); string(now) != string(before) {
						t.Fatalf("the file was changed too early: %s", now)
					}
				}
				g.start("a")
				g.leader(5 * time.Second)
				g.apply("a", "3")
				g.agree("1", "2", "3")
				if last := g.nodes["a"].LastIndex(); last < 1<<30 || last > 1<<30+recoveryGap+10 {
					t.Errorf("its last entry is %d", last)
				}
				if text := string(must(os.ReadFile(journal))); strings.Contains(text, "form") {
					t.Errorf("it would be formed again: %s", text)
				}
			})
		})
	}
}

// partialRecovery performs the first steps of a recovery, leaving the generation file unchanged.
func (g *group) partialRecovery(id string, cut bool) {
	g.t.Helper()
	cfg := Config{Dir: filepath.Join(g.dir, id), ID: id, Addr: "host-" + id, FSM: &journal{}}.withDefaults()
	st, err := openStore(cfg)
	if err != nil {
		g.t.Fatal(err)
	}
	defer func() { _ = st.close() }()
	line, err := openGenerationStore(cfg.Dir, id)
	if err != nil {
		g.t.Fatal(err)
	}
	end, err := st.mark(id)
	if err == nil {
		err = st.recoverySnapshot(cfg, line.pending, end)
	}
	if cut && err == nil {
		var last uint64
		last, err = st.disk.LastIndex()
		err = errors.Join(err, st.disk.DeleteRange(1, last))
	}
	if err != nil {
		g.t.Fatal(err)
	}
}

// GiveUp fails on an excluded node, which would stop the surviving group, and after the promise has
// expired, when another node may be recovering the group.
func TestGiveUpRefused(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		ended := g.recordFatals()
		g.bootstrap("a", "b", "c")
		lost := []GivenUp{{ID: "b"}, {ID: "c"}}
		a := g.nodes["a"]
		if busy := a.Promise("a"); busy != "" {
			t.Fatal(busy)
		}
		time.Sleep(PromiseDuration + time.Second)
		if l, err := a.GiveUp(lost, 0, nil); !errors.Is(err, errPromiseExpired) {
			t.Errorf("after its promise: %v, %v", l, err)
		}
		if err := a.Learn(Generation{Number: 1, ID: "X", GivenUp: []GivenUp{{ID: "a"}}}); err != nil {
			t.Fatal(err)
		}
		a.Promise("a")
		if l, err := a.GiveUp(lost, 0, nil); !errors.Is(err, ErrGivenUp) || a.Generation().Number != 1 {
			t.Errorf("given up itself: %v, %v", l, err)
		}
		polltest.Eventually(t, time.Second, "it has ended", func() bool { return errors.Is(ended.of("a"), ErrGivenUp) })
	})
}

// If two parts of a group are recovered independently, exactly one of them stops.
func TestTwoRecoveries(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		ended := g.recordFatals()
		g.bootstrap("a", "b", "c", "d", "e")
		g.apply("a", "1")
		g.agree("1")
		for _, id := range []string{"c", "d", "e"} {
			g.stop(id)
		}
		g.net.isolate("host-b")
		a := g.recover("a", "b", "c", "d", "e")
		b := g.recover("b", "a", "c", "d", "e")
		newer, older := "a", "b"
		if b.After(a) {
			newer, older = "b", "a"
		}
		g.net.isolate()
		if err := g.nodes[newer].Learn(g.nodes[older].Generation()); err != nil {
			t.Fatal(err)
		}
		if err := g.nodes[older].Learn(g.nodes[newer].Generation()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		if !errors.Is(ended.of(older), ErrGivenUp) || ended.of(newer) != nil || g.nodes[older].IsLeader() && g.nodes[older].VerifyLeader(ctxFor(t, time.Second)) == nil && ended.of(older) == nil {
			t.Errorf("%s (%v): %v; %s (%v): %v", newer, g.nodes[newer].Generation(), ended.of(newer), older, g.nodes[older].Generation(), ended.of(older))
		}
		g.apply(newer, "2")
	})
}

func TestGeneration(t *testing.T) {
	one, two := Generation{Number: 1, ID: "B"}, Generation{Number: 2, ID: "A"}
	other := Generation{Number: 1, ID: "C"}
	for _, c := range []struct {
		a, b  Generation
		after bool
	}{{one, Generation{}, true}, {Generation{}, one, false}, {two, one, true}, {one, two, false}, {other, one, true}, {one, other, false}, {one, one, false}} {
		if c.a.After(c.b) != c.after {
			t.Errorf("%v after %v: %v", c.a, c.b, !c.after)
		}
	}
	for _, s := range []string{"", "x", "1", "-1-a", "1-"} {
		if l := ParseGeneration(s); l.Number != 0 {
			t.Errorf("%q is %v", s, l)
		}
	}
	if l := ParseGeneration(two.String()); l.After(two) || two.After(l) {
		t.Errorf("%v became %v", two, l)
	}
	if l, ok := refusedBy(errors.New(refusal{two}.Error())); !ok || l.String() != two.String() {
		t.Errorf("learned of %v, %v", l, ok)
	}
	if _, ok := refusedBy(fmt.Errorf("dial: %w", errNotMember)); ok {
		t.Error("another error is taken for a refusal")
	}
}

// An unreadable generation file is an error, not an empty generation.
func TestGenerationFileCorrupt(t *testing.T) {
	inBubble(t, func(t *testing.T, g *group) {
		g.bootstrap("a")
		g.stop("a")
		if err := os.WriteFile(filepath.Join(g.dir, "a", statefile.Lineage.Name), []byte(`{"number":1,`), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := g.tryOpen("a"); !errors.Is(err, ErrIncomplete) {
			t.Errorf("opened: %v", err)
		}
	})
}
