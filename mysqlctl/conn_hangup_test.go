package mysqlctl_test

import (
	"context"
	"database/sql"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/process"
)

// Clients are disconnected whatever their transport and state. Replicas and the agent's sessions stay.
func TestKillClientsOfAllKinds(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p := mysqltest.Primary(t, 0, nodes...)
	ctx := mysqltest.Ctx(t, time.Minute)
	var idle []*sql.Conn
	ended := make(chan error, 2)
	for range 2 {
		far := p.Session(mysqltest.AppUser, mysqltest.AppPassword)
		near, err := p.App.Conn(ctx)
		must(t, err)
		idle = append(idle, far, near)
	}
	for _, c := range []*sql.Conn{p.Session(mysqltest.AppUser, mysqltest.AppPassword), p.Session(mysqltest.AppUser, mysqltest.AppPassword)} {
		go func() {
			_, err := c.ExecContext(ctx, "DO SLEEP(50)")
			ended <- err
		}()
	}
	polltest.Eventually(t, enough, "two are busy", func() bool {
		return p.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_STATE = 'User sleep'") == "2"
	})
	began := time.Now()
	must(t, p.Primary.KillClients(ctx))
	for range 2 {
		if err := <-ended; err == nil {
			t.Error("a busy client got OK")
		}
	}
	if took := time.Since(began); took > 20*time.Second {
		t.Errorf("busy clients waited for %s", took)
	}
	for i, c := range idle {
		if err := c.PingContext(ctx); err == nil {
			t.Errorf("idle client %d goes on", i)
		}
	}
	polltest.Eventually(t, enough, "their sessions are gone", func() bool {
		return p.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_USER = 'app'") == "0"
	})
	if r := nodes[1].MustStatus().Replica; r.IOState != "Yes" || len(p.MustStatus().DumpThreads) != 1 {
		t.Errorf("the replica: %+v", r)
	}
}

// Clients that are idle in one moment and busy in the next are cut off too.
func testKillClientsThatAlternateIdleAndBusy(t *testing.T, p, _ *mysqltest.Node) {
	ctx := mysqltest.Ctx(t, time.Minute)
	var clients sync.WaitGroup
	var spared atomic.Int32
	var killed atomic.Bool
	for range 40 {
		c := p.Session(mysqltest.AppUser, mysqltest.AppPassword)
		clients.Go(func() {
			for after := 0; after < 3; time.Sleep(3 * time.Millisecond) {
				if killed.Load() {
					after++
				}
				if _, err := c.ExecContext(ctx, "DO SLEEP(0.003)"); err != nil {
					return
				}
			}
			spared.Add(1)
		})
	}
	must(t, p.Primary.KillClients(ctx))
	killed.Store(true)
	clients.Wait()
	if n := spared.Load(); n > 0 {
		t.Errorf("%d clients of 40 go on", n)
	}
}

// A start may exceed its timeout while mysqld makes progress. An idle one is cancelled.
func TestStartTimeoutExtendsWithProgress(t *testing.T) {
	n := mysqltest.New(t, func(c *mysqlctl.Config) { c.ExtendStartTimeout = true })
	long := mysqltest.Ctx(t, time.Minute)
	const limit = 3 * time.Second
	ctx, cancel := n.Process.Starting(long, limit)
	defer cancel()
	slowed := make(chan struct{})
	go func() { // it works for a moment, stalls for a second, and so on
		defer close(slowed)
		for n.Process.PID() == 0 && long.Err() == nil {
			time.Sleep(time.Millisecond)
		}
		for range 4 {
			time.Sleep(50 * time.Millisecond)
			n.Freeze()
			time.Sleep(time.Second)
			n.Thaw()
		}
	}()
	began := time.Now()
	must(t, n.Start(ctx))
	if took := time.Since(began); took < limit {
		t.Errorf("started within %s", took)
	}
	<-slowed
	polltest.Eventually(t, 30*time.Second, "an idle server counts as idle", func() bool {
		before := process.ReadUsage(n.Process.PID())
		time.Sleep(2 * time.Second)
		return !process.ReadUsage(n.Process.PID()).Busy(before, 2*time.Second)
	})
	must(t, n.Kill(long))
	ctx, cancel = n.Process.Starting(long, 2*time.Second)
	defer cancel()
	frozen := make(chan struct{})
	go func() {
		defer close(frozen)
		for n.Process.PID() == 0 {
			if ctx.Err() != nil { // on an overloaded machine, the time can be up before mysqld is launched
				return
			}
			time.Sleep(time.Millisecond)
		}
		n.Freeze()
	}()
	began = time.Now()
	err := n.Start(ctx)
	cancel()
	<-frozen
	if err == nil || !strings.Contains(err.Error(), "mysqld has done nothing for 2s") || time.Since(began) > 20*time.Second {
		t.Errorf("after %s: %v", time.Since(began), err)
	}
	must(t, n.Kill(long))
}

// The clone's threads use CPU time while they create and sync files, but not while the donor is silent.
func TestCloneReportsCPUTime(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it has no CLONE")
	nodes := mysqltest.Start(t, 2)
	donor, r := mysqltest.Primary(t, 0, nodes[0]), nodes[1]
	// Creating that many files takes several samples of the progress, even in memory.
	donor.Exec("CREATE TABLE app.many (id INT PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 1500")
	ctx := mysqltest.Ctx(t, time.Minute)
	dir := t.TempDir() + "/copy"
	var last mysqlctl.CloneProgress
	silent := 0
	must(t, r.Cloner.Clone(ctx, donor.Source(), dir, 0, func(p mysqlctl.CloneProgress) {
		if p.Work > last.Work && p.Done == last.Done && p.Stage == last.Stage {
			silent++
		}
		last = p
	}))
	if silent == 0 || last.Work == 0 {
		t.Errorf("no work was seen while no bytes came: %+v", last)
	}
	must(t, os.RemoveAll(dir))
	var stood mysqlctl.CloneProgress
	var since time.Time // nothing has come
	end := make(chan struct{})
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	err := r.Cloner.Clone(ctx, donor.Source(), dir, 1<<20, func(p mysqlctl.CloneProgress) {
		switch {
		case p.Done == 0:
		case since.IsZero():
			donor.Freeze()
			stood, since = p, time.Now()
		case p.Done != stood.Done: // was on its way
			stood, since = p, time.Now()
		case time.Since(since) < 2*time.Second:
			stood = p
		case time.Since(since) > 8*time.Second:
			select {
			case <-end:
			default:
				if p.Work-stood.Work >= 20*time.Millisecond { // what they had begun before may complete a step
					t.Errorf("it worked for %s while the donor was frozen", p.Work-stood.Work)
				}
				close(end)
				donor.Thaw()
				cancel()
			}
		}
	})
	mustBe(t, err, context.Canceled)
}
