package mysqlctl_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// What a server has from its command line and from SET GLOBAL is still there after a restart,
// until the user configures something else.
func TestInheritedSettings(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	n.Exec("SET GLOBAL max_connections = 77, GLOBAL time_zone = '+02:00', GLOBAL sql_safe_updates = ON, GLOBAL init_connect = 'SET @a = 1', GLOBAL lock_wait_timeout = 9",
		"SET SESSION sort_buffer_size = 99999")
	wantKept, wantLost := "replica_transaction_retries sql_safe_updates default_time_zone", "init_replica net_retry_count"
	if mysqltest.OnMariaDB(t) {
		n.Exec("SET GLOBAL tx_isolation = 'READ-COMMITTED', GLOBAL gtid_slave_pos = '', GLOBAL replicate_ignore_db = 'a,b', GLOBAL tx_read_only = ON")
		wantKept, wantLost = "sql_safe_updates default_time_zone transaction_isolation", "replication_filters"
	} else {
		n.Exec("SET PERSIST long_query_time = 3", "SET PERSIST net_retry_count = 5", "SET GLOBAL net_retry_count = 6",
			"SET GLOBAL replica_transaction_retries = 7", "SET GLOBAL init_replica = CONCAT('DO ', REPEAT('1 + ', 300), '1')")
	}
	args := []string{"ld.so", "--library-path", "/lib", n.Config.Mysqld, "--no-defaults", "--daemonize", "--user", "root", "--back-log", "33", "--sync-binlog=0", "--ft-min-word-len=3"}
	in, err := n.Options.Inheritance(ctx, args, nil, []string{"lock-wait-timeout", "init_slave"})
	must(t, err)
	var names []string
	for _, i := range in.Options {
		names = append(names, i.Name())
	}
	if got := strings.Join(names, " "); got != "back_log ft_min_word_len init_connect max_connections "+wantKept {
		t.Errorf("inherited: %s", got)
	}
	names = nil
	for _, l := range in.Lost {
		names = append(names, l.Name)
	}
	if strings.Join(names, " ") != wantLost {
		t.Errorf("lost: %v", in.Lost)
	}

	c := n.Config
	must(t, n.Kill(ctx))
	c.Inherited, c.BindAddress, c.ReportHost = in.Options, "127.0.186.9", "db.example.com"
	c.Options = append(c.Options, "--init-connect=DO 2")
	n = mysqltest.Wrap(t, c)
	must(t, n.Start(ctx))
	got := n.Value("SELECT CONCAT_WS('|', @@back_log, @@max_connections, @@global.time_zone, @@global.sql_safe_updates + 0, @@init_connect, @@report_host, @@bind_address)")
	if want := "33|77|+02:00|1|DO 2|db.example.com|127.0.186.9," + c.Host; got != want {
		t.Errorf("after the restart: %s, want %s", got, want)
	}
}

// The my.cnf of a server that was taken over also makes a new one.
func TestInitializeWithSemiSyncOptions(t *testing.T) {
	dir := t.TempDir()
	c := mysqltest.Config(t, dir)
	c.DefaultsFile = filepath.Join(dir, "my.cnf")
	side := "slave"
	if mysqltest.AtLeast(mysqltest.Version(t, c.Mysqld), 9, 0, 0) {
		side = "replica"
	}
	must(t, os.WriteFile(c.DefaultsFile, fmt.Appendf(nil, "[mysqld]\nrpl_semi_sync_%s_enabled=1\nlower_case_table_names=1\nskip-name-resolve\n", side), 0o600))
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	s := mysqlctl.New(c, nil)
	t.Cleanup(func() { _ = s.Connections.Close(); mysqltest.KillServer(c) })
	must(t, s.Initialize(ctx))
	must(t, s.Start(ctx))
	if got, err := s.Monitor.ReadVariable(ctx, mysqltest.ForVersion(mysqltest.Version(t, c.Mysqld), "rpl_semi_sync_replica_enabled")); got != "0" || err != nil {
		t.Errorf("rpl_semi_sync_replica_enabled is %q, %v", got, err)
	}
}
