package node

import (
	"context"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/agent/node/supervisor"
	"ha/raftfsm"
)

// A primary is poisoned, then killed, and neither time nor an order brings it up
// again. Its position can still be read.
func TestKillAndKeepDown(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.up()
		b.lead(1)
		if !b.n.MayBeWritable() {
			t.Error("a running primary is not reported as writable")
		}
		b.md.Forget()
		if err := b.n.KillAndKeepDown(context.Background(), supervisor.KillShutdown, errTest); err != nil {
			t.Fatal(err)
		}
		if got := b.md.Effects(); got != "Poison Kill" {
			t.Errorf("did %s", got)
		}
		if b.n.MayBeWritable() {
			t.Error("a dead server is reported as writable")
		}
		if a := b.order(raftfsm.Order{Token: tok(1, 30, 1), Op: raftfsm.OpStart}); a.OK {
			t.Errorf("started: %+v", a)
		}
		if a := b.order(raftfsm.Order{Token: tok(1, 31, 1), Op: raftfsm.OpSeal, Former: true}); !a.OK || a.Running {
			t.Errorf("sealed: %+v", a)
		}
		time.Sleep(10 * time.Minute)
		if b.md.Did("Start") {
			t.Errorf("did %s", b.md.Effects())
		}
	})
}

// A start that was in progress does not bring mysqld up either.
func TestKillAndKeepDownDuringStart(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.md.Set(func(f *nodetest.State) { f.StartFor = 20 * time.Second })
		b.begin()
		time.Sleep(time.Second)
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if err := b.n.KillAndKeepDown(ctx, supervisor.KillShutdown, errTest); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Minute)
		if b.md.Alive() {
			t.Errorf("it runs: %s", b.md.Effects())
		}
	})
}
