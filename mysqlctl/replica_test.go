package mysqlctl_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/mysqltest"
)

const allRows = "SELECT id, v FROM app.t ORDER BY id"

// load writes from several clients until stop, and counts the OKs.
func load(t *testing.T, n *mysqltest.Node, clients int) (stop func() int64) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	var ok atomic.Int64
	for c := range clients {
		wg.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				if n.Insert(context.WithoutCancel(ctx), fmt.Sprintf("client %d row %d", c, i)) == nil {
					ok.Add(1)
				}
			}
		})
	}
	return func() int64 {
		cancel()
		wg.Wait()
		return ok.Load()
	}
}

func sameRows(t *testing.T, want *mysqltest.Node, others ...*mysqltest.Node) {
	t.Helper()
	rows := want.Rows(allRows)
	for _, n := range others {
		mysqltest.CaughtUp(t, want, n)
		if got := n.Rows(allRows); got != rows {
			t.Errorf("rows differ: %d bytes, want %d", len(got), len(rows))
		}
	}
}

// It runs alone because it times the seal, for which MariaDB opens a TLS connection to its source.
//
//ha:run mysql=test mariadb=ci mysql-9=release alone
func TestSealAndDrainKeepReceivedTransactions(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, r.Replica.StopApplier(ctx))
	must(t, r.Replica.StopApplier(ctx))
	for i := range 20 {
		must(t, p.Insert(ctx, fmt.Sprint(i))) // acknowledged, not applied
	}
	want := p.MustStatus().Executed
	var pos mysqlctl.Position
	var err error
	within(t, 500*time.Millisecond, "seal", func() { pos, err = r.Replica.SealReplica(ctx) })
	must(t, err)
	if !pos.All().Equal(want) || pos.Executed.Contains(want) {
		t.Errorf("sealed at %+v, the primary has executed %s", pos, want)
	}
	answer := p.InsertWaiting("after the seal")
	again, err := r.Replica.SealReplica(ctx)
	must(t, err)
	if !again.All().Equal(pos.All()) {
		t.Errorf("a sealed replica went from %s to %s", pos.All(), again.All())
	}
	drained, err := r.Replica.Drain(ctx)
	must(t, err)
	if !drained.Equal(want) {
		t.Errorf("drained to %s, want %s", drained, want)
	}
	if drained, err = r.Replica.Drain(ctx); err != nil || !drained.Equal(want) {
		t.Errorf("a drain of nothing ends at %s: %v", drained, err)
	}
	select {
	case err := <-answer:
		t.Errorf("a commit after the seal was answered: %v", err)
	default:
	}
	if st := r.MustStatus(); st.Replica.IOState != "No" || st.Replica.SQLState != "Yes" || st.ReplicaAck {
		t.Errorf("after seal and drain %+v", st.Replica)
	}
	must(t, r.Replica.Follow(ctx, p.Source(), true))
	must(t, <-answer)
	sameRows(t, p, r)
}

func TestDrainReportsAStoppedApplier(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	r.Exec("SET GLOBAL super_read_only = OFF")
	c, err := r.Root.Conn(ctx)
	must(t, err)
	defer c.Close()
	for _, s := range []string{"SET sql_log_bin = 0", "INSERT INTO app.t VALUES (1, 'in the way')"} {
		_, err = c.ExecContext(ctx, s)
		must(t, err)
	}
	must(t, p.Insert(ctx, "collides"))
	if e := r.AwaitApplierError(); e.Number != 1062 {
		t.Errorf("the applier stopped with %d %s", e.Number, e.Text)
	}
	_, err = r.Replica.SealReplica(ctx)
	must(t, err)
	within(t, unblocked, "drain of a stopped applier", func() { _, err = r.Replica.Drain(ctx) })
	mustBe(t, err, mysqlctl.ErrApplier)
	// A repoint would throw the received row away.
	other := p.Source()
	other.Host = "127.0.3.254"
	mustBe(t, r.Replica.Follow(ctx, other, true), mysqlctl.ErrApplier)
	mustBe(t, r.Replica.ResetReplica(ctx), mysqlctl.ErrApplier)
	pos, err := r.Replica.Position(ctx)
	must(t, err)
	if !pos.All().Contains(p.MustStatus().Executed) {
		t.Errorf("received rows are gone: %+v", pos)
	}
	// What has been put right meanwhile is tried again.
	for _, s := range []string{"SET GLOBAL super_read_only = OFF", "DELETE FROM app.t WHERE v = 'in the way'"} {
		_, err = c.ExecContext(ctx, mysqltest.ForVersion(r.Version(), s))
		must(t, err)
	}
	executed, err := r.Replica.Drain(ctx)
	must(t, err)
	if !executed.Contains(p.MustStatus().Executed) {
		t.Errorf("drained to %s", executed)
	}
}

