package mysqlctl_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/internal/statefile"
	"ha/mysqlctl/datadir"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// A skip counter that finds nothing to skip stays set, and would drop the next transaction that arrives.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestSkipCounterIsClearedAndReported(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL refuses a skip counter with GTIDs")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	const skip = "SET GLOBAL sql_slave_skip_counter = 1"
	for _, c := range []struct {
		name       string
		statements []string
		reported   bool
	}{
		{"both threads are stopped", []string{"STOP SLAVE", skip}, false},
		{"the receiver runs", []string{"STOP SLAVE SQL_THREAD", skip}, false},
		{"the applier runs", []string{"STOP SLAVE", skip, "START SLAVE SQL_THREAD"}, true},
	} {
		mysqltest.CaughtUp(t, p, r)
		r.Exec(c.statements...)
		if st := r.MustStatus(); reportsProblem(st, "HA-SKIP-ERRORS") != c.reported {
			t.Errorf("%s: problems: %v", c.name, st.Problems)
		}
		must(t, r.Replica.Follow(ctx, p.Source(), true))
		must(t, p.Insert(ctx, c.name))
		mysqltest.CaughtUp(t, p, r)
		if r.Value("SELECT COUNT(*) FROM app.t WHERE v = '"+c.name+"'") != "1" {
			t.Errorf("%s: the replica has skipped a transaction", c.name)
		}
		if st := r.MustStatus(); reportsProblem(st, "HA-SKIP-ERRORS") {
			t.Errorf("%s: problems afterwards: %v", c.name, st.Problems)
		}
	}
}

// A replica without a filter can apply a transaction and log nothing. So a gtid_slave_pos that is ahead of the
// binary log must count as executed, or a drain would never end.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestAppliedButUnloggedTransactionIsExecuted(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no gtid_slave_pos")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, p.Insert(ctx, "old"))
	mysqltest.CaughtUp(t, p, r)
	r.Exec("SET STATEMENT sql_log_bin = 0 FOR UPDATE app.t SET v = 'new'")
	p.Exec("UPDATE app.t SET v = 'new'")
	mysqltest.CaughtUp(t, p, r)
	if logged, applied := r.Value("SELECT @@gtid_binlog_pos"), r.Value("SELECT @@gtid_slave_pos"); logged == applied {
		t.Errorf("the replica has logged %s, although it changed nothing", logged)
	}
}

// takeDoubt polls a server, and returns why its data are marked as unverified, or "". It removes the mark.
func takeDoubt(t *testing.T, n *mysqltest.Node) string {
	t.Helper()
	n.MustStatus()
	mark, _ := datadir.ReadUnverified(n.Config.DataDir)
	must(t, datadir.Trust(n.Config.DataDir, mark))
	return mark.String()
}

// No poll sees the operator at work, and a later transaction hides the gap in the replica's GTIDs.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestSkipByHandMarksTheData(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no gtid_slave_pos, and refuses a skip counter with GTIDs")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	for _, c := range []struct {
		name, statement, want string
		crash                 bool
	}{
		{"position", "SET GLOBAL gtid_slave_pos = 'AHEAD'", "gtid_slave_pos", false},
		{"counter", "SET GLOBAL sql_slave_skip_counter = 1", "sql_slave_skip_counter", false},
		{"position and crash", `EXECUTE IMMEDIATE "SET GLOBAL gtid_slave_pos = 'AHEAD'"`, "gtid_slave_pos", true},
		{"counter and crash", "SET GLOBAL sql_slave_skip_counter = 1", "sql_slave_skip_counter", true},
		{"file position", "CHANGE MASTER TO MASTER_LOG_FILE = 'END_FILE', MASTER_LOG_POS = END_OFFSET", "MASTER_LOG_POS", false},
	} {
		r.Exec("STOP SLAVE")
		must(t, p.Insert(ctx, c.name))
		end := strings.Fields(p.Rows("SHOW MASTER STATUS"))
		ahead := strings.NewReplacer("AHEAD", p.Value("SELECT @@gtid_binlog_pos"), "END_FILE", end[0], "END_OFFSET", end[1])
		r.Exec(ahead.Replace(c.statement), "START SLAVE")
		must(t, p.Insert(ctx, "later"))
		r.Value("SELECT MASTER_GTID_WAIT(?, 30)", p.Value("SELECT @@gtid_binlog_pos"))
		if r.Value("SELECT COUNT(*) FROM app.t WHERE v = ?", c.name) != "0" || r.Value("SELECT @@gtid_binlog_state") != p.Value("SELECT @@gtid_binlog_state") {
			t.Fatalf("%s: the replica should lack the row, and have the primary's GTIDs", c.name)
		}
		if c.crash {
			must(t, r.Kill(ctx))
			r = mysqltest.Wrap(t, r.Config) // as a restarted agent does
			must(t, r.Start(ctx))
			must(t, r.Replica.Follow(ctx, p.Source(), false))
		}
		if why := takeDoubt(t, r); !strings.Contains(why, c.want) {
			t.Errorf("%s: the data are marked with %q", c.name, why)
		}
		if why := takeDoubt(t, r); why != "" {
			t.Errorf("%s: the data are marked again: %s", c.name, why)
		}
	}

	t.Log("a seal notices a position that was set after the last poll")
	r.Exec("STOP SLAVE", "CHANGE MASTER TO MASTER_USE_GTID = slave_pos")
	must(t, p.Insert(ctx, "last"))
	r.Exec("SET GLOBAL gtid_slave_pos = '" + p.Value("SELECT @@gtid_binlog_pos") + "'")
	_, err := r.Replica.SealReplica(ctx)
	must(t, err)
	_, err = os.Stat(filepath.Join(r.Config.DataDir, statefile.Unverified.Name))
	must(t, err)
}

