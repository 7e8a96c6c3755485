package mysqlctl_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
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

// loneMariaDB returns a MariaDB primary without an acker, on which commits wait after stall has been called.
func loneMariaDB(t *testing.T) *mysqltest.Node {
	t.Helper()
	if !mysqltest.OnMariaDB(t) {
		t.Skip("only MariaDB truncates its own binary log")
	}
	return mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
}

// stall commits some rows, makes further commits wait, and returns the transactions that a successor would have.
func stall(t *testing.T, n *mysqltest.Node) gtid.Set {
	t.Helper()
	ctx := mysqltest.Ctx(t, enough)
	for range 3 {
		must(t, n.Insert(ctx, "acknowledged"))
	}
	must(t, n.Primary.ConfigureSource(ctx, 1))
	return n.MustStatus().Executed
}

// loggedBeyond waits until a server has logged count transactions that are not in keep.
func loggedBeyond(t *testing.T, n *mysqltest.Node, keep gtid.Set, count uint64) {
	t.Helper()
	polltest.Eventually(t, enough, "the commits are logged", func() bool {
		set, _, err := binlog.ReadEnd(lastBinlog(t, n))
		return err == nil && set.Beyond(keep).Count() == count
	})
}

func unverified(n *mysqltest.Node) bool {
	_, err := os.Stat(filepath.Join(n.Config.DataDir, statefile.Unverified.Name))
	return err == nil
}

// wantRows checks that a started server has count rows with the value v, and is errant exactly if there are any.
func wantRows(t *testing.T, n *mysqltest.Node, keep gtid.Set, v, count string) {
	t.Helper()
	got, extra := n.Value("SELECT COUNT(*) FROM app.t WHERE v LIKE ?", v+"%"), n.MustStatus().Executed.Beyond(keep)
	if got != count || extra.IsEmpty() != (count == "0") {
		t.Errorf("%s rows, want %s; errant: %q", got, count, extra)
	}
}

//ha:run mariadb=ci mariadb-11.8=release
func TestRollbackOnlyAtThePlannedStart(t *testing.T) {
	n := loneMariaDB(t)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	crash := func(v string) gtid.Set {
		must(t, n.Primary.OpenWrites(ctx))
		keep := stall(t, n)
		n.InsertWaiting(v)
		loggedBeyond(t, n, keep, 1)
		// An agent that restarts now sees the waiting commit as executed.
		_, err := mysqlctl.New(n.Config, nil).Adopt(ctx)
		must(t, err)
		must(t, n.Kill(ctx))
		return keep
	}
	plan := func(ctx context.Context, s *mysqlctl.Server, keep gtid.Set) {
		t.Helper()
		if cut, err := s.TruncateBinlog(ctx, keep); err != nil || !cut.AtStart || cut.Transactions != 1 {
			t.Fatalf("%+v, %v", cut, err)
		}
	}

	keep := crash("order ended")
	order, cancel := context.WithCancel(ctx)
	plan(order, n.Server, keep)
	cancel()
	must(t, n.Start(ctx))
	wantRows(t, n, keep, "order ended", "1")

	keep = crash("agent restarted")
	plan(ctx, mysqlctl.New(n.Config, nil), keep)
	must(t, n.Start(ctx))
	wantRows(t, n, keep, "agent restarted", "1")

	keep = crash("planned again")
	plan(ctx, mysqlctl.New(n.Config, nil), keep)
	plan(ctx, n.Server, keep)
	_, err := n.Files.OfflinePosition()
	mustBe(t, err, binlog.ErrUnreadable)
	must(t, n.Start(ctx))
	wantRows(t, n, keep, "planned again", "0")

	keep = crash("next start")
	must(t, n.Start(ctx))
	wantRows(t, n, keep, "next start", "1")
	if unverified(n) {
		t.Error("the data are marked as unverified")
	}
}

//ha:run mariadb=ci mariadb-11.8=release
func TestRollbackSpansFiles(t *testing.T) {
	n := loneMariaDB(t)
	rollBackAcrossFiles(t, n)
	if unverified(n) {
		t.Error("the data are marked as unverified")
	}
}

//ha:run mariadb=ci mariadb-11.8=release
func TestRollbackLeavesOnlyTheEarlierDoubt(t *testing.T) {
	n := loneMariaDB(t)
	const earlier = "an earlier reason"
	must(t, datadir.Distrust(n.Config.DataDir, earlier))
	rollBackAcrossFiles(t, n)
	if mark, _ := datadir.ReadUnverified(n.Config.DataDir); mark.String() != earlier {
		t.Errorf("the mark says %q", mark)
	}
}

// rollBackAcrossFiles kills a server whose waiting commits are in two binary logs, and starts it without them.
func rollBackAcrossFiles(t *testing.T, n *mysqltest.Node) {
	t.Helper()
	ctx := mysqltest.Ctx(t, time.Minute)
	n.Exec("SET GLOBAL max_binlog_size = 4096")
	keep := stall(t, n)
	large := "large" + strings.Repeat("x", 1900)
	for i := range uint64(2) {
		go func() {
			_, _ = n.App.ExecContext(ctx, "INSERT INTO app.t (v) VALUES (?), (?), (?)", large, large, large)
		}()
		loggedBeyond(t, n, keep, i+1)
	}
	must(t, n.Kill(ctx))
	cut, err := n.TruncateBinlog(ctx, keep)
	must(t, err)
	if saved, _, err := binlog.ReadEnd(cut.Copy); err != nil || cut.Transactions != 2 || cut.File == lastBinlog(t, n) || !saved.Contains(cut.Removed) {
		t.Errorf("%+v; the copy holds %s, %v", cut, saved, err)
	}
	must(t, n.Start(ctx))
	wantRows(t, n, keep, "large", "0")
}

