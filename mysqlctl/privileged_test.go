package mysqlctl_test

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// The steps share their servers, and depend on their order.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestAccountsThatIgnoreReadOnly(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has super_read_only")
	}
	nodes := mysqltest.Start(t, 4)
	mysqltest.Primary(t, 1, nodes[:2]...)
	nodes[0].Exec("GRANT ALL ON *.* TO site IDENTIFIED BY 'x'", "CREATE TABLE app.m (id INT) ENGINE=MyISAM")
	step := func(name string, run func(t *testing.T, p, r *mysqltest.Node)) {
		if !t.Run(name, func(t *testing.T) {
			mysqltest.CaughtUp(t, nodes[0].For(t), nodes[1].For(t))
			run(t, nodes[0].For(t), nodes[1].For(t))
		}) {
			t.FailNow()
		}
	}
	step("writers are found", testPrivilegedWrites)
	step("no-ops are removed", testRemoveNoOps)
	step("a drain leaves no-ops", testDrainLeavesNoOps)
	step("a busy applier passes them", testNoOpsUnderLoad)
	step("a copy notices shifted offsets", testShiftedOffsets)
	step("unverified data keep their mark", func(t *testing.T, _, r *mysqltest.Node) {
		must(t, datadir.Distrust(r.Config.DataDir, "mysqld crashed"))
		must(t, r.Replica.RemoveNoOps(mysqltest.Ctx(t, enough), logOwn(t, r, "FLUSH PRIVILEGES")))
		must(t, os.Remove(filepath.Join(r.Config.DataDir, statefile.Unverified.Name)))
	})
	step("a long statement passes them", testNoOpDuringDDL)
	step("a removal survives a crash", testInterruptedRemoval)
	step("a reader of the log is ended", testRemovalEndsDump)
	step("the log stays whole", func(t *testing.T, p, r *mysqltest.Node) {
		ctx, late := mysqltest.Ctx(t, enough), nodes[2].For(t)
		must(t, late.Replica.Follow(ctx, r.Source(), false))
		mysqltest.CaughtUp(t, p, late)
		wantSet(t, "a replica's replica", late.MustStatus().Executed, p.MustStatus().Executed)
		must(t, r.Kill(ctx))
		must(t, r.Start(ctx))
		must(t, r.Replica.Follow(ctx, p.Source(), true))
		const rows = "SELECT * FROM app.t ORDER BY id"
		if want := p.Rows(rows); late.Rows(rows) != want || r.Rows(rows) != want {
			t.Errorf("rows: %s and %s, want %s", r.Rows(rows), late.Rows(rows), want)
		}
	})
	step("an overtaken change is not repeated", func(t *testing.T, p, _ *mysqltest.Node) {
		testOvertaken(t, p, nodes[2].For(t), "ALTER TABLE app.m ADD INDEX (id)", "Waiting for table metadata lock")
		testOvertaken(t, p, nodes[3].For(t), "INSERT INTO app.m VALUES (1)", "Waiting for table level lock")
	})
	step("a switchover waits for its lock", testSlowWriteLock)
	step("a switchover stops them", testFenceAll)
}

func testPrivilegedWrites(t *testing.T, p, _ *mysqltest.Node) {
	ctx := mysqltest.Ctx(t, enough)
	p.Exec("CREATE ROLE boss", "GRANT ALL ON *.* TO boss", "GRANT boss TO byrole IDENTIFIED BY 'x'", "SET DEFAULT ROLE boss FOR byrole",
		"GRANT ALL ON app.* TO plain IDENTIFIED BY 'x'", "GRANT ALL ON *.* TO plain@'192.0.2.1' IDENTIFIED BY 'x'", "GRANT ALL ON *.* TO reader IDENTIFIED BY 'x'")
	const insert = "INSERT INTO app.t (v) VALUES ('x')"
	p.Exec(insert) // root, through the socket
	for user, statement := range map[string]string{"site": insert, "byrole": insert, "plain": insert, "reader": "SELECT * FROM app.t"} {
		_, err := p.Session(user, "x").ExecContext(ctx, statement)
		must(t, err)
	}
	changed, err := p.Monitor.PrivilegedWrites(ctx)
	must(t, err)
	if got := slices.Sorted(maps.Keys(changed)); len(got) != 2 || !strings.HasPrefix(got[0], "byrole@") || !strings.HasPrefix(got[1], "site@") {
		t.Errorf("writers: %v", changed)
	}
}

