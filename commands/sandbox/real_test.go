package sandbox_test

import (
	"bytes"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql" // the driver

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
)

// These tests run the real binary with real servers, as a user would.

// build returns the path of ha. It is kept between runs, because each test may have a process of its own.
var build = sync.OnceValues(func() (string, error) {
	binary, err := filepath.Abs("../../.cache/sandbox/ha")
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(filepath.Dir(binary), 0o755); err != nil {
		return "", err
	}
	// The first process builds it. The others then find it up to date, and do not replace it while it is in use.
	lock, err := os.Create(binary + ".lock")
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", err
	}
	cmd := exec.Command("go", "build", "-buildvcs=false", "-o", binary, "ha")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build: %w\n%s", err, out)
	}
	return binary, nil
})

// binary is set by newTestSandbox.
var binary string

// testSandbox is a test's sandbox, with its own addresses and registry.
type testSandbox struct {
	t    *testing.T
	home string // XDG_STATE_HOME
	dir  string
	base string
}

// newTestSandbox skips the test if there is no mysqld, builds the binary once, and registers cleanup.
func newTestSandbox(t *testing.T, base string) *testSandbox {
	t.Helper()
	if testing.Short() || os.Getenv("HA_MYSQLD") == "" {
		t.Skip("needs a mysqld: set HA_MYSQLD, and no -short")
	}
	var err error
	if binary, err = build(); err != nil {
		t.Fatal(err)
	}
	home, err := os.MkdirTemp("", "hat") // a short path, because it will contain sockets
	if err != nil {
		t.Fatal(err)
	}
	r := &testSandbox{t: t, home: home, dir: filepath.Join(home, "s"), base: base}
	t.Cleanup(func() { os.RemoveAll(home) })
	r.cleanUp()
	return r
}

// sibling returns another sandbox of the same user.
func (r *testSandbox) sibling(base string) *testSandbox {
	o := &testSandbox{t: r.t, home: r.home, dir: r.dir + "2", base: base}
	o.cleanUp()
	return o
}

func (r *testSandbox) cleanUp() {
	r.t.Cleanup(func() {
		if r.t.Failed() {
			logs, _ := filepath.Glob(r.dir + "/n*/agent.log")
			for _, l := range logs {
				text, _ := os.ReadFile(l)
				r.t.Logf("%s:\n%s", l, text[max(0, len(text)-4000):])
			}
		}
		s, err := sandbox.Open(r.dir)
		if err != nil {
			return
		}
		if err := s.Down(context.Background(), true, nil); err != nil {
			r.t.Errorf("clean up: %v", err)
		}
	})
}

// ha runs a command and returns its exit code.
func (r *testSandbox) ha(args ...string) (code int, stdout, errOutput string) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+r.home, "XDG_CONFIG_HOME="+r.home+"/config", "HA_CONFIG=")
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		r.t.Fatalf("ha %v: %v", args, err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), stderr.String()
}

// sandbox runs ha sandbox COMMAND --dir ... and checks the exit code.
func (r *testSandbox) sandbox(want int, command string, args ...string) (stdout, stderr string) {
	r.t.Helper()
	code, out, stderr := r.ha(append([]string{"sandbox", command, "--dir", r.dir}, args...)...)
	if code != want {
		r.t.Fatalf("ha sandbox %s %v: exit code %d, want %d\n%s%s", command, args, code, want, out, stderr)
	}
	return out, stderr
}

func (r *testSandbox) up(args ...string) {
	r.t.Helper()
	r.sandbox(0, "up", append([]string{"--base-address", r.base}, args...)...)
}

// status queries the agent at an address, or any agent if it is empty.
func (r *testSandbox) status(addr string) (int, api.Status) {
	r.t.Helper()
	args := []string{"status", "-o", "json"}
	if addr != "" {
		args = append(args, "--addr", addr)
	}
	code, out, stderr := r.ha(args...)
	var st api.Status
	if out != "" {
		if err := json.Unmarshal([]byte(out), &st); err != nil {
			r.t.Fatalf("status: %v\n%s%s", err, out, stderr)
		}
	}
	return code, st
}

// await polls until ha status has the exit code.
func (r *testSandbox) await(want int) api.Status {
	r.t.Helper()
	var code int
	var st api.Status
	polltest.Succeeds(r.t, 90*time.Second, fmt.Sprintf("ha status exits with %d", want), polltest.Described(func() (bool, string) {
		code, st = r.status("")
		return code == want, fmt.Sprintf("exit code %d, %+v", code, st)
	}))
	return st
}

