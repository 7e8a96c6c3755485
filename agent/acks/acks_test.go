package acks

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ha/agent/acks/agentlog"
	"ha/agent/node/mysqld"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

//ha:package mysql=test mariadb=long mysql-9=release

// rig is a primary, and a replica whose agent may acknowledge.
type rig struct {
	*Server
	t                 *testing.T
	a, b              *mysqltest.Node
	wanted, dismissed atomic.Bool
	refuses           atomic.Bool // the agent refuses its mysqld
	cfg               Config
	stop              func()
}

func newRig(t *testing.T) *rig {
	nodes := mysqltest.Start(t, 2)
	r := &rig{t: t, a: nodes[0], b: nodes[1]}
	mysqltest.Primary(t, 0, r.a)
	r.wanted.Store(true)
	r.cfg = Config{Mysqld: mysqld.Of(r.b.Server), Wanted: r.wanted.Load, Dismissed: r.dismissed.Load,
		Throttle: func() raftfsm.Throttle { return raftfsm.Throttle{Lag: time.Minute, Slows: true} }, PrimaryChanges: func() bool { return false },
		Account: func() (string, string) { return r.a.Source().User, r.a.Source().Password },
		Log: agentlog.Config{Dir: t.TempDir(), Marks: []string{t.TempDir()}, Host: "127.0.0.1", ServerID: func() uint32 { return 77 }, Log: mysqltest.Logger(t),
			Password: func(user string) (string, bool) {
				return r.a.Source().Password, user == r.a.Source().User && !r.refuses.Load()
			},
			TLS: func(context.Context, string, int) (*tls.Config, error) {
				return mysqltest.ByFlavor(t, &tls.Config{InsecureSkipVerify: true}, nil), nil
			}}}
	r.start()
	t.Cleanup(func() { r.stop() })
	return r
}

// start simulates a start of the agent.
func (r *rig) start() {
	r.t.Helper()
	var err error
	if r.Server, err = New(r.cfg); err != nil {
		r.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	s := r.Server
	go func() { done <- s.Run(ctx) }()
	looking := make(chan struct{})
	go func() { // polls the status, as a node does
		defer close(looking)
		for ctx.Err() == nil {
			if s.md.Process.Alive() {
				_, _ = s.Status(ctx)
			}
			time.Sleep(50 * time.Millisecond)
		}
	}()
	r.stop = sync.OnceFunc(func() {
		cancel()
		<-looking
		if err := <-done; err != nil && !errors.Is(err, context.Canceled) {
			r.t.Error(err)
		}
	})
}

func (r *rig) follow() {
	r.t.Helper()
	ctx := mysqltest.Ctx(r.t, 10*time.Second)
	// The agent may still be starting.
	polltest.Eventually(r.t, 5*time.Second, "the replica follows", func() bool { return r.Follow(ctx, r.a.Source(), true) == nil })
}

// requireAgentAcks makes the primary's commits wait for the replica's agent.
func (r *rig) requireAgentAcks(ctx context.Context) {
	r.t.Helper()
	r.follow()
	must(r.t, r.a.Primary.ConfigureSource(ctx, 1))
	r.eventuallyBy("agent")
}

// by returns who acknowledges for the replica: its mysqld, its agent, or both.
func (r *rig) by() string {
	st, err := r.b.Monitor.Status(r.t.Context())
	if err != nil {
		return err.Error()
	}
	acking := slices.ContainsFunc(r.a.MustStatus().DumpThreads, func(d mysqlctl.DumpThread) bool {
		return d.SemiSync && d.ReplicaUUID == st.ServerUUID
	})
	_, agent := r.own.Receives()
	switch {
	case !acking:
		return "neither"
	case st.ReplicaAck && agent:
		return "both"
	case st.ReplicaAck:
		return "mysqld"
	}
	return "agent"
}

func (r *rig) eventuallyBy(who string) {
	r.t.Helper()
	polltest.Eventually(r.t, 5*time.Second, who+" acknowledges", func() bool { return r.by() == who })
}

// load writes with 8 clients until end is called. end returns the number of acknowledged rows.
func (r *rig) load() (end func() int64) {
	ctx, cancel := context.WithCancel(context.Background())
	var writers sync.WaitGroup
	var rows atomic.Int64
	for w := range 8 {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if err := r.a.Insert(ctx, fmt.Sprintf("%d-%d", w, i)); err != nil {
					r.t.Log(err)
					return
				}
				rows.Add(1)
			}
		})
	}
	return func() int64 { cancel(); writers.Wait(); return rows.Load() }
}

// awaitLoad waits until the clients of load have at least 20 rows acknowledged. Each of the 8 may have
// committed one more row without having received the reply.
func (r *rig) awaitLoad() {
	r.t.Helper()
	polltest.Eventually(r.t, 20*time.Second, "rows are acknowledged", func() bool { return r.a.Value("SELECT COUNT(*) >= 20 + 8 FROM app.t") == "1" })
}