// Half a transaction is in the relay log, as its source died in the middle of it.
func TestPartialTransactionDoesNotBlock(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Insert(ctx, "whole"))
	mysqltest.CaughtUp(t, p, r)
	before, source := halfReceived(t, p, r)
	pos, err := r.Replica.Position(ctx)
	must(t, err)
	if !pos.All().Equal(before) {
		t.Errorf("half a transaction counts: %s, want %s", pos.All(), before)
	}
	var drained error
	within(t, unblocked, "drain with a partial transaction", func() { _, drained = r.Replica.Drain(ctx) })
	must(t, drained)
	within(t, unblocked, "status", func() { r.MustStatus() })
	within(t, 5*time.Second, "stop the applier", func() { must(t, r.Replica.StopApplier(ctx)) })
	if st := r.MustStatus(); st.Replica.SQLState != "No" {
		t.Errorf("applier %s", st.Replica.SQLState)
	}
	// After a restart performance_schema knows of no half transaction any more.
	must(t, r.Kill(ctx))
	must(t, r.Start(ctx))
	r.Exec("START REPLICA SQL_THREAD")
	polltest.Eventually(t, enough, "applier at the end", func() bool {
		return r.Value("SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_STATE LIKE '% has read all%'") == "1"
	})
	within(t, 5*time.Second, "stop the applier", func() { must(t, r.Replica.StopApplier(ctx)) })
	if st := r.MustStatus(); st.Replica.SQLState != "No" {
		t.Errorf("applier %s", st.Replica.SQLState)
	}
	must(t, r.Replica.Follow(ctx, source, true))
	mysqltest.CaughtUp(t, p, r)
	if a, b := p.Rows("SELECT id, v FROM app.big"), r.Rows("SELECT id, v FROM app.big"); a != b {
		t.Error("rows differ")
	}
}

//ha:run mysql=test mariadb=ci mysql-9=release
func TestFollowRepointsUnderLoadAndLosesNothing(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p, b, c := mysqltest.Primary(t, 1, nodes...), nodes[1], nodes[2]
	ctx := mysqltest.Ctx(t, time.Minute)
	stop := load(t, p, 4)
	for i := range 8 { // c goes to and fro between the primary and b
		src := []*mysqltest.Node{b, p}[i%2]
		start := time.Now()
		must(t, c.Replica.Follow(ctx, src.Source(), true))
		t.Logf("repoint: %s", time.Since(start))
		if st := c.MustStatus(); st.Replica.SourcePort != src.Config.Port || !st.ReplicaAck || st.Replica.SQLState != "Yes" {
			t.Fatalf("follows %+v", st.Replica)
		}
	}
	start := time.Now()
	must(t, c.Replica.Follow(ctx, p.Source(), true)) // already so
	t.Logf("nothing to do: %s", time.Since(start))
	if ok := stop(); ok == 0 {
		t.Error("nothing was written")
	}
	sameRows(t, p, b, c)
}

// A server that lost its last rows, as with a disk that failed under it, gets them back
// from those that received them, though it wrote them itself.
func TestFollowRecoversTheServersOwnTransactions(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "a server that loses transactions gets a new server_id instead")
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	const id = "SELECT @@GLOBAL.server_id"
	mine := p.Value(id)
	p.App.SetMaxIdleConns(0) // a session has the server_id of its beginning
	p.Exec("SET GLOBAL server_id = " + r.Value(id))
	must(t, p.Insert(ctx, "written by the other one"))
	p.Exec("SET GLOBAL server_id = " + mine)
	must(t, p.Insert(ctx, "after it"))
	sameRows(t, p, r)
}

