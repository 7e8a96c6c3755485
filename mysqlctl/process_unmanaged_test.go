package mysqlctl_test

import (
	"os/exec"
	"syscall"
	"testing"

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
	go cmd.Wait()
	mysqltest.Eventually(t, enough*3, "it is found", func() bool {
		found, _ := n.Adopt(ctx)
		return found
	})
	if n.StartedByAgent() {
		t.Error("taken for one of ours")
	}
	must(t, n.Terminate(ctx))
	must(t, n.Start(ctx))
	if !n.StartedByAgent() {
		t.Error("a mysqld that ha started is reported as unmanaged")
	}
}
