package node

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"ha/agent/node/lease"
	"ha/agent/node/mysqld"
	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// A cluster is bootstrapped, grown and failed over under load. Then the diverged old primary is rebuilt.
func TestRealFailover(t *testing.T) {
	c := newCell(t, 3)
	a, b, d := c.nodes[0], c.nodes[1], c.nodes[2]
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)")
	a.must(raftfsm.Order{Op: raftfsm.OpAccounts, Accounts: []raftfsm.Account{{User: "ha_r_n1", Password: "x"}}})
	for _, r := range []*cellNode{b, d} {
		r.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source(), Ack: true})
	}
	a.must(raftfsm.Order{Op: raftfsm.OpSetAcks, K: 1})
	acks := []string{b.uuid(), d.uuid()}
	a.must(raftfsm.Order{Op: raftfsm.OpBarrier, Allowed: acks})
	polltest.Eventually(t, 5*time.Second, "reported", func() bool {
		r, rb := a.report(), b.report()
		return r.SourceOn && r.WaitFor == 1 && len(r.Attached) == 2 && len(r.Accounts) == 1 && r.LeaseEpoch == 1 && r.ClusterOnDisk == "c1" &&
			rb.Replica != nil && rb.Replica.Ack && rb.Replica.AckWanted && rb.Replica.IORunning && rb.Replica.Silence < time.Second
	})

	w := write(t, a.App, 8)
	polltest.Eventually(t, 10*time.Second, "load", func() bool { return w.count.Load() > 200 })

	// TestExitIsReportedAtOnce checks how soon.
	a.Signal(syscall.SIGKILL)
	polltest.Eventually(t, 5*time.Second, "exit reported", func() bool { return a.report().Mysqld == raftfsm.MysqldDown })
	// The dead primary's position is read offline; its mysqld stays down.
	dead := a.must(raftfsm.Order{Op: raftfsm.OpSeal, Former: true})
	if dead.Running || a.Process.Alive() || dead.ServerUUID == "" {
		t.Errorf("%+v", dead)
	}

	began := time.Now()
	sb := b.must(raftfsm.Order{Op: raftfsm.OpSeal})
	sd := d.must(raftfsm.Order{Op: raftfsm.OpSeal})
	best, other := b, d
	if sd.Executed.Union(sd.Received).Minus(sb.Executed.Union(sb.Received)).Count() > 0 {
		best, other = d, b
	}
	prepared := best.must(raftfsm.Order{Op: raftfsm.OpPrepare})
	if !prepared.Executed.Contains(sb.Position().Union(sd.Position())) {
		t.Errorf("drained only %s", prepared.Executed)
	}
	c.promoteNext(best, 1, other)
	t.Logf("failed over in %s", time.Since(began))
	w.stop()
	if lost := w.lost(t, best); lost > 0 {
		t.Errorf("%d of %d acknowledged rows lost", lost, w.count.Load())
	}
	if err := best.Insert(mysqltest.Ctx(t, 5*time.Second), "after"); err != nil {
		t.Error(err)
	}
	polltest.Eventually(t, 5*time.Second, "old channel removed", func() bool { return best.report().Replica == nil })

	if mysqltest.OnMariaDB(t) { // the rest needs CLONE
		return
	}
	// The old primary comes back by order only, and is made to diverge.
	polltest.Eventually(t, 5*time.Second, "settled", func() bool { return other.report().Replica != nil })
	if a.Process.Alive() {
		t.Fatal("the former primary was started without an order")
	}
	back := a.must(raftfsm.Order{Op: raftfsm.OpStart})
	if !back.Running || !back.Executed.Contains(dead.Executed) {
		t.Errorf("%+v; sealed with %s", back, dead.Executed)
	}
	a.Exec("SET GLOBAL super_read_only = OFF", "INSERT INTO app.t (v) VALUES ('errant')")
	polltest.Eventually(t, 20*time.Second, "closed again", func() bool {
		st, err := a.Monitor.Status(mysqltest.Ctx(t, time.Second))
		return err == nil && st.SuperReadOnly && a.n.fence.Armed() == 0 && a.report().Mysqld == raftfsm.MysqldRunning
	})
	if a.Rows(allRows) == best.Rows(allRows) {
		t.Fatal("it has not diverged")
	}
	uuid := a.uuid()
	a.must(raftfsm.Order{Op: raftfsm.OpRebuild, Lease: 77, Source: other.source()})
	a.rebuilt(77)
	a.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: best.source(), Ack: true})
	mysqltest.CaughtUp(t, best.Node, a.Node)
	if a.Rows(allRows) != best.Rows(allRows) || other.Rows(allRows) != best.Rows(allRows) {
		t.Error("rows differ")
	}
	if a.uuid() == uuid || a.uuid() == other.uuid() {
		t.Errorf("server_uuid %s is an old one", a.uuid())
	}
	if got := a.n.tokens.Now().Role; got != lease.RoleReplica {
		t.Errorf("role %s", got)
	}
}

