package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ha/agent/node/nodetest"
	"ha/internal/polltest"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	ownUUID   = nodetest.OwnUUID
	otherUUID = nodetest.OtherUUID
)

// testClock is the bubble's clock, and can jump as a suspended machine's does.
type testClock struct {
	began time.Time
	jump  atomic.Int64
}

func (c *testClock) Boottime() time.Duration {
	return time.Hour + time.Since(c.began) + time.Duration(c.jump.Load())
}

// coordinator is a fake that receives the node's reports.
type coordinator struct {
	mu      sync.Mutex
	grant   raftfsm.Grant
	err     error
	delay   time.Duration
	hook    func(raftfsm.Report)
	reports []raftfsm.Report
	times   []time.Time
}

func (c *coordinator) send(ctx context.Context, r raftfsm.Report) (raftfsm.Grant, error) {
	c.mu.Lock()
	c.reports = append(c.reports, r)
	c.times = append(c.times, time.Now())
	grant, err, delay, hook := c.grant, c.err, c.delay, c.hook
	c.mu.Unlock()
	if hook != nil {
		hook(r)
	}
	if delay > 0 && !wait.Sleep(ctx, delay) {
		return raftfsm.Grant{}, ctx.Err()
	}
	return grant, err
}

func (c *coordinator) set(change func(*coordinator)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(c)
}

// all returns the reports so far and when they were sent.
func (c *coordinator) all() ([]raftfsm.Report, []time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.reports), slices.Clone(c.times)
}

func (c *coordinator) last() raftfsm.Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.reports) == 0 {
		return raftfsm.Report{}
	}
	return c.reports[len(c.reports)-1]
}

// bench is one node on a fake mysqld in a bubble.
type bench struct {
	t     *testing.T
	n     *Node
	md    *nodetest.Server
	co    *coordinator
	clock *testClock
	cfg   Config
	stop  func()
	hooks []string
	mu    sync.Mutex
}

// inBubble runs f on a node whose Run has not begun.
func inBubble(t *testing.T, f func(b *bench)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &bench{t: t, md: nodetest.New(t), co: &coordinator{}, clock: &testClock{began: time.Now()}}
		dir := t.TempDir()
		b.md.Dir = filepath.Join(dir, "mysql")
		if err := os.Mkdir(b.md.Dir, 0o750); err != nil {
			t.Fatal(err)
		}
		b.cfg = Config{ID: "n1", Version: "test", DataDir: dir, RuntimeDir: dir, Mysqld: nodetest.Parts(b.md), MysqlDir: b.md.Dir,
			Cluster: func() string { return "c1" }, FillReport: func(r *raftfsm.Report) { r.LastIndex = 7 }, Send: b.co.send, Clock: b.clock,
			Opened: func(uint64, time.Duration) { b.note("open") }, Closed: b.noteClosed,
			Log: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))}
		f(b)
		b.end()
	})
}

func (b *bench) note(s string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.hooks) == 0 || b.hooks[len(b.hooks)-1] != s {
		b.hooks = append(b.hooks, s)
	}
}

// noteClosed records calls of Closed, except the one that every node makes at startup.
func (b *bench) noteClosed(bool) {
	if b.hooked() != "" {
		b.note("closed")
	}
}

func (b *bench) hooked() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Join(b.hooks, " ")
}

// begin makes the node and runs it.
func (b *bench) begin() {
	b.t.Helper()
	n, err := New(b.cfg)
	if err != nil {
		b.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(b.t.Context())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	b.n = n
	b.stop = func() {
		cancel()
		if err := <-done; err != nil {
			b.t.Errorf("Run: %v", err)
		}
		if err := n.Close(); err != nil {
			b.t.Errorf("Close: %v", err)
		}
	}
	synctest.Wait()
}

func (b *bench) end() {
	if b.stop != nil {
		b.stop()
		b.stop = nil
	}
}

// up begins on a running mysqld.
func (b *bench) up() {
	b.t.Helper()
	b.md.Set(func(f *nodetest.State) { f.Run() })
	b.begin()
}

// order executes an order with a generous deadline.
func (b *bench) order(o raftfsm.Order) raftfsm.Answer {
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	o.To = "n1"
	return b.n.Execute(ctx, o)
}

// mustOrder executes an order that must succeed.
func (b *bench) mustOrder(o raftfsm.Order) raftfsm.Answer {
	b.t.Helper()
	a := b.order(o)
	if !a.OK {
		b.t.Fatalf("%s: %s %s", o.Op, a.Code, a.Err)
	}
	return a
}

const testLease = 5 * time.Second

// lead makes the node primary of an epoch.
func (b *bench) lead(epoch uint64) {
	b.t.Helper()
	b.co.set(func(c *coordinator) { c.grant = raftfsm.Grant{Epoch: epoch, Primary: "n1", Lease: testLease} })
	b.mustOrder(raftfsm.Order{Token: tok(epoch, 10*epoch, 1), Op: raftfsm.OpPromote, K: 1})
}

// within waits until ok holds and returns how long that took. It calls ok only when all other goroutines are blocked.
func (b *bench) within(d time.Duration, what string, ok func() bool) time.Duration {
	b.t.Helper()
	return polltest.Succeeds(b.t, d, what, polltest.Described(func() (bool, string) { synctest.Wait(); return ok(), b.md.Effects() }))
}

// timeOf waits for the next effect of this name and returns exactly how long it took to happen.
func (b *bench) timeOf(d time.Duration, effect string) time.Duration {
	b.t.Helper()
	began, at := time.Now(), make(chan time.Time, 1)
	b.md.Set(func(f *nodetest.State) {
		f.After[effect] = func(f *nodetest.State) { delete(f.After, effect); at <- time.Now() }
	})
	b.within(d, effect, func() bool { return len(at) > 0 })
	return (<-at).Sub(began)
}

func (b *bench) open() bool { return b.md.Writable() }

var errTest = errors.New("made by the test")

func tok(epoch, index, step uint64) raftfsm.Token {
	return raftfsm.Token{Epoch: epoch, Index: index, Step: step}
}