func TestFollowKeepsWhatWasReceivedWithBothThreadsStopped(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p, b, r := mysqltest.Primary(t, 1, nodes...), nodes[1], nodes[2]
	ctx := mysqltest.Ctx(t, time.Minute)
	_, err := b.Replica.SealReplica(ctx) // r is the only acker
	must(t, err)
	must(t, r.Replica.StopApplier(ctx))
	for i := range 50 {
		must(t, p.Insert(ctx, fmt.Sprint(i)))
	}
	want := p.MustStatus().Executed
	_, err = r.Replica.SealReplica(ctx)
	must(t, err)
	// b has none of the rows: what r loses now is lost.
	if err := r.Replica.Follow(ctx, b.Source(), true); !mysqltest.OnMariaDB(t) {
		must(t, err)
	} else {
		mustBe(t, err, mysqlctl.ErrNotConnected) // it refuses a replica that is ahead
	}
	if all := (mysqlctl.Position{Executed: r.MustStatus().Executed, Received: r.MustStatus().Received}).All(); !all.Contains(want) {
		t.Fatalf("acknowledged transactions are gone: %s", want.Minus(all))
	}
	got, err := r.Replica.Drain(ctx)
	must(t, err)
	t.Logf("drained to %s", got)
	sameRows(t, p, r)
}

// An operator repairs the row after a failover, and leaves the restart of the applier to the agent.
//
//ha:run mysql=ci mariadb=ci mysql-9=release
func TestFollowRepointsARepairedReplica(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p, next, r := mysqltest.Primary(t, 0, nodes...), nodes[1], nodes[2]
	ctx := mysqltest.Ctx(t, enough)
	session, err := r.Root.Conn(ctx)
	must(t, err)
	defer session.Close()
	unlogged := func(statement string) {
		r.Exec("SET GLOBAL super_read_only = OFF")
		for _, s := range []string{"SET sql_log_bin = 0", statement} {
			_, err := session.ExecContext(ctx, s)
			must(t, err)
		}
	}
	sameRows(t, p, r)
	unlogged("INSERT INTO app.t VALUES (1, 'in the way')")
	must(t, p.Insert(ctx, "collides"))
	r.AwaitApplierError()
	sameRows(t, p, next)
	mustBe(t, r.Replica.Follow(ctx, next.Source(), false), mysqlctl.ErrApplier)

	unlogged("DELETE FROM app.t WHERE v = 'in the way'")
	for _, s := range []string{"BEGIN", "DO (SELECT COUNT(*) FROM app.t LOCK IN SHARE MODE)"} { // delays the applier, as a busy host does
		_, err := session.ExecContext(ctx, s)
		must(t, err)
	}
	var unlock sync.WaitGroup
	defer unlock.Wait()
	unlock.Go(func() {
		time.Sleep(2 * time.Second)
		_, _ = session.ExecContext(ctx, "ROLLBACK") // otherwise Follow fails
	})
	must(t, r.Replica.Follow(ctx, next.Source(), false))
	must(t, p.Insert(ctx, "later"))
	sameRows(t, p, r)
}

// The replication threads use the global value, whoever set it.
func TestFollowWithTransactionReadOnly(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	_, err := r.Replica.SealReplica(ctx)
	must(t, err)
	must(t, r.Replica.StopApplier(ctx))
	must(t, r.SetGlobal(ctx, mysqltest.ForVersion(r.Version(), "transaction_read_only = 1")))
	must(t, r.Replica.Follow(ctx, p.Source(), true))
	must(t, p.Insert(ctx, "row"))
	sameRows(t, p, r)
}