// The primary dies and the replica's host loses its unsynced relay logs. The agent's log still has
// every acknowledged transaction.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestNothingIsLostWithTheRelayLogs(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	r.requireAgentAcks(ctx)
	r.b.Exec("STOP REPLICA SQL_THREAD")
	end := r.load()
	time.Sleep(time.Second)
	r.awaitLoad()
	r.a.Signal(syscall.SIGKILL)
	acked := end()
	if acked < 20 {
		t.Fatalf("%d rows were acknowledged", acked)
	}
	relay := r.b.Value("SELECT @@relay_log_basename")
	must(t, r.md.Kill(ctx))
	files, err := filepath.Glob(relay + ".0*")
	must(t, err)
	for _, name := range files {
		must(t, os.Truncate(name, 4))
	}
	must(t, r.Start(ctx))
	pos, err := r.SealReplica(ctx)
	must(t, err)
	executed, err := r.Drain(ctx)
	must(t, err)
	if !executed.Contains(pos.Received) {
		t.Errorf("executed %s of %s", executed, pos.Received)
	}
	got, err := strconv.ParseInt(r.b.Value("SELECT COUNT(*) FROM app.t"), 10, 64)
	if err != nil || got < acked {
		t.Errorf("%d rows of %d (%v)", got, acked, err)
	}
}

// A power loss leaves holes in the relay logs of a replica with a large backlog. The replica discards
// them and continues.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestDamagedRelayLogs(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	r.requireAgentAcks(ctx)
	r.b.Exec("STOP REPLICA SQL_THREAD")
	end := r.load()
	time.Sleep(time.Second)
	end()
	relay := r.b.Value("SELECT @@relay_log_basename")
	must(t, r.md.Kill(ctx))
	files, err := filepath.Glob(relay + ".0*")
	must(t, err)
	for _, name := range files {
		text, err := os.ReadFile(name)
		must(t, err)
		begins := 4
		for range 2 { // the format description and previous-GTIDs events
			begins += int(binary.LittleEndian.Uint32(text[begins+9:]))
		}
		clear(text[begins:])
		must(t, os.WriteFile(name, text, 0o600))
	}
	must(t, r.Start(ctx))
	r.follow()
	mysqltest.CaughtUp(t, r.a, r.b)
}

// The source has purged the transactions that follow the agent's log. mysqld has them all, so the log
// is reset.
func TestSourceHasPurged(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	r.follow()
	must(t, r.a.Insert(ctx, "in the log"))
	must(t, r.Follow(ctx, r.a.Source(), false))
	r.eventuallyBy("neither")
	must(t, r.a.Insert(ctx, "not in the log"))
	mysqltest.CaughtUp(t, r.a, r.b)
	r.a.Exec("FLUSH BINARY LOGS", "PURGE BINARY LOGS BEFORE NOW(6)")
	r.follow()
	r.eventuallyBy("agent")
}

// The GTIDs of a new primary are reset. What its agent received as a replica must not be applied again.
func TestResetAfterPromotion(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	r.requireAgentAcks(ctx)
	must(t, r.a.Insert(ctx, "in the log"))
	_, err := r.SealReplica(ctx)
	must(t, err)
	_, err = r.Drain(ctx)
	must(t, err)
	must(t, r.Mysqld().Replica.ResetReplica(ctx))
	r.b.Exec("RESET BINARY LOGS AND GTIDS")
	polltest.Eventually(t, 10*time.Second, "nothing is left to apply", func() bool {
		pos, err := r.Position(ctx)
		return err == nil && pos.Executed.Contains(pos.Received)
	})
}

// Under load, agent and mysqld switch roles after a policy change, an agent shutdown and an agent crash.
func TestWhoAcknowledges(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	r.requireAgentAcks(ctx)
	end := r.load()
	r.wanted.Store(false)
	r.eventuallyBy("mysqld")
	r.wanted.Store(true)
	r.eventuallyBy("agent")
	r.stop()
	r.eventuallyBy("mysqld")
	r.start()
	r.eventuallyBy("agent")
	r.awaitLoad()
	if rows := end(); rows < 20 {
		t.Errorf("%d rows were acknowledged", rows)
	}
	if _, err := r.SealReplica(ctx); err != nil {
		t.Fatal(err)
	}
	r.eventuallyBy("neither")
	for range 5 {
		if who := r.by(); who != "neither" {
			t.Errorf("after the seal %s acknowledges", who)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// While the only acker switches between mysqld and agent, commits do not wait the second that a source
// may need to notice the new acker, and the replica never appears stopped.
func TestHandoverIsTransparent(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	r.requireAgentAcks(ctx)
	must(t, r.a.Insert(ctx, "first"))
	late := 0
	for turn := range 12 {
		r.wanted.Store(turn%2 == 1)
		for done := false; !done; {
			done = r.by() == []string{"mysqld", "agent"}[turn%2] && !r.lock.stepRunning()
			began := time.Now()
			must(t, r.a.Insert(ctx, began.Format(time.StampMicro)))
			if time.Since(began) > 800*time.Millisecond {
				late++
			}
			st, err := r.Status(ctx)
			must(t, err)
			if st.Replica.IOState != "Yes" {
				t.Errorf("turn %d: the replica's receiver is said to be %q", turn, st.Replica.IOState)
			}
		}
	}
	if late > 1 { // allow for one slow disk write
		t.Errorf("commits waited for a second in %d of 12 turns", late)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
