package node

import (
	"context"
	"errors"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Neither an order nor a later agent starts a mysqld that an operator has stopped.
func TestStoppedMysqldIsKeptDown(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.Mysqld = nodetest.Parts(slowShutdown{Server: b.md, by: make(chan string)})
		b.up()
		ctx := b.t.Context()
		b.md.Set(func(f *nodetest.State) { f.Fail["Stop"] = errTest })
		if err := b.n.StopMysqld(ctx, "ops"); !errors.Is(err, supervisor.ErrStillRunning) || !b.n.sup.IsUp() {
			t.Errorf("%v, up %v", err, b.n.sup.IsUp())
		}
		b.md.Set(func(f *nodetest.State) { delete(f.Fail, "Stop"); f.Log = nil })
		if err := b.n.StopMysqld(ctx, "ops"); err != nil || b.md.Alive() {
			t.Fatalf("%v, alive %v", err, b.md.Alive())
		}
		for range 2 {
			time.Sleep(time.Minute)
			if a := b.order(raftfsm.Order{Token: tok(1, 1, uint64(time.Now().Unix())), Op: raftfsm.OpStart}); a.OK || b.md.Did("Start") {
				t.Errorf("%+v, %s", a, b.md.Effects())
			}
			if r := b.co.last(); r.Mysqld != raftfsm.MysqldDown || !problem(r, coded.CodeKeptDown) {
				t.Errorf("reported %s %+v", r.Mysqld, r.Problems)
			}
			b.end()
			b.begin()
		}
		if err := b.n.StartMysqld(ctx); err != nil || !b.n.sup.IsUp() {
			t.Errorf("%v, up %v", err, b.n.sup.IsUp())
		}
		// mysqld is started manually.
		if err := b.n.StopMysqld(ctx, "ops"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		b.md.Set(func(f *nodetest.State) { f.Run() })
		b.within(10*time.Second, "found", b.n.sup.IsUp)
		time.Sleep(2 * supervisor.ManualStartEvery)
		if problem(b.co.last(), coded.CodeKeptDown) {
			t.Error("mysqld runs, but is reported as kept down")
		}
	})
}

// A manual start is noticed even if mysqld was already down when stopped. Earlier failed starts do not count.
func TestStoppedWhileItIsDown(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.cfg.Mysqld = nodetest.Parts(slowShutdown{Server: b.md, by: make(chan string)})
		b.up()
		ctx := b.t.Context()
		b.md.Set(func(f *nodetest.State) { f.Fail["Start"] = errTest; f.Die() })
		time.Sleep(time.Minute)
		if err := b.n.StopMysqld(ctx, "ops"); err != nil {
			t.Fatal(err)
		}
		b.md.Set(func(f *nodetest.State) { f.Run() })
		b.within(10*time.Second, "found", b.n.sup.IsUp)

		b.md.Set(func(f *nodetest.State) { f.Die() })
		time.Sleep(time.Minute)
		if err := b.n.StopMysqld(ctx, "ops"); err != nil {
			t.Fatal(err)
		}
		b.md.Set(func(f *nodetest.State) { delete(f.Fail, "Start") })
		if err := b.n.StartMysqld(ctx); err != nil || !b.n.sup.IsUp() {
			t.Errorf("%v, up %v", err, b.n.sup.IsUp())
		}
	})
}

// An exit is handled even if it comes before the supervisor begins to wait for it.
func TestExitRightAfterTheStart(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		tokens := b.n.tokens
		b.end()
		b.md.Set(func(f *nodetest.State) { f.Die() })
		ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
		defer cancel()
		starts, startsAtExit := 0, 0
		sup := supervisor.New(supervisor.Config{
			Server: supervisor.Server{Lifecycle: b.md, Process: b.md, Primary: b.md}, Tokens: tokens, Clock: b.cfg.Clock, Log: b.cfg.Log, DataDir: b.cfg.DataDir, StartTimeout: time.Minute,
			InMaintenance: func() bool { return false }, Trigger: func() {}, OnAdopt: func() {}, OnDead: func() {}, Start: b.md.Start,
			AfterStart: func() {
				if starts++; starts == 1 {
					b.md.Set(func(f *nodetest.State) { f.Die() })
				}
			},
			OnExit: func(bool) { startsAtExit = starts },
		})
		if err := sup.Run(ctx); !errors.Is(err, context.DeadlineExceeded) || starts != 2 || startsAtExit != 1 {
			t.Errorf("%d starts, and an exit after start %d: %v", starts, startsAtExit, err)
		}
	})
}