func TestDiscardReceivedDropsWhatIsNotApplied(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	must(t, r.Replica.StopApplier(ctx))
	before := r.MustStatus().Executed
	must(t, p.Insert(ctx, "surplus"))
	want := p.MustStatus().Executed
	polltest.Eventually(t, enough, "received", func() bool { return r.MustStatus().Received.Contains(want.Minus(before)) })
	must(t, r.Replica.DiscardReceived(ctx))
	must(t, r.Replica.DiscardReceived(ctx))
	pos, err := r.Replica.Position(ctx)
	must(t, err)
	wantSet(t, "after discarding", pos.All(), before)
	must(t, r.Replica.Follow(ctx, p.Source(), true))
	sameRows(t, p, r)
}

// A failover on MariaDB discards the channel of a delayed replica, which must not apply what it has held back.
//
//ha:run mysql=ci mariadb=ci mysql-9=release
func TestDelayOutlivesADiscardedChannel(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	sameRows(t, p, r)
	_, err := r.Replica.SealReplica(ctx)
	must(t, err)
	must(t, r.Replica.StopApplier(ctx))
	r.Exec(r.Monitor.Flavor().SetDelay(time.Hour))
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	for i := range 40 { // a newer order can interrupt any step
		must(t, r.Replica.DiscardReceived(ctx))
		short, cancel := context.WithTimeout(ctx, time.Duration(i)*400*time.Microsecond)
		_ = r.Replica.Follow(short, p.Source(), false)
		cancel()
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		if delay := r.MustStatus().Replica.Delay; delay != time.Hour {
			t.Fatalf("in round %d, the delay is %s", i, delay)
		}
	}

	must(t, p.Insert(ctx, "held back"))
	must(t, r.Replica.DiscardReceived(ctx))
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	if st := r.MustStatus(); st.Replica.Delay != time.Hour || st.Executed.Contains(p.MustStatus().Executed) {
		t.Fatalf("the delay is %s, and the replica has executed %s", st.Replica.Delay, st.Executed)
	}

	must(t, r.Replica.RemoveCopiedChannel(ctx)) // the delay of a donor is not kept
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	sameRows(t, p, r)
}

// A newer order or a crash can interrupt any step. Killing RESET REPLICA ALL or CHANGE REPLICATION SOURCE
// used to leave a channel that only another RESET or a restart repaired.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestFollowAfterInterruptedChannelChange(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	sources := []*mysqltest.Node{p, nodes[2]}
	must(t, nodes[2].Replica.Follow(mysqltest.Ctx(t, enough), p.Source(), false))
	ended := map[string]func(ctx, short context.Context, i int){
		"reset": func(_, short context.Context, _ int) { _ = r.Replica.ResetReplica(short) },
		"first follow": func(ctx, short context.Context, i int) {
			must(t, r.Replica.ResetReplica(ctx))
			_ = r.Replica.Follow(short, sources[i%2].Source(), true)
		},
		"repoint": func(_, short context.Context, i int) { _ = r.Replica.Follow(short, sources[(i+1)%2].Source(), true) },
	}
	for name, end := range ended {
		t.Run(name, func(t *testing.T) {
			for i := range 40 {
				ctx := mysqltest.Ctx(t, enough)
				if err := r.Replica.Follow(ctx, sources[i%2].Source(), true); err != nil {
					t.Fatalf("after %d times: %v", i, err)
				}
				short, cancel := context.WithTimeout(ctx, time.Duration(i)*time.Millisecond)
				end(ctx, short, i)
				cancel()
			}
		})
	}
}

// If the relay logs do not match the repository, an acker stays as it is, because it may hold the only
// copy of a transaction. Any other replica gets a new channel.
func TestFollowWithoutItsRelayLogs(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	must(t, r.Replica.Follow(ctx, p.Source(), true))
	must(t, r.Kill(ctx))
	logs, err := filepath.Glob(filepath.Join(r.Config.DataDir, "relay-bin.*"))
	must(t, err)
	for _, l := range logs {
		must(t, os.Remove(l))
	}
	must(t, r.Server.Start(ctx))
	if err := r.Replica.Follow(ctx, p.Source(), true); !flavor.Is(err, flavor.ChannelUnreadable) {
		t.Fatalf("an acker follows without its relay logs: %v", err)
	}
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	must(t, p.Insert(ctx, "after"))
	mysqltest.CaughtUp(t, p, r)
	must(t, r.Replica.Follow(ctx, p.Source(), true))
}