// KILL QUERY commits a waiting transaction. The truncation must not hide its GTID.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestRollbackKeepsReleasedCommit(t *testing.T) {
	n := loneMariaDB(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	keep := stall(t, n)
	released := n.InsertWaiting("released")
	var id string
	polltest.Eventually(t, enough, "the commit waits", func() bool {
		id = n.Value("SELECT COALESCE(MAX(ID), 0) FROM information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for semi-sync%'")
		return id != "0"
	})
	n.Exec("KILL QUERY " + id)
	must(t, <-released)
	n.InsertWaiting("behind it") // preparing this one makes the released commit durable
	loggedBeyond(t, n, keep, 2)
	must(t, n.Kill(ctx))
	_, err := n.TruncateBinlog(ctx, keep)
	must(t, err)
	must(t, n.Start(ctx))
	wantRows(t, n, keep, "released", "1")
	if got := n.Value("SELECT COUNT(*) FROM app.t WHERE v = 'behind it'"); got != "0" {
		t.Errorf("%s rows were not rolled back", got)
	}
}

// MariaDB refuses to truncate if a change without a transaction follows a prepared one, even if both are to be kept.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestRollbackRefusedByServer(t *testing.T) {
	n := loneMariaDB(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	n.Exec("CREATE TABLE app.m (id INT PRIMARY KEY) ENGINE = MyISAM")
	before := stall(t, n)
	n.Exec("SET GLOBAL binlog_commit_wait_count = 2, binlog_commit_wait_usec = 30000000")
	go func() { _ = n.Insert(ctx, "kept") }()
	polltest.Eventually(t, enough, "the first commit is queued", func() bool {
		return n.Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE = 'Commit' AND TIME_MS > 500") == "1"
	})
	go func() { _, _ = n.Root.ExecContext(ctx, "INSERT INTO app.m VALUES (1)") }()
	loggedBeyond(t, n, before, 2)
	keep, _, err := binlog.ReadEnd(lastBinlog(t, n))
	must(t, err)
	n.Exec("SET GLOBAL binlog_commit_wait_count = 0")
	go func() { _ = n.Insert(ctx, "doomed") }()
	loggedBeyond(t, n, keep, 1)
	must(t, n.Kill(ctx))
	_, err = n.TruncateBinlog(ctx, keep)
	must(t, err)
	must(t, n.Start(ctx))
	if !strings.Contains(n.Log(), "Cannot truncate the binary log") {
		t.Errorf("mysqld did not refuse:\n%s", n.Log())
	}
	wantRows(t, n, keep, "doomed", "1")
}

// The successor has received a CREATE USER that was still waiting at the crash. Recovery keeps the GTID without the user.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestUnfinishedChangeMarksDataUnverified(t *testing.T) {
	n := loneMariaDB(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	before := stall(t, n)
	go func() { _, _ = n.Root.ExecContext(ctx, "CREATE USER unfinished") }()
	loggedBeyond(t, n, before, 1)
	must(t, n.Kill(ctx))
	keep := offline(t, n)
	if cut, err := n.TruncateBinlog(ctx, keep); err != nil || !cut.Removed.IsEmpty() {
		t.Fatalf("%+v, %v", cut, err)
	}
	must(t, n.Start(ctx))
	t.Logf("users after recovery: %s", n.Value("SELECT COUNT(*) FROM mysql.user WHERE User = 'unfinished'"))
	wantSet(t, "executed", n.MustStatus().Executed, keep)
	if !unverified(n) {
		t.Error("the data are trusted")
	}
}

// MariaDB rolls back nothing but rows of transactional tables.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestRollbackRefusesOtherChanges(t *testing.T) {
	n := loneMariaDB(t)
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	n.Exec("CREATE TABLE app.aria (id INT PRIMARY KEY) ENGINE = Aria", "CREATE TABLE app.emptied (id INT PRIMARY KEY)", "CREATE SEQUENCE app.s NOCACHE")
	for _, statements := range [][]string{
		{"CREATE TABLE app.made (id INT PRIMARY KEY)"},
		{"CREATE TABLE app.selected AS SELECT 1 AS one"},
		{"TRUNCATE TABLE app.emptied"},
		{"CREATE USER doomed"},
		{"INSERT INTO app.aria VALUES (1)"},
		{"DO NEXTVAL(app.s)"},
		{"FLUSH STATUS"},
		{"SET binlog_format = STATEMENT", "INSERT INTO app.emptied VALUES (1)"},
		{"XA START 'x'", "INSERT INTO app.emptied VALUES (2)", "XA END 'x'", "XA PREPARE 'x'"},
	} {
		must(t, n.Primary.OpenWrites(ctx))
		keep := stall(t, n)
		c, err := n.Root.Conn(ctx)
		must(t, err)
		go func() {
			defer c.Close()
			for _, s := range statements {
				_, _ = c.ExecContext(ctx, s)
			}
		}()
		loggedBeyond(t, n, keep, 1)
		must(t, n.Kill(ctx))
		before := everything(t, n)
		if _, err := n.TruncateBinlog(ctx, keep); !errors.Is(err, mysqlctl.ErrNoTruncation) || everything(t, n) != before {
			t.Errorf("%q: %v, or files were changed", statements, err)
		}
		must(t, n.Start(ctx))
		if keep.Contains(n.MustStatus().Executed) {
			t.Errorf("%q: the divergence cannot be seen", statements)
		}
	}
}
