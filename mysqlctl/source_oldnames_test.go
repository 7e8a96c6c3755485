package mysqlctl_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// Servers that have the semi-sync plugins of the former names, installed or in their
// my.cnf, wait for acknowledgements as others do.
func TestOldSemisync(t *testing.T) {
	if v := mysqltest.Version(t, mysqltest.Mysqld(t)); !mysqltest.AtLeast(v, 8, 0, 26) || mysqltest.AtLeast(v, 9, 0, 0) {
		t.Skip("MySQL " + v + " has the plugins under one name only")
	}
	cnf := filepath.Join(t.TempDir(), "my.cnf")
	must(t, os.WriteFile(cnf, []byte("[mysqld]\nplugin-load-add = semisync_master.so;semisync_slave.so\nrpl_semi_sync_master_enabled = 1\nrpl_semi_sync_slave_enabled = 1\n"), 0o600))
	nodes := append(mysqltest.Start(t, 1), mysqltest.Start(t, 1, func(c *mysqlctl.Config) { c.DefaultsFile = cnf })...)
	ctx := mysqltest.Ctx(t, time.Minute)
	n := nodes[0]
	n.Exec("SET GLOBAL super_read_only = 0", "SET SESSION sql_log_bin = 0",
		"INSERT INTO mysql.plugin VALUES ('rpl_semi_sync_master', 'semisync_master.so'), ('rpl_semi_sync_slave', 'semisync_slave.so')")
	must(t, n.Kill(ctx))
	must(t, n.Start(ctx))
	must(t, mysqltest.Primary(t, 1, nodes...).Insert(ctx, "acknowledged"))
	if st := n.MustStatus(); !st.Source.On || st.Source.YesTx == 0 {
		t.Errorf("%+v", st.Source)
	}
}