// awaitSuccessor polls until a node other than old is the primary. The period without a
// primary is shorter than the polling interval, so a test cannot wait for it.
func (r *testSandbox) awaitSuccessor(old string) {
	r.t.Helper()
	polltest.Succeeds(r.t, 90*time.Second, "a node takes over from "+old, polltest.Described(func() (bool, string) {
		code, st := r.status("")
		return code == coded.ExitDegraded && st.Primary != old && st.Primary != "", fmt.Sprintf("exit code %d, %+v", code, st)
	}))
}

// awaitHealthy polls until the cluster is as healthy as after up.
func (r *testSandbox) awaitHealthy() api.Status {
	r.t.Helper()
	s, err := sandbox.Open(r.dir)
	if err != nil {
		r.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), 90*time.Second)
	defer cancel()
	st, err := s.AwaitHealthy(ctx, nil)
	if err != nil {
		r.t.Fatalf("not healthy again: %v", err)
	}
	return st
}

func (r *testSandbox) processes() int {
	s, err := sandbox.Open(r.dir)
	if err != nil {
		return 0
	}
	return len(s.PIDs("", ""))
}

func (r *testSandbox) exec(node, statement string) error {
	s, err := sandbox.Open(r.dir)
	if err != nil {
		return err
	}
	dsn, err := s.DSN(node)
	if err != nil {
		return err
	}
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		return err
	}
	defer db.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	_, err = db.ExecContext(ctx, statement)
	return err
}

func other(st api.Status, not ...string) string {
	for _, n := range st.Nodes {
		if n.Role == "replica" && !strings.Contains(strings.Join(not, " "), n.Name) {
			return n.Name
		}
	}
	return ""
}

// The life cycle of a sandbox, covering each exit code of ha status.
func TestLife(t *testing.T) {
	r := newTestSandbox(t, "127.0.41.0")
	began := time.Now()
	r.up()
	t.Logf("up in an empty directory: %.1f s", time.Since(began).Seconds())
	code, st := r.status("127.0.41.2:8801")
	if code != 0 || st.Health != api.HealthOK || len(st.Nodes) != 3 || st.Acks != 1 || len(st.AckSet) != 2 {
		t.Fatalf("exit code %d: %+v", code, st)
	}

	r.up()
	if _, again := r.status("127.0.41.2:8801"); again.Epoch != st.Epoch || again.Health != api.HealthOK {
		t.Errorf("up of what runs has changed the cluster: %+v", again)
	}
	r.sandbox(2, "up", "--nodes", "5")
	r.sandbox(0, "start", st.Primary)

	if err := r.exec(st.Primary, "CREATE TABLE t (i INT PRIMARY KEY)"); err != nil {
		t.Errorf("app cannot write: %v", err)
	}
	if err := r.exec(st.Primary, "SET GLOBAL read_only=ON"); err == nil {
		t.Error("app may set global variables")
	}
	if err := r.exec(other(st), "INSERT INTO t VALUES (1)"); err == nil {
		t.Error("app may write to a replica")
	}

	replica := other(st)
	r.sandbox(0, "kill", replica, "host")
	r.await(coded.ExitDegraded)
	r.sandbox(0, "start", replica)
	r.awaitHealthy()
	r.sandbox(0, "kill", replica, "agent")
	r.await(coded.ExitDegraded)
	r.sandbox(0, "start", replica)
	st = r.awaitHealthy()

	old := st.Primary
	r.sandbox(0, "kill", old, "mysqld")
	r.awaitSuccessor(old) // the status is briefly stale
	if st = r.awaitHealthy(); st.Primary == "" || st.Epoch < 2 {
		t.Errorf("after the primary's mysqld was killed: %+v", st)
	}
	old = st.Primary
	r.sandbox(0, "kill", old, "host")
	r.awaitSuccessor(old)
	r.sandbox(0, "start", old)
	r.awaitHealthy()

	r.wants(0, []string{"n4 has joined and " + mysqltest.ByFlavor(t, "acknowledges commits", "replicates as a spare")}, "sandbox", "add", "--dir", r.dir)
}

