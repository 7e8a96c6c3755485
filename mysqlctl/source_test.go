package mysqlctl_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

func TestStatusIsCheapAndNeverBlocks(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p := mysqltest.Primary(t, 1, nodes...)
	ctx := mysqltest.Ctx(t, enough)
	for _, n := range nodes {
		each := medianTime(50, func() { n.MustStatus() })
		t.Logf("one status: %s", each)
		if each > 20*time.Millisecond { // 3 ms on a quiet machine
			t.Errorf("one status takes %s", each)
		}
	}
	st := p.MustStatus()
	replica := nodes[1].MustStatus()
	if len(st.DumpThreads) != 1 || st.DumpThreads[0].ReplicaUUID != replica.ServerUUID || !st.DumpThreads[0].SemiSync || st.DumpThreads[0].User != mysqltest.ReplUser {
		t.Errorf("dump threads %+v", st.DumpThreads)
	}
	if !st.Source.On || !st.Source.Enabled || st.Source.WaitForCount != 1 || st.Source.Clients != 1 || st.ReadOnly || st.Waiting != 0 {
		t.Errorf("source %+v", st)
	}
	r := replica.Replica
	if r == nil || r.SourceHost != p.Config.Host || r.SourcePort != p.Config.Port || r.SourceUUID != st.ServerUUID || r.User != mysqltest.ReplUser ||
		r.IOState != "Yes" || r.SQLState != "Yes" || r.Channels != 1 || !r.AutoPos || !replica.ReplicaAck || !replica.SuperReadOnly {
		t.Errorf("replica %+v", r)
	}
	if len(st.Problems)+len(replica.Problems) > 0 {
		t.Errorf("problems %v %v", st.Problems, replica.Problems)
	}
	polltest.Eventually(t, enough, "heartbeats", func() bool {
		age := nodes[1].MustStatus().Replica.HeartbeatAge
		return age >= 0 && age < 500*time.Millisecond
	})
	nodes[1].Freeze()
	polltest.Eventually(t, enough, "the replica's silence", func() bool { return p.MustStatus().Source.Clients == 1 })
	nodes[1].Thaw()
	p.Freeze()
	polltest.Eventually(t, enough, "silence of the source", func() bool { return nodes[1].MustStatus().Replica.HeartbeatAge > time.Second })
	p.Thaw()

	_, err := nodes[1].Replica.SealReplica(ctx)
	must(t, err)
	p.InsertWaiting("one")
	go func() { _, _ = p.Root.ExecContext(t.Context(), "FLUSH BINARY LOGS") }() // hangs, and holds locks
	polltest.Eventually(t, enough, "flush hangs", func() bool {
		return p.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_INFO LIKE 'FLUSH BINARY%' AND PROCESSLIST_TIME > 0") == "1"
	})
	within(t, unblocked, "status during a hanging FLUSH", func() { st = p.MustStatus() })
	if st.Waiting != 1 || st.WaitingFor <= 0 || st.WaitingFor > enough {
		t.Errorf("waiting %d for %s", st.Waiting, st.WaitingFor)
	}
}

func TestChecksReportUnsafeSettings(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	n.Exec("SET GLOBAL sync_binlog = 0", "SET GLOBAL innodb_flush_log_at_trx_commit = 2", "SET GLOBAL sync_relay_log = 10000", "SET GLOBAL rpl_semi_sync_source_wait_no_replica = OFF",
		"CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.3.1', SOURCE_DELAY=10, SOURCE_AUTO_POSITION=1",
		"CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.3.2' FOR CHANNEL 'two'",
		"CHANGE REPLICATION FILTER REPLICATE_DO_DB = (app)", mysqltest.ByFlavor(t, "SET GLOBAL offline_mode = ON", "SET GLOBAL gtid_strict_mode = OFF, GLOBAL read_only = OFF"))
	problems, err := n.Monitor.Checks(mysqltest.Ctx(t, enough))
	must(t, err)
	found := fmt.Sprint(problems)
	for _, code := range []string{"HA-SYNC-BINLOG", "HA-FLUSH-LOG", "HA-SYNC-RELAY", "HA-WAIT-NO-REPLICA", "HA-CHANNELS", "HA-DELAY", "HA-FILTER",
		mysqltest.ByFlavor(t, "HA-OFFLINE-MODE", "HA-GTID-OFF")} {
		if !strings.Contains(found, code) {
			t.Errorf("%s is not in %s", code, found)
		}
	}
	mustBe(t, n.Replica.Follow(mysqltest.Ctx(t, enough), n.Source(), true), mysqlctl.ErrChannels)
}