// rebuilt waits for a copy under a lease, has it put in place, and waits for the end.
func (m *cellNode) rebuilt(lease uint64) {
	m.cell.t.Helper()
	swapped := false
	polltest.Eventually(m.cell.t, time.Minute, "rebuilt", func() bool {
		r := m.report().Rebuild
		if r != nil && r.Err != "" {
			m.cell.t.Fatal(r.Err)
		}
		if r != nil && r.Phase == raftfsm.CopyReady && !swapped {
			swapped = true
			m.must(raftfsm.Order{Op: raftfsm.OpSwap, Lease: lease})
		}
		return r != nil && r.Done
	})
}

// Data that mysqld does not start on are replaced by way of a temporary server.
//
//ha:run mysql=ci mysql-9=release
func TestRealRebuildOfBrokenData(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there is no CLONE")
	c := newCell(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)", "INSERT INTO app.t (v) VALUES ('one'), ('two')")
	b.stop()
	if err := b.Kill(mysqltest.Ctx(t, 10*time.Second)); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(b.Config.DataDir, "ibdata1"), 4096); err != nil {
		t.Fatal(err)
	}
	b.cfg.Scratch = func(dir string) *mysqld.Server {
		conf := b.Config
		conf.DataDir = dir
		conf.Socket, conf.PidFile, conf.LogFile = conf.Socket+"2", conf.PidFile+"2", conf.LogFile+"2"
		conf.Options = append(slices.Clone(conf.Options), "--skip-networking")
		return mysqld.Of(mysqlctl.New(conf, nil))
	}
	b.begin()
	polltest.Eventually(t, 30*time.Second, "does not start", func() bool { return b.report().MysqldErr != "" })
	b.must(raftfsm.Order{Op: raftfsm.OpRebuild, Lease: 77, Source: a.source()})
	b.rebuilt(77)
	b.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source(), Ack: true})
	mysqltest.CaughtUp(t, a.Node, b.Node)
	if a.Rows(allRows) != b.Rows(allRows) {
		t.Error("rows differ")
	}
	// The position of the broken data is unknown, and the order required none.
	polltest.Eventually(t, 30*time.Second, "no leftovers", func() bool {
		left, _ := filepath.Glob(b.Config.DataDir + ".*")
		return len(left) == 0
	})
}