//ha:run mysql=long mariadb=long mysql-9=release
func TestAllAgentsKilled(t *testing.T) {
	r := newTestSandbox(t, "127.0.42.0")
	r.up()
	_, st := r.status("")
	for _, n := range st.Nodes {
		r.sandbox(0, "kill", n.Name, "agent")
	}
	code, out, stderr := r.ha("status")
	if code != coded.ExitUnreachable || out != "" {
		t.Fatalf("exit code %d\n%s", code, out)
	}
	for _, n := range st.Nodes {
		if !strings.Contains(stderr, n.Address) {
			t.Errorf("%s is not named: %s", n.Address, stderr)
		}
	}
	r.sandbox(0, "start", "n2")
	if st := r.await(coded.ExitNoQuorum); len(st.Issues) == 0 {
		t.Errorf("no issue: %+v", st)
	}
	r.sandbox(0, "start", "n1")
	r.sandbox(0, "start", "n3")
	r.awaitHealthy()

	r.sandbox(0, "down")
	if n := r.processes(); n != 0 {
		t.Errorf("%d processes are left", n)
	}
	if code, _, _ := r.ha("status", "--addr", "127.0.42.1:8801"); code != coded.ExitUnreachable {
		t.Errorf("exit code %d after down", code)
	}
	r.sandbox(0, "down")
	began := time.Now()
	r.up()
	t.Logf("up with data: %.1f s", time.Since(began).Seconds())
	r.sandbox(0, "down", "--purge")
	if _, err := os.Stat(r.dir); !os.IsNotExist(err) {
		t.Errorf("the directory is left: %v", err)
	}
}

//ha:run mysql=long mariadb=long mysql-9=release
func TestWitness(t *testing.T) {
	r := newTestSandbox(t, "127.0.43.0")
	r.up("--nodes", "2", "--witnesses", "1")
	code, st := r.status("127.0.43.3")
	if code != 0 || st.Nodes[2].Role != "witness" || st.Nodes[2].MySQL != "" || len(st.AckSet) != 1 {
		t.Fatalf("exit code %d: %+v", code, st)
	}
	old := st.Primary
	r.sandbox(0, "kill", old, "host")
	r.awaitSuccessor(old)
	r.sandbox(0, "start", old)
	r.awaitHealthy()
	r.sandbox(2, "kill", "n3", "mysqld")
}

//ha:run mysql=long mariadb=long mysql-9=release
func TestSideBySide(t *testing.T) {
	a := newTestSandbox(t, "127.0.44.0")
	b := a.sibling("127.0.45.0")
	a.up("--nodes", "1", "--no-router")
	a.up() // like a sandbox of an older release, it stays without a router
	if n := a.processes(); n != 2 {
		t.Errorf("%d processes, want an agent and a mysqld", n)
	}
	b.up("--nodes", "1", "--port", "8811", "--mysql-port", "3316")
	if code, st := a.status("127.0.44.1"); code != 0 || st.Nodes[0].Address != "127.0.44.1:8801" {
		t.Errorf("exit code %d: %+v", code, st)
	}
	if code, st := a.status("127.0.45.1:8811"); code != 0 || st.Nodes[0].MySQL != "127.0.45.1:3316" {
		t.Errorf("exit code %d: %+v", code, st)
	}
	if code, _, stderr := a.ha("status"); code != coded.ExitUsage || !strings.Contains(stderr, "2 sandboxes") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	a.sandbox(0, "down")
	if a.processes() != 0 || b.processes() != 3 {
		t.Errorf("%d and %d processes", a.processes(), b.processes())
	}
	if code, st := b.status(""); code != 0 || st.Nodes[0].Address != "127.0.45.1:8811" {
		t.Errorf("the one that is left: exit code %d: %+v", code, st)
	}
}

func TestPortTaken(t *testing.T) {
	r := newTestSandbox(t, "127.0.46.0")
	l, err := net.Listen("tcp", "127.0.46.2:3306")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for range 2 { // the first attempt must not spoil the directory
		if _, stderr := r.sandbox(1, "up", "--base-address", r.base); !strings.Contains(stderr, "127.0.46.2:3306 is taken") {
			t.Error(stderr)
		}
	}
	if n := r.processes(); n != 0 {
		t.Errorf("%d processes were started", n)
	}
}

func TestNoMysqld(t *testing.T) {
	r := newTestSandbox(t, "127.0.47.0")
	_, stderr := r.sandbox(1, "up", "--mysqld", "/nonexistent/mysqld")
	if !strings.Contains(stderr, "make deps") {
		t.Error(stderr)
	}
}

// An interrupted up reports that its processes keep running.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestInterrupt(t *testing.T) {
	r := newTestSandbox(t, "127.0.48.0")
	cmd := exec.Command(binary, "sandbox", "up", "--dir", r.dir, "--base-address", r.base)
	cmd.Env = append(os.Environ(), "XDG_STATE_HOME="+r.home)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	polltest.Eventually(t, time.Minute, "the agents run", func() bool { return r.processes() >= 3 })
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	err := cmd.Wait()
	if code := cmd.ProcessState.ExitCode(); code != coded.ExitInterrupted || !strings.Contains(stderr.String(), "keep running") {
		t.Errorf("%v, exit code %d: %s", err, code, stderr.String())
	}
	r.up()
}