// watch reads a server's status regularly until stop is called, as its agent does.
func watch(t *testing.T, n *mysqltest.Node) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var polling sync.WaitGroup
	polling.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
			_, _ = n.Monitor.Status(ctx)
		}
	})
	return func() { cancel(); polling.Wait() }
}

// A commit waits indefinitely without an acker and completes once there is one. Nothing else releases it.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestACommitWaitsForItsAck(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Insert(ctx, "acknowledged"))
	must(t, r.Replica.SetReplicaAck(ctx, true)) // already so
	must(t, r.Replica.SetReplicaAck(ctx, false))
	if st := r.MustStatus(); st.ReplicaAck || st.Replica.IOState != "Yes" {
		t.Fatalf("acks after SetReplicaAck(false): %+v", st)
	}
	answer := p.InsertWaiting("waits")
	behind := p.InsertWaiting("waits behind it")
	polltest.Eventually(t, enough, "two wait", func() bool { return p.MustStatus().Waiting == 2 })

	t.Run("fence", func(t *testing.T) {
		short, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		defer cancel()
		within(t, 300*time.Millisecond+mysqlctl.KillGrace, "fence that fails", func() { mustBe(t, p.Primary.Fence(short), mysqlctl.ErrNotFenced) })
		if n := p.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_INFO LIKE 'SET GLOBAL super%' AND PROCESSLIST_USER = 'ha_agent'"); n != "0" {
			t.Error("the SET is still in the server")
		}
		if st := p.MustStatus(); st.SuperReadOnly {
			t.Error("a fence that failed came true later")
		}
	})
	t.Run("fence beside a fence", func(t *testing.T) {
		longer, endFirst := context.WithCancel(ctx)
		defer endFirst()
		first := make(chan error, 1)
		go func() { first <- p.Primary.Fence(longer) }()
		polltest.Eventually(t, enough, "the first fence waits", func() bool {
			queued, err := p.Primary.FenceQueued(ctx)
			return err == nil && queued
		})
		short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		mustBe(t, p.Primary.Fence(short), mysqlctl.ErrNotFenced) // though MySQL already shows the variable as on
		endFirst()
		mustBe(t, <-first, mysqlctl.ErrNotFenced)
	})
	t.Run("stop", func(t *testing.T) {
		short, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		defer cancel()
		mustBe(t, p.Stop(short), mysqlctl.ErrWaitingCommits)
		mustBe(t, p.Replica.Follow(short, r.Source(), true), mysqlctl.ErrNotFenced)
	})
	t.Run("poison", func(t *testing.T) {
		mysqltest.SkipOnMariaDB(t, "it waits for one acknowledgement only")
		within(t, unblocked, "poison", func() { must(t, p.Primary.Poison(ctx)) })
		must(t, r.Replica.SetReplicaAck(ctx, true))
		if st := p.MustStatus(); st.Source.WaitForCount != 100 || st.Waiting != 2 {
			t.Errorf("poisoned: %+v, waiting %d", st.Source, st.Waiting)
		}
	})
	t.Run("kill clients", func(t *testing.T) {
		polltest.Eventually(t, enough, "the restarted receiver has its dump thread", func() bool {
			want := mysqlctl.DumpThread{ReplicaUUID: r.MustStatus().ServerUUID, SemiSync: r.MustStatus().ReplicaAck}
			return slices.ContainsFunc(p.MustStatus().DumpThreads, func(d mysqlctl.DumpThread) bool {
				return d.SemiSync == want.SemiSync && d.ReplicaUUID == want.ReplicaUUID
			})
		})
		must(t, p.Primary.KillClients(ctx))
		for _, a := range []<-chan error{answer, behind} {
			select {
			case err := <-a:
				if err == nil {
					t.Error("a killed client got OK")
				}
			case <-time.After(enough):
				t.Error("client not cut off")
			}
		}
		if st := p.MustStatus(); st.Waiting != 2 || len(st.DumpThreads) == 0 {
			t.Errorf("after KillClients %d wait, dump threads %v", st.Waiting, st.DumpThreads)
		}
		polltest.Eventually(t, enough, "dump threads of earlier connections are gone", func() bool { return len(p.MustStatus().DumpThreads) == 1 })
	})
	// Back to k=1. The row that waits was received while the replica did not
	// acknowledge: only a barrier lets it go.
	must(t, r.Replica.SetReplicaAck(ctx, true))
	must(t, p.Primary.ConfigureSource(ctx, 1))
	defer watch(t, p)()
	must(t, p.Primary.Barrier(ctx, 7, 8))
	polltest.Eventually(t, enough, "all acknowledged", func() bool { return p.MustStatus().Waiting == 0 })
	if got := p.Value("SELECT CONCAT(epoch, ' ', token) FROM ha.barrier"); got != "7 8" {
		t.Errorf("barrier row %q", got)
	}
	must(t, p.Primary.Fence(ctx))
	if err := p.Insert(ctx, "fenced"); mysqltest.ErrorNumber(err) != 1290 {
		t.Errorf("write on a fenced server: %v", err)
	}
	mustBe(t, p.Primary.Barrier(ctx, 7, 9), mysqlctl.ErrReadOnly)
	mysqltest.CaughtUp(t, p, r)
	if a, b := p.Rows("SELECT * FROM app.t"), r.Rows("SELECT * FROM app.t"); a != b || !strings.Contains(a, "waits behind it") {
		t.Errorf("rows differ:\n%s\n%s", a, b)
	}
}

