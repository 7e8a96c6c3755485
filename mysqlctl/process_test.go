package mysqlctl_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/process"
)

const enough = 30 * time.Second

// unblocked bounds a call that takes milliseconds, in tests where a blocked call would wait much longer or forever.
const unblocked = 5 * time.Second

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func mustBe(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error is %v, want %v", err, want)
	}
}

// within fails the test if f takes longer than d.
func within(t *testing.T, d time.Duration, what string, f func()) {
	t.Helper()
	start := time.Now()
	f()
	took := time.Since(start)
	if took > d {
		t.Errorf("%s took %s, more than %s", what, took, d)
	}
	t.Logf("%s: %s", what, took)
}

// medianTime returns the median duration of n calls of f, which a single stall of the machine does not affect.
func medianTime(n int, f func()) time.Duration {
	took := make([]time.Duration, n)
	for i := range took {
		start := time.Now()
		f()
		took[i] = time.Since(start)
	}
	slices.Sort(took)
	return took[n/2]
}

func TestInitializeOnlyIntoAnEmptyDirectory(t *testing.T) {
	ctx := mysqltest.Ctx(t, time.Minute)
	n := mysqltest.Wrap(t, mysqltest.Config(t, t.TempDir()))
	if ok, err := n.Initialized(); ok || err != nil {
		t.Fatalf("Initialized = %v, %v before", ok, err)
	}
	mustBe(t, n.Start(ctx), mysqlctl.ErrNotRunning)
	within(t, 20*time.Second, "initialise", func() { must(t, n.Initialize(ctx)) })
	if ok, err := n.Initialized(); !ok || err != nil {
		t.Fatalf("Initialized = %v, %v after", ok, err)
	}
	mustBe(t, n.Initialize(ctx), mysqlctl.ErrNotEmpty)
	must(t, n.Start(ctx))
	st := n.MustStatus()
	if !st.Executed.IsEmpty() {
		t.Errorf("a new server has executed %s", st.Executed)
	}
	if id, err := n.Tables.ClusterID(ctx); id != "" || err != nil {
		t.Errorf("ClusterID = %q, %v", id, err)
	}
}

func TestInitializeInterruptedLeavesNothing(t *testing.T) {
	n := mysqltest.Wrap(t, mysqltest.Config(t, t.TempDir()))
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	mustBe(t, n.Initialize(ctx), context.DeadlineExceeded)
	left, err := os.ReadDir(n.Config.DataDir)
	if err != nil || len(left) > 0 {
		t.Fatalf("left behind: %v, %v", left, err)
	}
}

func TestStartIsReadOnly(t *testing.T) {
	n := mysqltest.New(t)
	ctx := mysqltest.Ctx(t, enough)
	// Persisted variables must not make the server writable, nor read-only before ha's account is created.
	// The other persisted variables apply.
	const by = `"Metadata": {"Timestamp": 1797746739264522, "User": "root", "Host": "localhost"}}`
	format := `"Version": 2, "mysql_dynamic_parse_early_variables"`
	if !mysqltest.AtLeast(n.Version(), 8, 0, 29) {
		format = `"Version": 1, "mysql_server"`
	}
	must(t, os.WriteFile(filepath.Join(n.Config.DataDir, "mysqld-auto.cnf"),
		[]byte(`{`+format+`: {"super_read_only": {"Value": "ON", `+by+`, "read_only": {"Value": "OFF", `+by+`, "max_connections": {"Value": "77", `+by+`}}`), 0o600))
	within(t, 15*time.Second, "start", func() { must(t, n.Start(ctx)) })
	st := n.MustStatus()
	if !st.SuperReadOnly || !st.ReadOnly || st.Source.Enabled || st.Source.On || st.ReplicaAck || st.Replica != nil {
		t.Errorf("started with %+v", st)
	}
	if !st.Source.Plugin || len(st.Problems) > 0 {
		t.Errorf("problems: %v", st.Problems)
	}
	if uuid, err := n.Files.ServerUUIDOnDisk(); uuid != st.ServerUUID || err != nil {
		t.Errorf("uuid on disk %q, %v, server says %s", uuid, err, st.ServerUUID)
	}
	for name, want := range map[string]string{
		"rpl_semi_sync_source_timeout": "4294967295000", "sync_relay_log": "1", "relay_log_recovery": "0", "log_replica_updates": "1",
		"sync_binlog": "1", "innodb_flush_log_at_trx_commit": "1", "gtid_executed": "",
		mysqltest.ByFlavor(t, "skip_replica_start", "gtid_strict_mode"): "1",
		"max_connections": mysqltest.ByFlavor(t, "77", "200"), // MariaDB has no persisted variables
	} {
		if got := n.Value("SELECT @@global." + name); got != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}
	if _, err := n.App.ExecContext(ctx, "CREATE TABLE app.x (id INT)"); mysqltest.ErrorNumber(err) != 1290 {
		t.Errorf("a client's write: %v", err)
	}
	if _, err := os.Stat(n.Config.Socket + ".init"); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the init file with the password is still there: %v", err)
	}
	mustBe(t, n.Start(ctx), mysqlctl.ErrRunning)
	_, err := n.Files.OfflinePosition()
	mustBe(t, err, mysqlctl.ErrRunning)
}

