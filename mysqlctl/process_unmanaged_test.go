package mysqlctl_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"ha/internal/polltest"
	"ha/internal/statefile"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

// A mysqld started by an init system is recognized as unmanaged, and can be stopped despite another socket.
func TestUnmanagedMysqld(t *testing.T) {
	n := mysqltest.New(t)
	ctx := mysqltest.Ctx(t, enough*6)
	c := n.Config
	cmd := exec.Command(c.Mysqld, "--no-defaults", "--user=root", "--datadir="+c.DataDir, "--socket="+c.Socket+"2", "--pid-file="+c.PidFile, "--skip-networking", "--mysqlx=OFF", "--innodb-buffer-pool-size=32M")
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	go func() { _ = cmd.Wait() }()
	polltest.Eventually(t, enough*3, "it is found", func() bool {
		found, _ := n.Adopt(ctx)
		return found
	})
	if n.Process.StartedByAgent() {
		t.Error("taken for one of ours")
	}
	must(t, n.Terminate(ctx))
	must(t, n.Start(ctx))
	if !n.Process.StartedByAgent() {
		t.Error("a mysqld that ha started is reported as unmanaged")
	}
}

// A MariaDB server that is started without ha has the server_id of my.cnf, which other hosts may have too. A replica
// also discards its relay log, so it must not be taken for the acker that it was.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestUnmanagedServerIDIsNotKept(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL keeps its UUID and its relay log")
	}
	nodes := mysqltest.Start(t, 2)
	ctx := mysqltest.Ctx(t, enough*12)
	must(t, nodes[0].Replica.Follow(ctx, nodes[1].Source(), false)) // the primary was once a replica
	must(t, nodes[0].Replica.ResetReplica(ctx))
	p := mysqltest.Primary(t, 1, nodes...)
	for _, n := range nodes {
		c, before := n.Config, n.MustStatus().ServerUUID
		must(t, n.Kill(ctx))
		cmd := exec.Command(c.Mysqld, "--no-defaults", "--user=root", "--datadir="+c.DataDir, "--socket="+c.Socket, "--pid-file="+c.PidFile,
			"--skip-networking", "--innodb-buffer-pool-size=32M", "--log-bin=binlog", "--server-id=1", "--tmpdir="+t.TempDir())
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		must(t, cmd.Start())
		go func() { _ = cmd.Wait() }()
		polltest.Eventually(t, enough*3, "it is adopted", func() bool {
			found, err := n.Adopt(ctx)
			return found && err == nil
		})
		must(t, n.Terminate(ctx))
		must(t, n.Start(ctx))
		if now := n.MustStatus().ServerUUID; now == gtid.ServerIDUUID(1) || (now == before) != (n == p) {
			t.Errorf("primary=%v: the identity was %s, and is %s", n == p, before, now)
		}
		if _, err := os.Stat(filepath.Join(c.DataDir, statefile.Unverified.Name)); (err == nil) == (n == p) {
			t.Errorf("primary=%v: the mark for unverified data: %v", n == p, err)
		}
	}
}