func TestBarriersWaitConcurrently(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, enough)
	must(t, p.Primary.ConfigureSource(ctx, 1))
	var wg sync.WaitGroup
	errs := make([]error, 5)
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	for i := range errs {
		wg.Go(func() { errs[i] = p.Primary.Barrier(waiting, 1, uint64(i)) })
	}
	polltest.Eventually(t, enough, "four wait", func() bool { return p.MustStatus().Waiting == 4 })
	cancel()
	wg.Wait()
	var busy int
	for _, err := range errs {
		if err == nil {
			t.Error("a barrier without an acker is OK")
		} else if strings.Contains(err.Error(), mysqlctl.ErrBusy.Error()) {
			busy++
		}
	}
	if busy != 1 {
		t.Errorf("%d busy: %v", busy, errs)
	}
	// The next agent ends none of them, and does not hang on them.
	next := mysqlctl.New(p.Config, mysqltest.Logger(t))
	defer next.Connections.Close()
	_, err := next.Adopt(ctx)
	must(t, err)
	must(t, next.Primary.KillOwnSessions(ctx))
	must(t, next.Primary.ConfigureSource(ctx, 0)) // all go
	polltest.Eventually(t, enough, "none waits", func() bool { return p.MustStatus().Waiting == 0 })
	must(t, next.Primary.Barrier(ctx, 2, 1))
}

// A commit that was flushed before semi-sync was enabled, and ends afterwards, counts as unacknowledged.
// None of those is left once a barrier has committed.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestUnacknowledgedCommitsPrecedeTheBarrier(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p := mysqltest.Primary(t, 1, nodes...)
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	writing, stop := context.WithCancel(ctx)
	var writers sync.WaitGroup
	defer writers.Wait()
	defer stop()
	for i := range 16 {
		writers.Go(func() {
			for j := 0; writing.Err() == nil; j++ {
				if err := p.Insert(ctx, fmt.Sprintf("w%d %d", i, j)); err != nil && writing.Err() == nil {
					t.Error(err)
					return
				}
			}
		})
	}
	noTx := func() int64 { return p.MustStatus().Source.NoTx }
	late := int64(0)
	rounds := 0
	for ; rounds < 20 && late == 0; rounds++ { // one late commit in some 40 rounds
		must(t, p.Primary.ConfigureSource(ctx, 0))
		must(t, p.Primary.ConfigureSource(ctx, 1))
		atStart := noTx()
		must(t, p.Primary.Barrier(ctx, 1, uint64(rounds)))
		through := noTx()
		late += through - atStart
		for range 5 {
			must(t, p.Insert(ctx, fmt.Sprintf("r%d", rounds)))
		}
		if n := noTx() - through; n > 0 {
			t.Fatalf("%d commits without acks after the barrier of round %d", n, rounds)
		}
	}
	t.Logf("%d let go after the source was configured to wait, in %d rounds", late, rounds)
}