func TestStartReportsFailure(t *testing.T) {
	n := mysqltest.New(t, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--no-such-option=1") })
	err := n.Start(mysqltest.Ctx(t, enough))
	mustBe(t, err, mysqlctl.ErrExited)
	if !strings.Contains(err.Error(), "no-such-option") {
		t.Errorf("error does not say why: %v", err)
	}
	select {
	case <-n.Process.Exited():
	default:
		t.Error("Exited is open")
	}
}

func TestAStaleSocketLockDoesNotStopAStart(t *testing.T) {
	n := mysqltest.New(t)
	// Its owner is alive, and no mysqld: this very test.
	must(t, os.WriteFile(n.Config.Socket+".lock", []byte(strconv.Itoa(os.Getpid())+"\n"), 0o600))
	must(t, n.Start(mysqltest.Ctx(t, enough)))
}

func TestAdoptAfterTheAgentDied(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, enough)
	pid := n.Process.PID()
	must(t, n.Connections.Close())
	again := mysqlctl.New(n.Config, mysqltest.Logger(t))
	defer again.Connections.Close()
	if again.Process.Alive() {
		t.Error("alive before Adopt")
	}
	if ok, err := again.Adopt(ctx); !ok || err != nil || again.Process.PID() != pid {
		t.Fatalf("Adopt = %v, %v, pid %d, want %d", ok, err, again.Process.PID(), pid)
	}
	if _, err := again.Monitor.Status(ctx); err != nil {
		t.Fatal(err)
	}
	mustBe(t, again.Start(ctx), mysqlctl.ErrRunning)
	exited := again.Process.Exited()
	select {
	case <-exited:
		t.Fatal("Exited is closed while it runs")
	default:
	}
	n.Signal(syscall.SIGKILL)
	within(t, time.Second, "exit seen", func() {
		select {
		case <-exited:
		case <-time.After(enough):
			t.Fatal("exit not seen")
		}
	})
	if again.Process.Alive() || again.Process.CoreDumping() {
		t.Error("alive after its end")
	}
	if ok, err := again.Adopt(ctx); ok || err != nil {
		t.Errorf("Adopt of nothing = %v, %v", ok, err)
	}
	must(t, again.Start(ctx)) // the lock files of the dead one are in the way
	if again.Process.PID() == pid || again.Process.Exited() == exited {
		t.Error("a new process has its own pid and channel")
	}
	must(t, again.Kill(ctx))
	must(t, again.Kill(ctx))
	if _, err := again.Monitor.Status(ctx); err == nil {
		t.Error("status of a killed server")
	}
}

// pausedStart is a start of a node's server that waits before it runs mysqld.
type pausedStart struct {
	*mysqlctl.Server
	pid    int // of the process that waits
	result <-chan error
	resume func()
}

// startAndPause starts a node's stopped server as another agent would. It returns when that start is about to run mysqld
// with arguments that match a shell pattern.
func startAndPause(ctx context.Context, t *testing.T, n *mysqltest.Node, pattern string) pausedStart {
	t.Helper()
	cfg := n.Config
	cfg.Mysqld = filepath.Join(t.TempDir(), "mysqld")
	pidFile, resumed := cfg.Mysqld+".pid", cfg.Mysqld+".resumed"
	must(t, os.WriteFile(cfg.Mysqld, fmt.Appendf(nil, `#!/bin/bash
case "$*" in %s)
	echo $$ >%q
	for _ in {1..1000}; do [ -e %q ] && break; sleep 0.1; done
esac
exec %q "$@"
`, pattern, pidFile, resumed, n.Config.Mysqld), 0o755))
	result := make(chan error, 1)
	p := pausedStart{Server: mysqlctl.New(cfg, mysqltest.Logger(t)), result: result}
	p.resume = func() { must(t, os.WriteFile(resumed, nil, 0o600)) }
	t.Cleanup(func() { p.Connections.Close() })
	go func() { result <- p.Start(ctx) }()
	polltest.Eventually(t, enough, "the start pauses", func() bool {
		p.pid = process.ReadPIDFile(pidFile)
		return p.pid > 0
	})
	return p
}