// logOwn runs statements on a replica, and returns their GTIDs.
func logOwn(t *testing.T, r *mysqltest.Node, statements ...string) gtid.Set {
	t.Helper()
	before := r.MustStatus()
	r.Exec(statements...)
	own := r.MustStatus().Executed.Minus(before.Executed).Only(before.ServerUUID)
	if own.IsEmpty() {
		t.Fatalf("%v logged nothing", statements)
	}
	return own
}

func testRemoveNoOps(t *testing.T, p, r *mysqltest.Node) {
	ctx, purged := mysqltest.Ctx(t, enough), r.MustStatus().Purged
	for _, meanwhile := range []func(){
		func() {},
		func() { r.Exec("ANALYZE TABLE app.t", "FLUSH LOGS", "OPTIMIZE TABLE app.t", "FLUSH STATUS") },
		func() { must(t, p.Insert(ctx, "refused")); r.AwaitApplierError() },
		func() { p.Exec("CREATE USER next"); r.AwaitApplierError() },
		func() { r.Exec("STOP SLAVE"); _ = r.Replica.Follow(ctx, p.Source(), true) }, // the source refuses its position
	} {
		own := logOwn(t, r, "FLUSH PRIVILEGES")
		meanwhile()
		must(t, r.Replica.RemoveNoOps(ctx, own))
		must(t, r.Replica.RemoveNoOps(ctx, own))
		must(t, r.Replica.Follow(ctx, p.Source(), true))
		must(t, p.Insert(ctx, "after"))
		mysqltest.CaughtUp(t, p, r)
		wantSet(t, "executed", r.MustStatus().Executed, p.MustStatus().Executed)
		wantSet(t, "purged", r.MustStatus().Purged, purged)
	}
}

// Only the coordinator knows whether a GTID may disappear.
func testDrainLeavesNoOps(t *testing.T, p, r *mysqltest.Node) {
	ctx := mysqltest.Ctx(t, enough)
	own := logOwn(t, r, "FLUSH PRIVILEGES")
	must(t, p.Insert(ctx, "only in the relay log"))
	r.AwaitApplierError()
	_, err := r.Replica.SealReplica(ctx)
	must(t, err)
	_, err = r.Replica.Drain(ctx)
	mustBe(t, err, mysqlctl.ErrApplier)
	must(t, r.Replica.RemoveNoOps(ctx, own))
	executed, err := r.Replica.Drain(ctx)
	must(t, err)
	wantSet(t, "drained", executed, p.MustStatus().Executed)
	must(t, r.Replica.Follow(ctx, p.Source(), true))
}

func relax(t *testing.T, r *mysqltest.Node) {
	t.Helper()
	polltest.Eventually(t, enough, "gtid_strict_mode is off", func() bool {
		must(t, r.Replica.RelaxOrder(t.Context()))
		return !r.MustStatus().EnforcesOrder
	})
}