// The statements of a dead agent must not take effect later.
func TestKillOwnSessionsOfPreviousAgent(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, enough)
	lock, err := p.Root.Conn(ctx)
	must(t, err)
	defer lock.Close()
	_, err = lock.ExecContext(ctx, "LOCK TABLES app.t WRITE") // super_read_only waits for it
	must(t, err)
	early := make(chan error, 1)
	go func() { early <- p.Primary.Fence(context.WithoutCancel(ctx)) }()
	pending := "SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_INFO LIKE 'SET GLOBAL super%' AND PROCESSLIST_USER = 'ha_agent'"
	polltest.Eventually(t, enough, "the SET waits", func() bool { return p.Value(pending) == "1" })
	next := mysqlctl.New(p.Config, mysqltest.Logger(t))
	defer next.Connections.Close()
	_, err = next.Adopt(ctx)
	must(t, err)
	must(t, next.Primary.KillOwnSessions(ctx))
	if got := p.Value(pending); got != "0" {
		t.Errorf("%s still wait", got)
	}
	if err := <-early; err == nil {
		t.Error("the early fence succeeded")
	}
	_, err = lock.ExecContext(ctx, "UNLOCK TABLES")
	must(t, err)
	if p.Value("SELECT @@global.super_read_only") != "0" {
		t.Error("the early SET came true")
	}
}

// Connections that were lost are open again before they are needed.
func testLostConnectionsAreReopened(t *testing.T, n, _ *mysqltest.Node) {
	ours := "SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_USER = 'ha_agent'"
	count := func() int {
		c, err := strconv.Atoi(n.Value(ours))
		must(t, err)
		return c
	}
	must(t, mysqltest.KillSessions(mysqltest.Ctx(t, enough), n.Root, "SELECT PROCESSLIST_ID FROM performance_schema.threads WHERE PROCESSLIST_USER = 'ha_agent'"))
	polltest.Eventually(t, enough, "all are back", func() bool {
		n.MustStatus()
		return count() >= mysqlctl.ReservedSessions
	})
}

func TestConfigureSourceEnablesAndDisables(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p := mysqltest.Primary(t, mysqltest.ByFlavor(t, 2, 1), nodes...)
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Insert(ctx, "both"))
	if mysqltest.OnMariaDB(t) {
		mustBe(t, p.Primary.ConfigureSource(ctx, 2), mysqlctl.ErrUnsupported)
	} else {
		_, err := nodes[2].Replica.SealReplica(ctx)
		must(t, err)
		answer := p.InsertWaiting("one of two")
		must(t, p.Primary.ConfigureSource(ctx, 2)) // again: changes nothing
		if st := p.MustStatus(); st.Waiting != 1 {
			t.Fatalf("%d wait", st.Waiting)
		}
		must(t, p.Primary.ConfigureSource(ctx, 1))
		must(t, <-answer)
	}
	for _, setting := range []string{"wait_no_replica = OFF", "timeout = 1000", "wait_point = AFTER_COMMIT"} {
		if p.Exec("SET GLOBAL rpl_semi_sync_source_" + setting); p.MustStatus().Source.Enforced() {
			t.Errorf("with %s commits count as waiting", setting)
		}
		if must(t, p.Primary.ConfigureSource(ctx, 1)); !p.MustStatus().Source.Enforced() {
			t.Errorf("%s is not repaired", setting)
		}
	}
	must(t, p.Primary.ConfigureSource(ctx, 0))
	if st := p.MustStatus(); st.Source.Enabled || st.Source.On {
		t.Errorf("still on: %+v", st.Source)
	}
}

func TestStatementsPastTheirDeadlineAreGone(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, enough)
	lock, err := p.Root.Conn(ctx)
	must(t, err)
	defer lock.Close()
	_, err = lock.ExecContext(ctx, "LOCK TABLES app.t WRITE")
	must(t, err)
	for range 3 {
		short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		err = p.Primary.Fence(short)
		cancel()
		mustBe(t, err, mysqlctl.ErrNotFenced)
		mustBe(t, err, context.DeadlineExceeded)
	}
	// A connection storm leaves no connection for a KILL: ours are open already.
	var storm []interface{ Close() error }
	for range 250 {
		c, err := p.App.Conn(ctx)
		if err != nil {
			break
		}
		storm = append(storm, c)
	}
	if len(storm) > 200 {
		t.Fatalf("%d connections, no storm", len(storm))
	}
	short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
	defer cancel()
	mustBe(t, p.Primary.Fence(short), mysqlctl.ErrNotFenced)
	p.MustStatus()
	_, err = lock.ExecContext(ctx, "UNLOCK TABLES")
	must(t, err)
	must(t, p.Primary.Fence(ctx))
	must(t, p.Primary.KillClients(ctx))
	polltest.Eventually(t, enough, "clients gone", func() bool {
		return p.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_USER = 'app'") == "0"
	})
	for _, c := range storm {
		_ = c.Close()
	}
}