// An unmanaged mysqld starts at the same moment and gets the locks. Ours is killed and the other adopted.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestConcurrentStartAdoptsTheOtherMysqld(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, 3*enough)
	argv, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", n.Process.PID()))
	must(t, err)
	args := strings.Split(strings.TrimRight(string(argv), "\x00"), "\x00")
	args = slices.DeleteFunc(args, func(a string) bool { return strings.HasPrefix(a, "--init-file=") })
	must(t, n.Kill(ctx))
	ours := startAndPause(ctx, t, n, "*--init-file=*")
	unmanaged := exec.Command(args[0], args[1:]...)
	unmanaged.Dir = "/"
	unmanaged.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setsid: true}
	must(t, unmanaged.Start())
	defer func() {
		_ = unmanaged.Process.Kill()
		_ = unmanaged.Wait()
	}()

	mustBe(t, <-ours.result, mysqlctl.ErrRunning)
	polltest.Eventually(t, unblocked, "ours is killed, or it would take over when the other exits", func() bool {
		return errors.Is(syscall.Kill(ours.pid, 0), syscall.ESRCH)
	})
	if adopted, err := ours.Adopt(ctx); !adopted || err != nil || ours.Process.PID() != unmanaged.Process.Pid {
		t.Fatalf("Adopt = %v, %v, pid %d, want %d", adopted, err, ours.Process.PID(), unmanaged.Process.Pid)
	}
	_, err = ours.Monitor.Status(ctx)
	must(t, err)
}

// Another mysqld starts while the options are being read. It keeps its socket, without which no agent could fence it.
// MariaDB has no lock file that would show who owns the socket.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestStartLeavesTheSocketOfAnotherMysqld(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, 3*enough)
	must(t, n.Kill(ctx))
	ours := startAndPause(ctx, t, n, "*")
	must(t, n.Start(ctx))
	ours.resume()

	mustBe(t, <-ours.result, mysqlctl.ErrRunning)
	if adopted, err := ours.Adopt(ctx); !adopted || err != nil {
		t.Errorf("Adopt = %v, %v", adopted, err)
	}
}

// An unmanaged mysqld starts a moment later but gets some locks first. Ours exits, and the error names
// the other process rather than quoting InnoDB.
func TestStartFailsOnLocksOfAnotherMysqld(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "it has no doublewrite file to lock")
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, 6*enough) // for up to ten starts
	must(t, n.Kill(ctx))
	cfg := n.Config
	cfg.Mysqld = filepath.Join(t.TempDir(), "mysqld")
	ids := cfg.Mysqld + ".pid"
	must(t, os.WriteFile(cfg.Mysqld, fmt.Appendf(nil, `#!/bin/bash
case " $* " in *" --init-file="*)
	cd %q && (exec -a mysqld sleep 60 >/dev/null 2>&1) & echo $! >%q
esac
exec %q "$@"
`, cfg.DataDir, ids, n.Config.Mysqld), 0o755))
	ours := mysqlctl.New(cfg, mysqltest.Logger(t))
	defer ours.Connections.Close()
	for range 10 {
		release := lockBetween(t, cfg.DataDir)
		err := ours.Start(ctx)
		release()
		text, _ := os.ReadFile(ids)
		other, _ := strconv.Atoi(strings.TrimSpace(string(text)))
		if other > 0 {
			must(t, syscall.Kill(other, syscall.SIGKILL))
		}
		if err == nil { // InnoDB had all its locks before this test had one
			must(t, ours.Kill(ctx))
			continue
		}
		mustBe(t, err, mysqlctl.ErrRunning)
		if want := fmt.Sprintf("process %d came first", other); !strings.Contains(err.Error(), want) {
			t.Errorf("error is %v, want %q in it", err, want)
		}
		return
	}
	t.Fatal("mysqld had its locks first each time")
}

// lockBetween locks ibdata1 between InnoDB's first and second access to it, when InnoDB holds only the
// lock of its doublewrite file. It returns a function that releases the lock.
func lockBetween(t *testing.T, dataDir string) (release func()) {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dataDir, "#ib_*_0.dblwr"))
	if err != nil || len(found) != 1 {
		t.Fatal(found, err)
	}
	pages, err := os.OpenFile(found[0], os.O_RDWR, 0)
	must(t, err)
	system, err := os.OpenFile(filepath.Join(dataDir, "ibdata1"), os.O_RDWR, 0)
	must(t, err)
	lock := func(f *os.File, cmd int) (free bool) {
		l := syscall.Flock_t{Type: syscall.F_WRLCK}
		return syscall.FcntlFlock(f.Fd(), cmd, &l) == nil && (cmd == syscall.F_SETLK || l.Type == syscall.F_UNLCK)
	}
	var stop atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		for !stop.Load() && lock(pages, syscall.F_GETLK) {
		}
		for !stop.Load() && !lock(system, syscall.F_SETLK) {
		}
	}()
	return func() {
		stop.Store(true)
		<-done
		must(t, errors.Join(pages.Close(), system.Close()))
	}
}

