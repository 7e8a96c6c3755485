package node

import (
	"context"
	"slices"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/agent/node/supervisor"
	"ha/internal/coded"
	"ha/raftfsm"
)

// slowShutdown is a fake that takes 10 s to shut down after an external request.
type slowShutdown struct {
	*nodetest.Server
	by       chan string
	released bool
}

func (f slowShutdown) AwaitStop(ctx context.Context) string {
	select {
	case by := <-f.by:
		return by
	case <-f.Exited():
	case <-ctx.Done():
	}
	return ""
}

func (f slowShutdown) ReleasedUnacked() bool { return f.released }

func (f slowShutdown) WasStopped() string { return "" }

func problem(r raftfsm.Report, code string) bool {
	return slices.ContainsFunc(r.Problems, func(p raftfsm.Problem) bool { return p.Code == code })
}

// A primary that receives a shutdown request is killed at once and never answers waiting commits.
// A replica shuts down normally.
func TestStoppedPrimaryIsKilled(t *testing.T) {
	inBubble(t, func(b *bench) {
		by := make(chan string)
		b.cfg.Mysqld = nodetest.Parts(slowShutdown{Server: b.md, by: by, released: true})
		b.up()
		by <- "SHUTDOWN by root"
		time.Sleep(time.Second)
		if b.md.Did("Kill") || !b.md.Alive() {
			t.Errorf("a server that is no primary: %s", b.md.Effects())
		}
		if r := b.co.last(); !problem(r, coded.CodeStopped) || problem(r, coded.CodeLetGo) {
			t.Errorf("reported %+v", r.Problems)
		}
		b.md.Crash()
		b.within(5*time.Second, "started again", b.n.sup.IsUp)

		b.lead(1)
		b.md.Set(func(f *nodetest.State) { f.Waiting = 3 })
		b.md.Forget()
		by <- "SIGTERM"
		if took := b.within(time.Second, "gone", func() bool { return !b.md.Alive() }); took > 5*time.Millisecond {
			t.Errorf("killed after %s", took)
		}
		if !b.md.Did("Poison") || !b.md.Did("Kill") {
			t.Errorf("did %s", b.md.Effects())
		}
		time.Sleep(time.Second)
		r := b.co.last()
		if r.Mysqld != raftfsm.MysqldDown || !problem(r, coded.CodeStopped) || !problem(r, coded.CodeLetGo) {
			t.Errorf("reported %s %+v", r.Mysqld, r.Problems)
		}
		// Restarted as a candidate, it still reports how its epoch ended.
		b.mustOrder(raftfsm.Order{Token: tok(1, 11, 1), Op: raftfsm.OpPrepare})
		time.Sleep(time.Second)
		if !problem(b.co.last(), coded.CodeLetGo) {
			t.Error("forgotten once it is up")
		}
		b.lead(2)
		time.Sleep(time.Second)
		if problem(b.co.last(), coded.CodeLetGo) {
			t.Error("the problem is still reported in the next epoch")
		}
		time.Sleep(supervisor.StopReportedFor)
		if r := b.co.last(); problem(r, coded.CodeStopped) {
			t.Errorf("the problem never expires: %+v", r.Problems)
		}
	})
}