// A replica that is sealed under load acknowledges nothing more, and its position includes every
// acknowledged row.
func TestRealSealUnderLoad(t *testing.T) {
	c := newCell(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)")
	b.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source(), Ack: true})
	a.must(raftfsm.Order{Op: raftfsm.OpSetAcks, K: 1})
	a.must(raftfsm.Order{Op: raftfsm.OpBarrier, Allowed: []string{b.uuid()}})
	w := write(t, a.App, 8)
	for round := range 3 {
		before := w.count.Load()
		polltest.Eventually(t, 10*time.Second, "load", func() bool { return w.count.Load() > before+100 })
		sealed := b.must(raftfsm.Order{Op: raftfsm.OpSeal})
		if !sealed.Running {
			t.Errorf("%+v", sealed)
		}
		listsWaitingCommits := mysqltest.OnMariaDB(t) // in the primary's executed set
		if st := a.MustStatus(); !listsWaitingCommits && !sealed.Position().Contains(committed(st.Executed, a.uuid())) {
			t.Errorf("round %d: acknowledged and not sealed: %s", round, st.Executed.Minus(sealed.Position()))
		}
		b.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source(), Ack: true})
	}
	// The primary is sealed alive, under load; then it is the primary again.
	sealed := a.must(raftfsm.Order{Op: raftfsm.OpSeal, Former: true})
	if !sealed.Running || !a.MustStatus().SuperReadOnly {
		t.Errorf("%+v", sealed)
	}
	if n := w.count.Load(); !sealed.Executed.Contains(a.MustStatus().Executed) {
		t.Errorf("%d: committed after the seal: %s", n, a.MustStatus().Executed.Minus(sealed.Executed))
	}
	c.promoteNext(a, 1, b)
	w.stop()
	if lost := w.lost(t, a); lost > 0 {
		t.Errorf("%d rows lost", lost)
	}
}

// committed returns the transactions that originated on the primary.
func committed(set gtid.Set, uuid string) gtid.Set { return set.Only(uuid) }

// A primary without its ackers is sealed by SIGKILL, and a barrier that hangs
// does not delay that.
func TestRealSealOfAStarvedPrimary(t *testing.T) {
	c := newCell(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)")
	b.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source(), Ack: true})
	a.must(raftfsm.Order{Op: raftfsm.OpSetAcks, K: 1})
	a.must(raftfsm.Order{Op: raftfsm.OpBarrier, Allowed: []string{b.uuid()}})
	executed := a.MustStatus().Executed
	b.must(raftfsm.Order{Op: raftfsm.OpSeal})
	answer := a.InsertWaiting("never acknowledged")

	barrier := make(chan raftfsm.Answer, 1)
	go func() { barrier <- a.order(raftfsm.Order{Op: raftfsm.OpBarrier, Allowed: []string{b.uuid()}}) }()
	polltest.Eventually(t, 5*time.Second, "the barrier waits", func() bool { return a.MustStatus().Waiting >= 2 })
	polltest.Eventually(t, 5*time.Second, "waiting is reported", func() bool { return a.report().Waiting >= 2 && a.report().WaitingFor > 0 })

	began := time.Now()
	sealed := a.must(raftfsm.Order{Op: raftfsm.OpSeal, Former: true})
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("the seal took %s", took)
	}
	if got := <-barrier; got.OK {
		t.Errorf("barrier: %+v", got)
	}
	if err := <-answer; err == nil {
		t.Error("the row was acknowledged")
	}
	if sealed.Running || a.Process.Alive() || !sealed.Executed.Contains(executed) {
		t.Errorf("%+v", sealed)
	}
}

// A statement that hangs on a lock is ended by a newer order.
func TestRealSupersede(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "the test blocks ALTER USER through MySQL's grant tables")
	c := newCell(t, 1)
	a := c.nodes[0]
	c.promoteNext(a, 0)
	ctx := mysqltest.Ctx(t, time.Minute)
	locker, err := a.Root.Conn(ctx)
	if err != nil {
		t.Fatal(err)
	}
	defer locker.Close()
	if _, err := locker.ExecContext(ctx, "LOCK TABLES mysql.db READ"); err != nil {
		t.Fatal(err)
	}
	lockOut := make(chan raftfsm.Answer, 1)
	go func() { lockOut <- a.order(raftfsm.Order{Op: raftfsm.OpLockOut, Account: mysqltest.ReplUser}) }()
	hangs := "SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_STATE = 'Waiting for table metadata lock'"
	polltest.Eventually(t, 5*time.Second, "ALTER USER hangs", func() bool { return a.Value(hangs) == "1" })
	began := time.Now()
	a.must(raftfsm.Order{Op: raftfsm.OpBarrier})
	if took := time.Since(began); took > time.Second {
		t.Errorf("the barrier waited %s", took)
	}
	if got := <-lockOut; got.OK || got.Code != coded.CodeStaleToken {
		t.Errorf("%+v", got)
	}
	if a.Value(hangs) != "0" || a.Value("SELECT account_locked FROM mysql.user WHERE User = ?", mysqltest.ReplUser) != "N" {
		t.Error("ALTER USER is still there, or took effect")
	}
}