func TestFollowReportsUnreachableSource(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes[0]), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	wrong := p.Source()
	wrong.Password = "wrong"
	err := r.Replica.Follow(ctx, wrong, true)
	mustBe(t, err, mysqlctl.ErrNotConnected)
	if !strings.Contains(err.Error(), "1045") {
		t.Errorf("does not say why: %v", err)
	}
	must(t, r.Replica.Follow(ctx, p.Source(), true)) // the same place, another password
	nowhere := p.Source()
	nowhere.Port = 1
	mustBe(t, r.Replica.Follow(ctx, nowhere, false), mysqlctl.ErrNotConnected)
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	if r.MustStatus().ReplicaAck {
		t.Error("acknowledges unasked")
	}
}

// A full switchover between running servers, after which the old primary is a replica.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestPromoteAndDemote(t *testing.T) {
	nodes := mysqltest.Start(t, 3)
	a, b, c := mysqltest.Primary(t, 1, nodes...), nodes[1], nodes[2]
	ctx := mysqltest.Ctx(t, time.Minute)
	stop := load(t, a, 2)
	polltest.Eventually(t, enough, "load", func() bool { return a.Value("SELECT COUNT(*) > 20 FROM app.t") == "1" })
	start := time.Now()
	must(t, a.Primary.Fence(ctx))
	pos, err := b.Replica.SealReplica(ctx)
	must(t, err)
	t.Logf("fenced and sealed: %s", time.Since(start))
	// The rest may not have come yet: the old primary has all.
	must(t, b.Replica.Follow(ctx, a.Source(), true))
	mysqltest.CaughtUp(t, a, b)
	_, err = b.Replica.SealReplica(ctx)
	must(t, err)
	_, err = b.Replica.Drain(ctx)
	must(t, err)
	must(t, b.Primary.ConfigureSource(ctx, 1))
	must(t, c.Replica.Follow(ctx, b.Source(), true))
	must(t, b.Primary.OpenWrites(ctx))
	must(t, b.Primary.Barrier(ctx, 2, 1))
	t.Logf("open and settled: %s", time.Since(start))
	stop()
	must(t, b.Replica.ResetReplica(ctx))
	must(t, b.Replica.ResetReplica(ctx))
	if st := b.MustStatus(); st.Replica != nil || st.SuperReadOnly || !st.Source.On {
		t.Errorf("the new primary: %+v", st)
	}
	must(t, a.Replica.Follow(ctx, b.Source(), true))
	if st := a.MustStatus(); st.Source.Enabled || !st.SuperReadOnly || !st.ReplicaAck {
		t.Errorf("the old primary: %+v", st)
	}
	must(t, b.Insert(ctx, "on the new one"))
	sameRows(t, b, a, c)
	if !b.MustStatus().Executed.Contains(pos.All()) {
		t.Error("the new primary lacks what it had received")
	}
}