func testNoOpsUnderLoad(t *testing.T, p, r *mysqltest.Node) {
	r.Exec("STOP SLAVE", "SET GLOBAL slave_parallel_threads = 8", "START SLAVE")
	relax(t, r)
	var writers sync.WaitGroup
	var done atomic.Bool
	stop := func() { done.Store(true); writers.Wait() }
	defer stop()
	for range 8 {
		writers.Go(func() {
			for ; !done.Load(); time.Sleep(20 * time.Millisecond) {
				if err := p.Insert(t.Context(), "busy"); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for range 5 {
		relax(t, r)
		own := logOwn(t, r, slices.Repeat([]string{"FLUSH PRIVILEGES", "DO SLEEP(0.01)", "FLUSH STATUS", "FLUSH BINARY LOGS"}, 3)...)
		ctx, err := mysqltest.Ctx(t, enough), mysqlctl.ErrApplierBusy
		must(t, p.Insert(ctx, "behind the statements"))
		mysqltest.CaughtUp(t, p, r)
		for errors.Is(err, mysqlctl.ErrApplierBusy) {
			err = r.Replica.RemoveNoOps(ctx, own)
		}
		must(t, err)
	}
	stop()
	mysqltest.CaughtUp(t, p, r)
	wantSet(t, "executed", r.MustStatus().Executed, p.MustStatus().Executed)
}

func testNoOpDuringDDL(t *testing.T, p, r *mysqltest.Node) {
	relax(t, r)
	ctx, reader := mysqltest.Ctx(t, enough), r.Session("site", "x")
	_, err := reader.ExecContext(ctx, "LOCK TABLES app.m READ")
	must(t, err)
	p.Exec("ALTER TABLE app.m ADD INDEX (id)")
	awaitState(t, r, "Waiting for table metadata lock")
	own := logOwn(t, r, "FLUSH PRIVILEGES")
	mustBe(t, r.Replica.RemoveNoOps(ctx, own), mysqlctl.ErrApplierBusy)
	mysqltest.DiscardSession(reader)
	mysqltest.CaughtUp(t, p, r)
	must(t, r.Replica.RemoveNoOps(ctx, own))
	wantSet(t, "executed", r.MustStatus().Executed, p.MustStatus().Executed)
	if got, want := r.Rows("SHOW CREATE TABLE app.m"), p.Rows("SHOW CREATE TABLE app.m"); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func testShiftedOffsets(t *testing.T, _, r *mysqltest.Node) {
	active := func() string {
		_, newest, err := r.Binlogs.BinlogSpan()
		must(t, err)
		return filepath.Base(newest.Path)
	}
	shifted, own, before := r.Files.WatchRewrites(), logOwn(t, r, "FLUSH PRIVILEGES"), active()
	if shifted(before) {
		t.Error("an offset has shifted without a rewrite")
	}
	must(t, r.Replica.RemoveNoOps(mysqltest.Ctx(t, enough), own))
	if !shifted(before) || shifted(active()) {
		t.Errorf("shifted: %v in the rewritten log, and %v in the new one", shifted(before), shifted(active()))
	}
}

func testInterruptedRemoval(t *testing.T, p, r *mysqltest.Node) {
	purged := r.MustStatus().Purged
	for _, c := range []struct {
		name       string
		mysqldDies bool
		reach      func(files []string, restart string)
	}{
		{"before the reset", false, func([]string, string) {}},
		{"after the reset", false, func(_ []string, restart string) { r.Exec(restart) }},
		{"before the reset", true, func([]string, string) {}},
		{"while logs are deleted", true, func(files []string, _ string) { r.Exec("FLUSH LOCAL ENGINE LOGS"); must(t, os.Remove(files[0])) }},
		{"before the GTIDs are set", true, func([]string, string) { r.Exec("RESET MASTER") }},
		{"while logs are put back", true, func(files []string, restart string) {
			r.Exec(restart)
			dir, name := filepath.Split(files[len(files)-1])
			must(t, os.Link(dir+".ha_kept."+name, dir+name))
		}},
	} {
		t.Logf("%s; mysqld dies: %v", c.name, c.mysqldDies)
		relax(t, r)
		ctx, own := mysqltest.Ctx(t, 2*enough), logOwn(t, r, "FLUSH PRIVILEGES")
		must(t, p.Insert(ctx, "behind the statement"))
		mysqltest.CaughtUp(t, p, r)
		must(t, r.Replica.StopApplier(ctx))
		must(t, p.Insert(ctx, "only in the relay log"))
		files, restart, err := r.BeginRemoval(ctx, own)
		must(t, err)
		if c.reach(files, restart); c.mysqldDies {
			must(t, r.Kill(ctx))
			err = r.Start(ctx)
		} else {
			_, err = r.Adopt(ctx)
		}
		must(t, err)
		if left, _ := filepath.Glob(filepath.Dir(files[0]) + "/.ha_kept.*"); len(left) > 0 {
			t.Errorf("left behind: %v", left)
		}
		must(t, r.Replica.RemoveNoOps(ctx, own))
		executed, err := r.Replica.Drain(ctx)
		must(t, err)
		wantSet(t, "executed", executed, p.MustStatus().Executed)
		wantSet(t, "purged", r.MustStatus().Purged, purged)
		must(t, r.Replica.Follow(ctx, p.Source(), true))
	}
}

// The archive waits at the start of such a statement. It must not get the rest when the GTID names another transaction.
func testRemovalEndsDump(t *testing.T, p, r *mysqltest.Node) {
	ctx, own := mysqltest.Ctx(t, enough), logOwn(t, r, "FLUSH PRIVILEGES")
	removed := false
	err := r.Binlogs.Dump(ctx, p.MustStatus().Executed, func(e binlog.Event) error {
		if removed {
			t.Error("an event arrived after the removal")
		} else if removed = e.Begins != nil; removed {
			must(t, r.Replica.RemoveNoOps(ctx, own))
		}
		return nil
	})
	if !removed {
		t.Fatal(err)
	}
}

func awaitState(t *testing.T, n *mysqltest.Node, state string) {
	t.Helper()
	polltest.Eventually(t, enough, state, func() bool {
		return n.Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = ?", state) != "0"
	})
}

func testOvertaken(t *testing.T, p, r *mysqltest.Node, change, state string) {
	ctx := mysqltest.Ctx(t, enough)
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	mysqltest.CaughtUp(t, p, r)
	reader := r.Session("site", "x")
	_, err := reader.ExecContext(ctx, "LOCK TABLES app.m READ")
	must(t, err)
	p.Exec(change)
	awaitState(t, r, state)
	own := logOwn(t, r, "FLUSH PRIVILEGES")
	mysqltest.DiscardSession(reader)
	t.Log(r.AwaitApplierError())
	_, err = r.Replica.Drain(ctx) // starts the applier again
	mustBe(t, err, mysqlctl.ErrApplier)
	must(t, r.Replica.RelaxOrder(ctx))
	if !r.MustStatus().EnforcesOrder {
		t.Error("the applier may repeat the change")
	}
	mustBe(t, r.Replica.RemoveNoOps(ctx, own), binlog.ErrNotRemovable)
}

// Once the server is read-only, the limit for the clients that block that no longer applies.
func testSlowWriteLock(t *testing.T, p, _ *mysqltest.Node) {
	const within = 2 * time.Second
	ctx, site, done := mysqltest.Ctx(t, enough), p.Session("site", "x"), make(chan error, 1)
	must(t, p.Primary.Fence(ctx))
	_, err := site.ExecContext(ctx, "LOCK TABLES app.t WRITE")
	must(t, err)
	go func() { done <- p.Primary.FenceAll(ctx, within) }()
	awaitState(t, p, "Waiting for backup lock")
	time.Sleep(within)
	mysqltest.DiscardSession(site)
	must(t, <-done)
	must(t, p.Primary.OpenWrites(ctx))
}

func testFenceAll(t *testing.T, p, r *mysqltest.Node) {
	ctx, site, done := mysqltest.Ctx(t, enough), p.Session("site", "x"), make(chan error, 1)
	fenceAndWrite := func() gtid.Set {
		must(t, p.Primary.FenceAll(ctx, enough))
		final := p.MustStatus().Executed
		go func() {
			_, err := site.ExecContext(ctx, "INSERT INTO app.t (v) VALUES ('late')")
			done <- err
		}()
		awaitState(t, p, "Waiting for backup lock")
		return final
	}
	fenceAndWrite()
	must(t, p.Primary.OpenWrites(mysqltest.Ctx(t, 3*time.Second)))
	must(t, <-done)

	final := fenceAndWrite()
	mysqltest.CaughtUp(t, p, r)
	must(t, r.Replica.ResetReplica(ctx))
	must(t, p.Replica.Follow(ctx, r.Source(), false))
	if <-done == nil {
		t.Error("a write succeeded on the former primary")
	}
	wantSet(t, "the former primary", p.MustStatus().Executed, final)

	must(t, p.Replica.RemoveNoOps(ctx, logOwn(t, p, "FLUSH PRIVILEGES")))
	wantSet(t, "it keeps what it wrote as the primary", p.MustStatus().Executed, final)
	own := logOwn(t, p, "FLUSH PRIVILEGES")
	p.Exec("INSERT INTO app.t (v) VALUES ('errant')", "FLUSH PRIVILEGES")
	mustBe(t, p.Replica.RemoveNoOps(ctx, own), binlog.ErrNotRemovable)

	own = logOwn(t, r, "FLUSH PRIVILEGES") // what follows it may hide a transaction that the applier has left out
	r.Exec("SET STATEMENT server_id = 99 FOR FLUSH STATUS")
	mustBe(t, r.Replica.RemoveNoOps(ctx, own), binlog.ErrNotRemovable)
}