// A false alarm on all replicas would block a failover.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestOrdinaryWorkIsNoSkip(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL has no gtid_slave_pos")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	trusted := func(after string) {
		t.Helper()
		must(t, p.Insert(ctx, after))
		mysqltest.CaughtUp(t, p, r)
		if why := takeDoubt(t, p) + takeDoubt(t, r); why != "" {
			t.Errorf("after %s: %s", after, why)
		}
	}
	p.Exec("CREATE TABLE IF NOT EXISTS app.t (id INT)", "DROP TABLE IF EXISTS app.none",
		"SET STATEMENT binlog_format = STATEMENT FOR UPDATE app.t SET v = 'x' WHERE id < 0",
		"BEGIN NOT ATOMIC CREATE TEMPORARY TABLE app.tmp (id INT); INSERT INTO app.tmp VALUES (1); DROP TEMPORARY TABLE app.tmp; END")
	trusted("statements that change nothing")

	for range 10 {
		for _, rebuild := range []string{"OPTIMIZE TABLE mysql.gtid_slave_pos", "ALTER TABLE mysql.gtid_slave_pos FORCE, ALGORITHM = COPY"} {
			p.Exec(rebuild)
			for want := p.MustStatus().Executed; !r.MustStatus().Executed.Contains(want); { // poll during the rebuild
				must(t, ctx.Err())
			}
			trusted(rebuild)
		}
	}

	r.Exec("STOP SLAVE", "SET GLOBAL sql_slave_skip_counter = 0", "START SLAVE")
	trusted("a restart of replication by hand")

	for range 2 {
		must(t, p.Primary.Fence(ctx))
		_, err := r.Replica.SealReplica(ctx)
		must(t, err)
		must(t, r.Replica.ResetReplica(ctx))
		must(t, r.Primary.OpenWrites(ctx))
		p, r = r, p
		p.Exec("SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos") // as a dump does
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		must(t, r.Kill(ctx)) // just after ha has set the position
		must(t, r.Start(ctx))
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		trusted("a switchover and a crash")
	}
}

// The error log is rotated or grows before a restarted agent reads it.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestSkipIsFoundAfterRotation(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL refuses a skip counter with GTIDs")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	for i, c := range []struct {
		script string
		flush  bool
	}{
		{`seq 500000 >> "$0"`, false},
		{`mv "$0" "$1"`, true},
		{`mv "$0" "$1" && gzip "$1"`, true},
		{`cp "$0" "$1" && : > "$0"`, false},
		{`mv "$0" "$1" && : > "$0"`, false}, // mysqld goes on writing to the renamed file
	} {
		for j, skips := range []bool{true, false, true} {
			r.Exec("STOP SLAVE")
			if skips {
				r.Exec("SET GLOBAL sql_slave_skip_counter = 1")
			}
			r.Exec("START SLAVE")
			must(t, p.Insert(ctx, "first"))
			must(t, p.Insert(ctx, "second"))
			r.Value("SELECT MASTER_GTID_WAIT(?, 60)", p.Value("SELECT @@gtid_binlog_pos"))
			must(t, exec.Command("sh", "-c", c.script, r.Config.LogFile, fmt.Sprintf("%s-%d%d", r.Config.LogFile, i, j)).Run())
			if c.flush {
				r.Exec("FLUSH LOCAL ERROR LOGS")
			}
			if j > 0 {
				must(t, r.Connections.Close())
				r = mysqltest.Wrap(t, r.Config)
				_, err := r.Adopt(ctx)
				must(t, err)
			}
			if why := takeDoubt(t, r); (why != "") != skips {
				t.Errorf("%s, round %d: the data are marked with %q", c.script, j, why)
			}
		}
	}
}

// MySQL's way to skip a transaction. The primary commits such transactions too, for its replicas' no-ops.
//
//ha:run mysql=test mysql-8.0=long mysql-9=release
func TestEmptyTransactionByHandMarksTheData(t *testing.T) {
	if mysqltest.OnMariaDB(t) {
		t.Skip("MariaDB has no gtid_next")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, enough)
	must(t, p.Binlogs.FillGaps(ctx, gtid.MustParse("aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa:1")))
	must(t, p.Insert(ctx, "applied"))
	sameRows(t, p, r)
	if checkApplied(t, p) || checkApplied(t, r) {
		t.Fatal("an empty transaction of the primary counts as a skip")
	}

	skipped := skipByHand(t, p, r)
	if !checkApplied(t, r) {
		t.Fatal("the skip is not noticed")
	}
	mark, _ := datadir.ReadUnverified(r.Config.DataDir)
	if !mark.Has(datadir.Skipped) || !strings.Contains(mark.String(), skipped) {
		t.Errorf("the mark is %s", mark)
	}
	must(t, datadir.Trust(r.Config.DataDir, mark))
	if checkApplied(t, r) {
		t.Error("the skip counts again after a comparison")
	}
}

// skipByHand makes r skip a new transaction of p, and returns its GTID.
func skipByHand(t *testing.T, p, r *mysqltest.Node) string {
	t.Helper()
	ctx := mysqltest.Ctx(t, enough)
	must(t, r.Replica.StopApplier(ctx))
	must(t, p.Insert(ctx, "skipped"))
	session, err := r.Root.Conn(ctx)
	must(t, err)
	defer session.Close()
	skipped := p.MustStatus().Executed.Minus(r.MustStatus().Executed).String()
	for _, statement := range []string{"SET gtid_next = '" + skipped + "'", "BEGIN", "COMMIT", "SET gtid_next = AUTOMATIC"} {
		_, err := session.ExecContext(ctx, statement)
		must(t, err)
	}
	return skipped
}
