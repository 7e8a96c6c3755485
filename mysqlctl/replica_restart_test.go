package mysqlctl_test

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

//ha:run mariadb=ci mariadb-11.8=release
func TestCrashedReplicaIsCompared(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL commits account statements and XA together with their GTIDs")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 10*time.Minute)
	p.Exec("CREATE TABLE app.m (id INT PRIMARY KEY) ENGINE = MyISAM", "CREATE TABLE app.a (id INT PRIMARY KEY) ENGINE = Aria")
	session, err := p.Root.Conn(ctx)
	must(t, err)
	defer session.Close()
	const row = "INSERT INTO app.t (v) VALUES ('row')"
	for _, c := range []struct {
		statements           string
		interrupted, doubted bool
	}{
		{row, true, false},
		{"CREATE TABLE app.made (id INT PRIMARY KEY)", true, false},
		{"CREATE USER finished", false, false},
		{"CREATE USER unfinished", true, true},
		{"INSERT INTO app.a VALUES (1)", true, true},
		{"INSERT INTO app.m VALUES (1)" + strings.Repeat(";"+row, 5), false, true}, // MyISAM never syncs its files
		{"XA START 'x';" + row + ";XA END 'x';XA PREPARE 'x'", true, true},
	} {
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		mysqltest.CaughtUp(t, p, r)
		before := r.MustStatus().Executed
		if c.interrupted { // the applier then waits between the binary log and the engine
			r.Exec("SET GLOBAL rpl_semi_sync_master_enabled = ON")
		}
		for statement := range strings.SplitSeq(c.statements, ";") {
			_, err := session.ExecContext(ctx, statement)
			must(t, err)
		}
		if c.interrupted {
			loggedBeyond(t, r, before, 1)
		} else {
			r.Value("SELECT MASTER_GTID_WAIT(?, 60)", p.Value("SELECT @@gtid_binlog_pos"))
		}
		must(t, r.Kill(ctx))
		must(t, r.Start(ctx))
		if why := takeDoubt(t, r); (why != "") != c.doubted {
			t.Errorf("%s: the data are marked with %q", c.statements, why)
		}
	}
}

// No agent sees the server run. It must not serve its binary log to a replica that needs the missing transactions.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestReplicationWithoutAgentLeavesNoGap(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL counts transactions that it has not logged as purged")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 10*time.Minute)
	for _, logs := range []string{"ON", "OFF"} {
		mysqltest.CaughtUp(t, p, r)
		c, before := r.Config, r.MustStatus()
		cmd := exec.Command(c.Mysqld, "--no-defaults", "--user=root", "--datadir="+c.DataDir, "--socket="+c.Socket, "--pid-file="+c.PidFile,
			"--skip-networking", "--innodb-buffer-pool-size=32M", "--innodb-log-file-size="+r.Value("SELECT @@innodb_log_file_size"), "--tmpdir="+t.TempDir(),
			"--server-id=1", "--log-slave-updates="+logs, "--log-bin="+r.Value("SELECT @@log_bin_basename"), "--relay-log="+r.Value("SELECT @@relay_log"))
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		must(t, r.Stop(ctx))
		must(t, p.Insert(ctx, "first"))
		must(t, p.Insert(ctx, "second"))
		must(t, cmd.Start())
		polltest.Eventually(t, enough*6, "it replicates", func() bool {
			var applied string
			return r.Root.QueryRowContext(ctx, "SELECT @@gtid_slave_pos").Scan(&applied) == nil && applied == p.Value("SELECT @@gtid_binlog_pos")
		})
		must(t, cmd.Process.Signal(syscall.SIGTERM))
		must(t, cmd.Wait())

		must(t, r.Start(ctx))
		if takeDoubt(t, r) == "" || r.MustStatus().ServerUUID == before.ServerUUID {
			t.Errorf("log_slave_updates=%s: the server is trusted as before", logs)
		}
		want := before.Purged
		if logs == "OFF" {
			want = p.MustStatus().Executed
		}
		wantSet(t, "purged", r.MustStatus().Purged, want)
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		must(t, p.Insert(ctx, "later"))
	}
	mysqltest.CaughtUp(t, p, r)
}