func TestALockedAccountKeepsAReplicaOut(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes[0]), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Primary.ConfigureSource(ctx, 0))
	const user, password = "ha_r_x", `it's "quoted" \ here`
	must(t, p.Accounts.EnsureReplicationAccount(ctx, user, password))
	made := p.MustStatus().Executed
	must(t, p.Accounts.EnsureReplicationAccount(ctx, user, password))
	if now := p.MustStatus().Executed; !now.Equal(made) {
		t.Errorf("an account that is right made GTIDs: %s", now.Minus(made))
	}
	src := p.Source()
	src.User, src.Password = user, password
	must(t, r.Replica.Follow(ctx, src, true))
	must(t, p.Primary.ConfigureSource(ctx, 1))
	mysqltest.CaughtUp(t, p, r)
	uuid := r.MustStatus().ServerUUID
	mustBe(t, r.Accounts.LockAccount(ctx, user, true), mysqlctl.ErrReadOnly)
	must(t, r.Accounts.LockAccount(ctx, user, false))

	if users, err := p.Accounts.ReplicationAccounts(ctx); err != nil || len(users) != 1 || users[0] != user {
		t.Errorf("replication accounts %v, %v", users, err)
	}
	// One that has logged in and asks for no binary log yet would do so after the lock.
	early := p.Session(user, password)
	must(t, p.Accounts.LockAccount(ctx, user, true))
	if users, err := p.Accounts.ReplicationAccounts(ctx); err != nil || len(users) != 0 {
		t.Errorf("replication accounts %v, %v", users, err)
	}
	within(t, 2*time.Second, "dump thread gone", func() { must(t, p.Primary.KillDump(ctx, uuid, user)) })
	must(t, p.Primary.KillDump(ctx, uuid, user))
	if _, err := early.ExecContext(ctx, "DO 1"); err == nil {
		t.Error("a session of a locked account goes on")
	}
	if st := p.MustStatus(); len(st.DumpThreads) != 0 {
		t.Errorf("still attached: %+v", st.DumpThreads)
	}
	answer := p.InsertWaiting("no replica acknowledges")
	polltest.Eventually(t, enough, "the replica is refused", func() bool {
		e := r.MustStatus().Replica.IOError
		return e.Class() == flavor.AccountLocked
	})
	before := p.MustStatus().Executed
	must(t, p.Accounts.EnsureReplicationAccount(ctx, user, password)) // locked, and right
	must(t, p.Accounts.LockAccount(ctx, user, true))
	must(t, p.Accounts.LockAccount(ctx, user, false))
	must(t, <-answer) // the replica came back by itself
	after := p.MustStatus().Executed.Minus(before)
	if after.Count() > 1 {
		t.Errorf("locks made GTIDs: %s", after)
	}
	must(t, p.Accounts.EnsureReplicationAccount(ctx, user, "another"))
	must(t, p.Accounts.EnsureReplicationAccount(ctx, user, "another"))
	// Half made: the coordinator has to see that it is not there yet.
	if _, err := p.Root.ExecContext(ctx, "REVOKE "+mysqltest.ByFlavor(t, "BACKUP_ADMIN", "CONNECTION ADMIN")+" ON *.* FROM '"+user+"'@'%'"); err != nil {
		t.Fatal(err)
	}
	if users, err := p.Accounts.ReplicationAccounts(ctx); err != nil || len(users) != 0 {
		t.Errorf("replication accounts %v, %v: one lacks a privilege", users, err)
	}
	must(t, p.Accounts.EnsureReplicationAccount(ctx, user, "another"))
	if users, err := p.Accounts.ReplicationAccounts(ctx); err != nil || len(users) != 1 {
		t.Errorf("replication accounts %v, %v", users, err)
	}
	if err := p.Accounts.LockAccount(ctx, "missing", false); err == nil {
		t.Error("an account that is not there was unlocked")
	}
	must(t, p.Accounts.LockAccount(ctx, "missing", true))
	mysqltest.CaughtUp(t, p, r)

	// A lock from when the replica was the primary: it cannot take it off itself.
	locked := func() string {
		users, err := r.Accounts.LockedAccounts(ctx)
		must(t, err)
		return strings.Join(users, " ")
	}
	must(t, r.Primary.OpenWrites(ctx))
	must(t, r.Accounts.LockAccount(ctx, user, true))
	must(t, r.Primary.Fence(ctx))
	if got := locked(); got != user {
		t.Errorf("locked on the replica: %q", got)
	}
	mustBe(t, r.Accounts.UnlockEverywhere(ctx, user), mysqlctl.ErrReadOnly)
	must(t, p.Accounts.UnlockEverywhere(ctx, user))
	mysqltest.CaughtUp(t, p, r)
	if got := locked(); got != "" {
		t.Errorf("still locked on the replica: %q", got)
	}

	// Without its account the replica cannot connect; that it is not to acknowledge
	// holds nevertheless.
	must(t, p.Primary.ConfigureSource(ctx, 0))
	_, err := p.Root.ExecContext(ctx, "DROP USER '"+user+"'@'%'")
	must(t, err)
	must(t, p.Primary.KillDump(ctx, uuid, ""))
	within(t, 5*time.Second, "the flag is off", func() { must(t, r.Replica.SetReplicaAck(ctx, false)) })
	if st := r.MustStatus(); st.ReplicaAck || st.ReplicaAckWanted || st.Replica.IOState != "Connecting" {
		t.Errorf("%+v", st)
	}
	mustBe(t, r.Accounts.EnsureReplicationAccount(ctx, "ha_r_y", "y"), mysqlctl.ErrReadOnly)
}

