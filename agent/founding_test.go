package agent

import (
	"path/filepath"
	"testing"
	"time"

	"ha/coded"
	"ha/config"
	"ha/mysqlctl/mysqltest"
)

// Data are taken over for a new cluster only from a server that is stopped and
// replicates from nobody.
func TestMayTakeOver(t *testing.T) {
	n := mysqltest.New(t)
	c := n.Config
	cfg := config.Config{Name: "n1", Listen: c.Host + ":8801", Secret: "secret of the tests of founding", DataDir: t.TempDir(), Found: true,
		MySQL: config.MySQL{Mysqld: c.Mysqld, DataDir: c.DataDir, Socket: c.Socket, PidFile: c.PidFile, LogFile: c.LogFile,
			Host: c.Host, Port: c.Port, User: c.User, Options: c.Options}}
	a, err := New(cfg, testLog(t), "test")
	if err != nil {
		t.Fatal(err)
	}
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	try := func() error { t.Helper(); return a.mayFoundOn(ctx) }
	start := func() {
		t.Helper()
		if err := n.Server.Start(ctx); err != nil {
			t.Fatal(err)
		}
	}
	stop := func() {
		t.Helper()
		if err := n.Server.Stop(ctx); err != nil {
			t.Fatal(err)
		}
	}
	start()
	refused(t, try(), coded.ExitRefused, coded.CodeMysqldRunning, c.DataDir, "systemctl disable")
	a.cfg.MySQL.DataDir = t.TempDir() // beside it
	refused(t, try(), coded.ExitRefused, coded.CodeMysqldRunning, "listens on port", "mysql.port")
	a.cfg.MySQL.DataDir = c.DataDir
	n.Exec("CHANGE REPLICATION SOURCE TO SOURCE_HOST='192.0.2.7', SOURCE_PORT=3307, SOURCE_USER='x', SOURCE_PASSWORD='y'")
	stop()
	refused(t, try(), coded.ExitRefused, coded.CodeIsReplica, "192.0.2.7:3307", "RESET REPLICA ALL")
	start()
	n.Exec("RESET REPLICA ALL")
	stop()
	if err := try(); err != nil {
		t.Errorf("a former replica: %v", err)
	}
	if _, locked := lockedBy(filepath.Join(c.DataDir, "ibdata1")); locked {
		t.Error("the server that looked still runs")
	}
}
