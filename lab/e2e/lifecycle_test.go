package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

// Restarts of all servers, even at the same time, never leave the primary without an acker.
func TestRestartsKeepAnAcker(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.171.0")
	before := e.healthy()
	asyncEvents := func() int { return strings.Count(e.ha("events", "-n", "1000"), "async") }
	was := asyncEvents()
	restart := func(name string) {
		if code, said := e.try("mysqld", "restart", name); code != coded.ExitOK || strings.Contains(said, "warning") {
			t.Errorf("restart of %s: exit code %d: %s", name, code, said)
		}
	}
	var wg sync.WaitGroup
	for _, name := range replicasOf(before) {
		wg.Go(func() { restart(name) })
	}
	wg.Wait()
	restart(before.Primary)
	for _, n := range e.status().Nodes {
		if n.Name == before.Primary && !n.Acker {
			t.Errorf("the restart returned before %s acknowledged", n.Name)
		}
	}
	if asyncEvents() != was {
		t.Errorf("commits waited for no replica:\n%s", e.ha("events", "-n", "30"))
	}
	e.check()
}

// A former primary that is started without its agent is read-only. If an operator writes to it all the
// same, its agent later restarts and rebuilds it.
func TestFormerPrimaryStartedWithoutAgent(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "without SET PERSIST, only my.cnf can make a server start read-only")
	e := newE2E(t, "127.0.172.0")
	name, at := e.healthy().Primary, time.Now()
	e.kill(name, sandbox.KillHost)
	e.takenOver(name, at, 20*time.Second)

	dir := e.NodeDir(name)
	mysqld := exec.Command(os.Getenv("HA_MYSQLD"), "--defaults-file="+os.DevNull, "--user=root", "--datadir="+filepath.Join(dir, "data"),
		"--socket="+filepath.Join(dir, "mysqld.sock"), "--pid-file="+filepath.Join(dir, "mysqld.pid"), "--skip-networking", "--mysqlx=OFF",
		"--gtid-mode=ON", "--enforce-gtid-consistency=ON", "--innodb-buffer-pool-size=32M")
	mysqld.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := mysqld.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = mysqld.Wait() }()
	t.Cleanup(func() { _ = mysqld.Process.Kill() })
	db := e.root(name)
	e.eventually(time.Minute, "mysqld answers", func() (bool, string) { return db.PingContext(t.Context()) == nil, "" })
	var readOnly bool
	if err := db.QueryRowContext(t.Context(), "SELECT @@super_read_only").Scan(&readOnly); err != nil || !readOnly {
		t.Fatalf("it is writable beside the new primary: %v", err)
	}
	e.asRoot(name, "SET GLOBAL super_read_only = OFF", "CREATE DATABASE stray")

	e.start(name)
	e.eventually(2*time.Minute, "the node is rebuilt", func() (bool, string) {
		var stray int
		err := db.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = 'stray'").Scan(&stray)
		st := e.status()
		return err == nil && stray == 0 && st.Health == api.HealthOK, st.Doing
	})
	e.check()
}