func TestEnsureSchemaAndAccounts(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, enough)
	mustBe(t, n.Tables.EnsureSchema(ctx, "one"), mysqlctl.ErrReadOnly)
	must(t, n.Primary.OpenWrites(ctx))
	must(t, n.Tables.EnsureSchema(ctx, "one"))
	before := n.MustStatus().Executed
	must(t, n.Tables.EnsureSchema(ctx, "one"))
	if now := n.MustStatus().Executed; !now.Equal(before) {
		t.Errorf("a schema that is there made GTIDs: %s", now.Minus(before))
	}
	mustBe(t, n.Tables.EnsureSchema(ctx, "two"), mysqlctl.ErrForeignCluster)
	if id, err := n.Tables.ClusterID(ctx); id != "one" || err != nil {
		t.Errorf("ClusterID = %q, %v", id, err)
	}
	must(t, n.Accounts.EnsureAccount(ctx, "person", "secret", "ALL ON app.*"))
	must(t, n.Accounts.EnsureAccount(ctx, "person", "secret", "ALL ON app.*"))
	if got := n.Rows("SHOW GRANTS FOR person"); !strings.Contains(got, "`app`.*") {
		t.Errorf("grants %s", got)
	}
}

// Relay logs stay short, because the receiver acknowledges nothing while the applier removes one.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestRelayLogsAreShort(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	const limit, row = 32 << 20, 12 << 20
	ctx := mysqltest.Ctx(t, time.Minute)
	p.Exec("CREATE TABLE app.big (v LONGBLOB)")
	mysqltest.CaughtUp(t, p, r)
	must(t, r.Replica.StopApplier(ctx))
	for range 4 {
		p.Exec(fmt.Sprintf("INSERT INTO app.big VALUES (REPEAT('x', %d))", row))
	}
	polltest.Eventually(t, enough, "all received", func() bool {
		st := r.MustStatus()
		return st.Executed.Union(st.Received).Contains(p.MustStatus().Executed)
	})
	files, err := filepath.Glob(filepath.Join(r.Config.DataDir, "relay-bin.0*"))
	must(t, err)
	total := int64(0)
	for _, name := range files {
		st, err := os.Stat(name)
		must(t, err)
		total += st.Size()
		if st.Size() > limit+row+1<<20 {
			t.Errorf("%s has %d bytes", name, st.Size())
		}
	}
	if total < 4*row {
		t.Errorf("%d bytes in %s", total, files)
	}
	r.Exec("START REPLICA SQL_THREAD")
	sameRows(t, p, r)
}

// Logins wait for the statement that disables the semi-sync source. Only a real server can tell whether that takes a
// second, so no other test runs beside this one.
//
//ha:run mysql=ci mysql-9=release alone
func TestFormerPrimaryDoesNotBlockLogins(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	a, b := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, a.Insert(ctx, "on the old one"))
	mysqltest.CaughtUp(t, a, b)
	must(t, a.Primary.Fence(ctx))
	_, err := b.Replica.SealReplica(ctx)
	must(t, err)
	must(t, a.Replica.Follow(ctx, b.Source(), true))
	ms := a.Value(`SELECT MAX(MAX_TIMER_WAIT) DIV 1000000000 FROM performance_schema.events_statements_summary_by_digest
 WHERE DIGEST_TEXT LIKE 'SET GLOBAL _rpl_semi_sync_source_enabled%OFF%' OR DIGEST_TEXT LIKE 'SET GLOBAL _rpl_semi_sync_master_enabled%OFF%'`)
	if took, err := time.ParseDuration(ms + "ms"); err != nil || took > 250*time.Millisecond {
		t.Errorf("it took %q ms", ms)
	}
}
