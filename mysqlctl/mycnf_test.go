package mysqlctl_test

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// A new server with a packaged my.cnf that already has semi-sync options initializes, starts,
// acknowledges and can be cloned.
func TestMyCnfOfAPackage(t *testing.T) {
	c := mysqltest.Config(t, t.TempDir())
	c.DefaultsFile = filepath.Join(filepath.Dir(c.DataDir), "my.cnf")
	must(t, os.WriteFile(c.DefaultsFile, []byte(`[mysqld]
datadir = /var/lib/mysql
log-error = /nowhere/mysql/error.log
plugin-load-add = semisync_source.so
loose_rpl_semi_sync_source_enabled = ON
innodb_fast_shutdown = 2
`), 0o600))
	n := mysqltest.Wrap(t, c)
	must(t, n.Initialize(mysqltest.Ctx(t, 3*time.Minute)))
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	if st := n.MustStatus(); !st.Source.Plugin || st.Source.Enabled || len(st.Problems) > 0 {
		t.Errorf("started with %+v", st)
	}
	if got := n.Value("SELECT COUNT(*) FROM information_schema.plugins WHERE plugin_status = 'ACTIVE' AND plugin_name IN ('clone', 'rpl_semi_sync_source', 'rpl_semi_sync_replica')"); got != mysqltest.ByFlavor(t, "3", "0") {
		t.Errorf("%s of 3 plugins are loaded", got)
	}
	must(t, n.StopFast(mysqltest.Ctx(t, 3*time.Minute)))
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
}

// Only an option that the user has set changes a default, and having a my.cnf does not.
//
//ha:run mysql=ci mariadb=ci mysql-9=release
func TestSameDefaultsWithMyCnf(t *testing.T) {
	c := mysqltest.Config(t, t.TempDir())
	variables := func() map[string]string {
		n := mysqltest.Wrap(t, c)
		must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
		found := map[string]string{}
		for _, name := range []string{"event_scheduler", "binlog_expire_logs_seconds", "innodb_log_writer_threads", "slave_parallel_workers", "slave_parallel_mode"} {
			found[name] = n.Rows("SHOW GLOBAL VARIABLES LIKE '" + name + "'")
		}
		must(t, n.StopFast(mysqltest.Ctx(t, 3*time.Minute)))
		return found
	}
	must(t, mysqltest.Wrap(t, c).Initialize(mysqltest.Ctx(t, 3*time.Minute)))
	without := variables()
	c.DefaultsFile = filepath.Join(filepath.Dir(c.DataDir), "my.cnf")
	must(t, os.WriteFile(c.DefaultsFile, []byte("[mysqld]\nwait_timeout = 600\n"), 0o600))
	if with := variables(); !maps.Equal(with, without) {
		t.Errorf("with a my.cnf: %q\nwithout: %q", with, without)
	}
}

// A server that has kept its binary logs for longer than the default retention goes on keeping them.
//
//ha:run mariadb=ci
func TestDefaultRetentionDeletesNoOldLog(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("only MariaDB keeps its logs forever by default")
	}
	c := mysqltest.Config(t, t.TempDir())
	earlier := mysqltest.Wrap(t, c.WithOptions("--binlog-expire-logs-seconds=0"))
	must(t, earlier.Initialize(mysqltest.Ctx(t, 3*time.Minute)))
	must(t, earlier.Start(mysqltest.Ctx(t, 3*time.Minute)))
	oldest := earlier.Value("SELECT @@log_bin_basename") + ".000001"
	must(t, earlier.Stop(mysqltest.Ctx(t, 3*time.Minute)))
	lastYear := time.Now().AddDate(-1, 0, 0)
	must(t, os.Chtimes(oldest, lastYear, lastYear))

	n := mysqltest.Wrap(t, c)
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	after, err := n.Binlogs.TakePurging(mysqltest.Ctx(t, time.Minute))
	must(t, err)
	if _, err := os.Stat(oldest); err != nil || after != 0 {
		t.Errorf("the retention is %s; %v", after, err)
	}
}

// Initialize reports the cause of a failure, whichever error log my.cnf names.
func TestInitializeReportsFailure(t *testing.T) {
	c := mysqltest.Config(t, t.TempDir())
	c.DefaultsFile = filepath.Join(filepath.Dir(c.DataDir), "my.cnf")
	must(t, os.WriteFile(c.DefaultsFile, []byte("[mysqld]\nlog-error="+c.DefaultsFile+".log\nno_such_variable=1\n"), 0o600))
	n := mysqltest.Wrap(t, c)
	err := n.Initialize(mysqltest.Ctx(t, 3*time.Minute))
	if err == nil || !strings.Contains(err.Error(), "unknown variable 'no_such_variable=1'") {
		t.Errorf("initialise: %v", err)
	}
}

// Relay logs keep their name when the host is renamed: they may hold the only copy of a transaction.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestRelayLogsOfAHostThatWasRenamed(t *testing.T) {
	c := mysqltest.Config(t, t.TempDir())
	c.DefaultsFile = filepath.Join(filepath.Dir(c.DataDir), "my.cnf")
	must(t, os.WriteFile(c.DefaultsFile, []byte("[mysqld]\nrelay-log=formerly-relay-bin\n"), 0o600))
	n := mysqltest.Wrap(t, c)
	must(t, n.Initialize(mysqltest.Ctx(t, 3*time.Minute)))
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	n.Exec("CHANGE REPLICATION SOURCE TO SOURCE_HOST = '127.0.0.1', SOURCE_PORT = 1, SOURCE_USER = 'none'", "START REPLICA SQL_THREAD")
	must(t, n.StopFast(mysqltest.Ctx(t, 3*time.Minute)))
	must(t, os.WriteFile(c.DefaultsFile, []byte("[mysqld]\n"), 0o600))
	must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
	n.Exec("START REPLICA SQL_THREAD")
	if got := filepath.Base(n.Value("SELECT @@relay_log_basename")); got != "formerly-relay-bin" {
		t.Errorf("its relay logs are %s now", got)
	}
}

// Started reports the command line and why it overrides my.cnf.
func TestStarted(t *testing.T) {
	n, _, _ := withCnf(t, "sync-binlog = 0\nloose_rpl_semi_sync_"+mysqltest.ByFlavor(t, "source", "master")+"_timeout = 10\nmax_connections = 90\nserver_id = 0\nlog_bin = binlog.x\nskip-log-bin")
	for _, running := range []bool{false, true} {
		if running {
			must(t, n.Start(mysqltest.Ctx(t, 3*time.Minute)))
		}
		st, err := n.Options.Started(mysqltest.Ctx(t, time.Minute))
		var names []string
		for _, o := range st.Otherwise {
			names = append(names, o.Option+" "+o.Configured)
			if o.Why == "" {
				t.Errorf("no reason for %s", o.Option)
			}
		}
		if got := strings.Join(names, ", "); err != nil || got != mysqltest.ForVersion(n.Version(), "log_bin OFF, rpl_semi_sync_source_timeout 10, sync_binlog 0") {
			t.Errorf("otherwise are %s, %v", got, err)
		}
		if st.Running != running || st.Args[0] != "--defaults-file="+n.Config.DefaultsFile {
			t.Errorf("%v: %q", st.Running, st.Args)
		}
	}
}
