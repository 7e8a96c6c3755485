package mysqlctl_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/process"
)

// startDuring runs an operation on a node's stopped server, and returns its error. While the operation reads a file, another
// mysqld appears in the data directory. A process of that name imitates one that has not begun its crash recovery yet.
func startDuring(t *testing.T, n *mysqltest.Node, file string, operation func() error) error {
	t.Helper()
	name := filepath.Join(n.Config.DataDir, file)
	contents, err := os.ReadFile(name)
	must(t, err)
	must(t, os.Rename(name, name+".real"))
	must(t, syscall.Mkfifo(name, 0o600))
	result := make(chan error, 1)
	go func() { result <- operation() }()
	var pipe *os.File
	polltest.Eventually(t, enough, "the operation opens "+file, func() bool {
		pipe, err = os.OpenFile(name, os.O_WRONLY|syscall.O_NONBLOCK, 0)
		return err == nil
	})
	defer pipe.Close()
	must(t, os.Rename(name+".real", name))

	other := exec.Command("sleep", "120")
	other.Args[0] = "mysqld"
	other.Dir = n.Config.DataDir
	must(t, other.Start())
	defer func() {
		_ = other.Process.Kill()
		_ = other.Wait()
	}()
	polltest.Eventually(t, enough, "it is visible", func() bool { return process.Find(n.Config.DataDir) != 0 })
	_, err = pipe.Write(contents)
	must(t, err)
	must(t, pipe.Close())
	return <-result
}

// The other mysqld may commit the transactions that were to be removed, so the log must keep them.
//
//ha:run mysql=ci mysql-9=release
func TestTruncationSparesAServerThatStartsMeanwhile(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "ha does not cut its files")
	nodes := mysqltest.Start(t, 2)
	x := pair{p: mysqltest.Primary(t, 1, nodes...), r: nodes[1]}
	x.crash(t, 1, func(p *mysqltest.Node) { waits(t, p, "INSERT INTO app.t (v) VALUES ('waiting')") })
	keep := x.r.MustStatus().Executed
	ctx := mysqltest.Ctx(t, 3*enough)
	log := lastBinlog(t, x.p)
	before, err := os.Stat(log)
	must(t, err)

	err = startDuring(t, x.p, "binlog.index", func() error {
		_, err := x.p.TruncateBinlog(ctx, keep)
		return err
	})
	mustBe(t, err, mysqlctl.ErrRunning)
	after, err := os.Stat(log)
	must(t, err)
	if after.Size() != before.Size() {
		t.Errorf("the log had %d bytes, and has %d", before.Size(), after.Size())
	}
}

//ha:run mariadb=ci mariadb-11.8=release
func TestReleaseSparesAServerThatStartsMeanwhile(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("MySQL keeps its relay log")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 1, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 3*enough)
	mysqltest.CaughtUp(t, p, r)
	must(t, r.Stop(ctx))

	mustBe(t, startDuring(t, r, "master.info", func() error { return r.ReleaseRelayLog(ctx) }), mysqlctl.ErrRunning)
}