// A frozen mysqld is reported as hung, and a seal kills it.
func TestRealFrozenPrimary(t *testing.T) {
	c := newCell(t, 1)
	a := c.nodes[0]
	c.promoteNext(a, 0)
	a.Freeze()
	polltest.Eventually(t, 5*time.Second, "hung", func() bool {
		return a.report().Mysqld == raftfsm.MysqldHung && a.report().HungFor > 1500*time.Millisecond
	})
	began := time.Now()
	sealed := a.must(raftfsm.Order{Op: raftfsm.OpSeal, Former: true})
	if took := time.Since(began); took > 3*time.Second {
		t.Errorf("took %s", took)
	}
	if sealed.Running || sealed.Executed.IsEmpty() {
		t.Errorf("%+v", sealed)
	}
}

// An agent that is restarted under its lease changes nothing for clients; one
// without grants closes the server when the lease ends.
func TestRealAgentRestart(t *testing.T) {
	c := newCell(t, 1)
	a := c.nodes[0]
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)")
	w := write(t, a.App, 2)
	pid := a.Process.PID()
	a.stop()
	a.begin()
	polltest.Eventually(t, 10*time.Second, "load goes on", func() bool {
		return a.report().LeaseEpoch == 1 && w.count.Load() > 50
	})
	if w.failed.Load() > 0 || a.Process.PID() != pid {
		t.Errorf("clients noticed: %d errors", w.failed.Load())
	}
	c.mu.Lock()
	c.silent = true
	c.mu.Unlock()
	began := time.Now()
	polltest.Eventually(t, 8*time.Second, "fenced", func() bool { return a.MustStatus().SuperReadOnly })
	if took := time.Since(began); took > testLease+time.Second {
		t.Errorf("fenced after %s", took)
	}
	w.stop()
	if a.Process.PID() != pid {
		t.Error("mysqld was killed though it could be closed")
	}
	// Without a lease the next agent finds it closed, and leaves it so.
	a.stop()
	a.begin()
	if !a.MustStatus().SuperReadOnly {
		t.Error("open")
	}
}

// The cost of monitoring an idle server.
func TestRealIdleCost(t *testing.T) {
	c := newCell(t, 1)
	a := c.nodes[0]
	c.promoteNext(a, 0)
	polltest.Eventually(t, 5*time.Second, "settled", func() bool { return a.report().LeaseEpoch == 1 })
	const window = 4 * time.Second
	before := cpu(t)
	<-time.After(window)
	cost := (cpu(t) - before).Seconds() / window.Seconds() * 100
	t.Logf("%.2f %% of a core", cost)
	if cost > 2 && !raceEnabled {
		t.Errorf("%.2f %% of a core", cost)
	}
}