func TestStartRepairsTheAccount(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, enough)
	// As after a clone of another cluster's node: another password, and locked.
	n.Exec("SET GLOBAL super_read_only = OFF", "SET sql_log_bin = 0", "ALTER USER ha_agent@localhost IDENTIFIED BY 'other' ACCOUNT LOCK")
	must(t, n.Kill(ctx))
	must(t, n.Start(ctx))
	if st := n.MustStatus(); !st.Executed.IsEmpty() {
		t.Errorf("the account made GTIDs: %s", st.Executed)
	}
}

func TestStopEndsCleanly(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, enough)
	within(t, 20*time.Second, "stop", func() { must(t, n.Stop(ctx)) })
	if n.Process.Alive() || !strings.Contains(n.Log(), "Shutdown complete") {
		t.Error("no clean shutdown")
	}
	for line := range strings.Lines(n.Log()) {
		if strings.Contains(line, "Forcing close") && strings.Contains(line, n.Config.Account.User) {
			t.Errorf("it waited 2 s for a session of ours: %s", line)
		}
	}
	must(t, n.Stop(ctx))
}

// Data that will be replaced are not flushed, but can still be opened again.
func TestStopFastFlushesNothing(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, enough)
	n.Exec("SET GLOBAL super_read_only = OFF", mysqltest.ByFlavor(t, "SET GLOBAL log_error_verbosity = 3", "SET GLOBAL log_warnings = 3"))
	n.Exec("CREATE TABLE app.fast (i INT PRIMARY KEY)", "INSERT INTO app.fast VALUES (1), (2)")
	held := n.MustStatus().Executed
	must(t, n.StopFast(ctx))
	if log := n.Log(); n.Process.Alive() || !strings.Contains(log, mysqltest.ByFlavor(t, "very fast shutdown", "innodb_fast_shutdown=2")) || !strings.Contains(log, "Shutdown complete") {
		t.Errorf("flushed, or no clean end:\n%s", log)
	}
	must(t, n.StopFast(ctx)) // nothing to do
	must(t, n.Start(ctx))
	if again := n.MustStatus().Executed; !again.Equal(held) || n.Value("SELECT COUNT(*) FROM app.fast") != "2" {
		t.Errorf("opened again it holds %s, not %s", again, held)
	}
}

// A frozen server must not hold its callers, whatever they ask of it.
func TestCallsReturnAtTheirDeadlineOnAFrozenServer(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	n.Freeze()
	const deadline = 300 * time.Millisecond
	// The limit allows for a busy machine, but not for a wait of conn.ConnectTimeout.
	const limit = deadline + mysqlctl.KillGrace + 750*time.Millisecond
	first, cancel := context.WithTimeout(t.Context(), deadline)
	defer cancel()
	within(t, limit, "abandon", func() {
		mustBe(t, n.Primary.OpenWrites(first), mysqlctl.ErrAbandoned)
	})
	calls := map[string]func(context.Context) error{
		"Status":          func(ctx context.Context) error { _, err := n.Monitor.Status(ctx); return err },
		"Position":        func(ctx context.Context) error { _, err := n.Replica.Position(ctx); return err },
		"ClusterID":       func(ctx context.Context) error { _, err := n.Tables.ClusterID(ctx); return err },
		"Fence":           n.Primary.Fence,
		"Poison":          n.Primary.Poison,
		"OpenWrites":      n.Primary.OpenWrites,
		"KillClients":     n.Primary.KillClients,
		"KillOwnSessions": n.Primary.KillOwnSessions,
		"SealReplica":     func(ctx context.Context) error { _, err := n.Replica.SealReplica(ctx); return err },
		"Drain":           func(ctx context.Context) error { _, err := n.Replica.Drain(ctx); return err },
		"ConfigureSource": func(ctx context.Context) error { return n.Primary.ConfigureSource(ctx, 1) },
		"Follow":          func(ctx context.Context) error { return n.Replica.Follow(ctx, n.Source(), true) },
		"Barrier":         func(ctx context.Context) error { return n.Primary.Barrier(ctx, 1, 1) },
		"Stop":            n.Stop,
	}
	for name, call := range calls {
		ctx, cancel := context.WithTimeout(t.Context(), deadline)
		start := time.Now()
		err := call(ctx)
		took := time.Since(start)
		cancel()
		if err == nil || took > limit {
			t.Errorf("%s: %v after %s", name, err, took)
		}
	}
	if !n.Process.Alive() {
		t.Error("a frozen server is alive")
	}
	must(t, n.Kill(mysqltest.Ctx(t, enough)))
}