// A receiver that acknowledges syncs everything, and any other may leave that to the kernel. This also
// holds after a restart: a receiver that syncs each event never catches up with an asynchronous source.
func TestRelaySyncFollowsTheAckFlag(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p := mysqltest.Primary(t, 0, nodes...)
	r := nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	for _, ack := range []bool{false, true, false} {
		must(t, r.Replica.SetReplicaAck(ctx, !ack)) // so that there is something to do
		must(t, r.Replica.SetReplicaAck(ctx, ack))
		want := "10000"
		if ack {
			want = "1"
		}
		if got := r.Value("SELECT @@global.sync_relay_log"); got != want {
			t.Errorf("ack %v: sync_relay_log is %s, want %s", ack, got, want)
		}
	}
	must(t, r.Kill(ctx))
	must(t, r.Start(ctx))
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	if got := r.Value("SELECT @@global.sync_relay_log"); got != "10000" {
		t.Errorf("after a start sync_relay_log is %s", got)
	}
}

// Killed sessions, and those that a SET has released, briefly still look like commits that wait for an
// acknowledgement.
func TestFenceAfterKillingClients(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, time.Minute)
	p.Exec("CREATE TABLE app.held (i INT PRIMARY KEY)", "INSERT INTO app.held VALUES (1)")
	const slow = 8
	for round := range 10 {
		var clients sync.WaitGroup
		for i := range slow {
			clients.Go(func() {
				c, err := p.App.Conn(ctx)
				if err != nil {
					t.Error(err)
					return
				}
				defer c.Close()
				if err := c.PingContext(ctx); err != nil { // the pool may have one that was ended
					t.Error(err)
				}
				_, _ = c.ExecContext(ctx, fmt.Sprintf("CREATE TABLE app.slow_%d_%d SELECT i, SLEEP(20) FROM app.held", round, i))
			})
		}
		polltest.Eventually(t, enough, "all run", func() bool {
			return p.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_STATE = 'User sleep'") == fmt.Sprint(slow)
		})
		short, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		mustBe(t, p.Primary.Fence(short), mysqlctl.ErrNotFenced)
		cancel()
		must(t, p.Primary.KillClients(ctx))
		if err := p.Primary.Fence(ctx); err != nil {
			t.Errorf("round %d: %v", round, err)
		}
		must(t, p.Primary.OpenWrites(ctx))
		clients.Wait()
	}
}

// Disabling the semi-sync source takes a second and ignores KILL. A caller whose context ends first
// must not conclude that the server has to be killed.
func TestDisablingSemiSyncIsNotInterrupted(t *testing.T) {
	p := mysqltest.Primary(t, 1, mysqltest.Start(t, 2)...)
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Insert(ctx, "acknowledged"))
	short, cancel := context.WithCancel(ctx)
	defer cancel()
	began := time.Now()
	done := make(chan error, 1)
	go func() { done <- p.Primary.ConfigureSource(short, 0) }()
	polltest.Eventually(t, enough, "the SET has begun", func() bool {
		return len(done) > 0 || p.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_INFO LIKE 'SET GLOBAL%enabled%OFF%'") != "0"
	})
	cancel()
	if err := <-done; errors.Is(err, mysqlctl.ErrAbandoned) {
		t.Errorf("after %s: %v", time.Since(began), err)
	}
	if p.Value("SELECT @@rpl_semi_sync_source_enabled") != "0" {
		t.Error("it is on")
	}
}

// On MariaDB, the query for the log's filters queues behind two waiting commits, and ignores KILL.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestKillOwnSessionsSkipsBlockedRead(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("waiting commits do not block this query on MySQL")
	}
	p := mysqltest.Primary(t, 1, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, enough)
	p.InsertWaiting("awaits an acknowledgement")
	p.InsertWaiting("holds the log's lock")
	earlier, err := mysqltest.OpenDB(fmt.Sprintf("%s:%s@unix(%s)/", p.Config.Account.User, p.Config.Account.Password, p.Config.Socket))
	must(t, err)
	defer earlier.Close()
	const read = "SHOW MASTER STATUS /* earlier agent */"
	reading, stop := context.WithCancel(ctx)
	defer stop()
	go func() { _, _ = earlier.ExecContext(reading, read) }()
	polltest.Eventually(t, enough, "the query waits", func() bool {
		return p.Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE INFO = ?", read) == "1"
	})
	must(t, p.Primary.KillOwnSessions(ctx))
	must(t, ctx.Err())
	must(t, p.Primary.ConfigureSource(ctx, 0))
}