func cpu(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// A replica's binary log stays short under load, so that the others can attach at once when it is promoted.
func TestRealReplicaKeepsItsBinlogShort(t *testing.T) {
	c := newCell(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	c.promoteNext(a, 0)
	b.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source(), Ack: true})
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v LONGBLOB)")
	size := func(m *cellNode) int64 {
		n, err := m.Binlogs.BinlogSize()
		if err != nil {
			t.Fatal(err)
		}
		return n
	}
	for size(a) <= 2*binlogLong {
		a.Exec("INSERT INTO app.t (v) VALUES (REPEAT('x', 4 << 20))")
	}
	mysqltest.CaughtUp(t, a.Node, b.Node)
	polltest.Eventually(t, 10*time.Second, "a short binary log", func() bool { return size(b) < binlogLong })
	if size(a) <= 2*binlogLong {
		t.Errorf("the primary's is of %d bytes", size(a))
	}
	if !b.MustStatus().Executed.Equal(a.MustStatus().Executed) {
		t.Errorf("%s has %s, not %s", b.cfg.ID, b.MustStatus().Executed, a.MustStatus().Executed)
	}
}

// MariaDB shows the GTID of a transaction once the applier has logged it. The commit can follow much later: on a slow
// disk, or, as here, if it waits for an acknowledgement.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestRealPromotionWaitsForTheLastCommit(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL reports a transaction after its commit")
	}
	c := newCell(t, 2)
	a, b := c.nodes[0], c.nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)")
	b.must(raftfsm.Order{Op: raftfsm.OpFollow, Source: a.source()})
	mysqltest.CaughtUp(t, a.Node, b.Node)
	b.inMaintenance.Store(true) // otherwise the node may turn that off before the promotion
	b.Exec("SET GLOBAL rpl_semi_sync_master_enabled = ON")
	if err := a.Insert(ctx, "last"); err != nil {
		t.Fatal(err)
	}
	last := a.MustStatus().Executed
	logged := a.Value("SELECT @@gtid_binlog_pos")
	polltest.Eventually(t, 10*time.Second, "the row is logged", func() bool { return b.Value("SELECT @@gtid_binlog_pos") == logged })
	if sealed := b.must(raftfsm.Order{Op: raftfsm.OpSeal}); sealed.Executed.Contains(last) || !sealed.Position().Contains(last) {
		t.Errorf("%s must count as received, and not as executed: %+v", last, sealed)
	}

	promoted := make(chan raftfsm.Answer, 1)
	go func() {
		answer := b.order(raftfsm.Order{Op: raftfsm.OpPrepare})
		if answer.OK {
			c.mu.Lock()
			c.epoch, c.primary = c.epoch+1, b.cfg.ID
			c.mu.Unlock()
			answer = b.order(raftfsm.Order{Op: raftfsm.OpPromote, K: 1})
		}
		promoted <- answer
	}()
	time.Sleep(1500 * time.Millisecond)
	if !b.MustStatus().ReadOnly {
		t.Errorf("the new primary accepts writes, and shows %s of 1 rows", b.Value("SELECT COUNT(*) FROM app.t"))
	}
	// This releases the applier. Nothing may wait to see the setting, because the promotion then turns it on again.
	b.Exec("SET GLOBAL rpl_semi_sync_master_enabled = OFF")
	if answer := <-promoted; !answer.OK {
		t.Fatalf("%+v", answer)
	}
	if rows := b.Value("SELECT COUNT(*) FROM app.t"); rows != "1" {
		t.Errorf("the new primary has %s rows", rows)
	}
}

// A restarted agent can miss a mysqld that its predecessor has only just spawned. The order to truncate then adopts it.
func TestRealStartAdoptsUnnoticedServer(t *testing.T) {
	c := newCell(t, 1)
	a, ctx := c.nodes[0], mysqltest.Ctx(t, time.Minute)
	c.promoteNext(a, 0)
	if err := a.Kill(ctx); err != nil {
		t.Fatal(err)
	}
	if err := mysqltest.Wrap(t, a.Config).Start(ctx); err != nil {
		t.Fatal(err)
	}
	c.mu.Lock()
	c.epoch, c.primary = c.epoch+1, "another"
	c.mu.Unlock()
	a.must(raftfsm.Order{Op: raftfsm.OpStart, Truncate: true})
}
