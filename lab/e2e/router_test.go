package e2e

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/lab/load"
	"ha/mysqlctl/mysqltest"
)

// Sessions behind a router survive switchovers without an error, unless a job keeps its named lock for too long. After a
// crash, an idle session goes on, and one in a transaction gets error 1213.
//
//ha:run mysql=ci mariadb=long alone
func TestRouter(t *testing.T) {
	e := newE2E(t, "127.0.227.0")
	r := e.router(1)
	stop := r.writers(3)
	variable := e.sessionAt(r.write, "SELECT 7 INTO @a")
	job, err := e.NewLogin(t.Context(), r.write, "job")
	e.must(err)
	locked, worker := e.sessionAs(job, "DO GET_LOCK('a', 0)"), e.sessionAs(job, "DO 1")
	r.await("it has 6 sessions", func(st api.RouterStatus) bool { return st.Sessions == 6 })
	first := e.healthy().Primary
	if said := strings.Join(strings.Fields(e.ha("status")), " "); !strings.Contains(said, "r1 127.0.0.1 "+first+" 6 0") {
		t.Errorf("ha status: %s", said)
	}

	if said := e.ha("switchover", "--dry-run"); !strings.Contains(said, "named lock 'a'") {
		t.Errorf("the dry run does not name the holder: %s", said)
	}
	e.ha("config", "set", "router_drain=1s") // a switchover waits five times as long for locks
	if said := e.ha("switchover"); !strings.Contains(said, "routers: 4 sessions moved, 2 closed (") {
		t.Errorf("ha switchover: %s", said)
	}
	if locked.run("DO 1") == nil || worker.run("DO 1") == nil {
		t.Error("a job went on without its lock")
	}
	e.healthy()
	out := e.switchOver()
	if s := out.Sessions; s.Routers != 1 || s.Moved != 4 || len(s.Closed)+len(s.Silent)+s.Pending != 0 {
		t.Errorf("sessions: %+v", s)
	}
	variable.isOn(out.Primary)
	if a := variable.number("SELECT @a"); a != 7 {
		t.Errorf("@a = %d", a)
	}
	stop()

	idle, open := e.sessionAt(r.write, "DO 1"), e.sessionAt(r.write, "BEGIN", routedInsert)
	e.kill(e.healthy().Primary, sandbox.KillMysqld)
	e.sessionAt(r.write, routedInsert)
	e.must(idle.run(routedInsert))
	if err := open.run("COMMIT"); !errors.Is(err, load.ErrDeadlock) {
		t.Errorf("the lost transaction got %v, want error 1213", err)
	}
	e.must(open.run("BEGIN", routedInsert, "COMMIT"))
}

// A switchover lets a job finish under its lock, and holds no one back meanwhile. The agents' catalog keeps a session whose
// trigger has taken a lock from being moved at a crash.
func TestRouterLockHolders(t *testing.T) {
	e := newE2E(t, "127.0.252.0")
	r := e.router(1)
	e.ha("config", "set", "router_drain=5s")
	before := e.healthy()
	locked, worker := e.sessionAt(r.write, "DO GET_LOCK('a', 0)"), e.sessionAt(r.write)
	switched := make(chan error, 1)
	go func() { _, err := e.Switchover(t.Context()); switched <- err }()
	for range 20 {
		e.wait(100 * time.Millisecond)
		e.must(worker.run(routedInsert))
		worker.isOn(before.Primary)
	}
	e.must(locked.run("DO RELEASE_LOCK('a')"))
	e.must(<-switched)
	primary := e.healthy().Primary
	locked.isOn(primary)
	worker.isOn(primary)

	e.must(e.Exec(t.Context(), "CREATE TABLE locking (id INT PRIMARY KEY)", "CREATE TRIGGER locking BEFORE INSERT ON locking FOR EACH ROW DO GET_LOCK('b', 0)"))
	job, err := e.NewLogin(t.Context(), r.write, "job")
	e.must(err)
	hidden := e.sessionAs(job, "INSERT INTO locking VALUES (1)")
	e.kill(primary, sandbox.KillMysqld)
	e.must(worker.run(routedInsert))
	if hidden.run("DO 1") == nil {
		t.Error("a session went on without the lock that its trigger took")
	}
}

// Every command that changes the primary on purpose drains the routers.
func TestRouterPlannedChanges(t *testing.T) {
	e := newE2E(t, "127.0.228.0")
	stop := e.router(1).writers(2)
	e.healthy()
	if said := e.ha("drill", "--yes"); strings.Count(said, "routers: 2 sessions moved, 0 closed\n") != 2 || !strings.Contains(said, "no router moves") {
		t.Errorf("ha drill: %s", said)
	}
	if said := e.ha("mysqld", "restart", e.healthy().Primary); !strings.Contains(said, "routers: 2 sessions moved") {
		t.Errorf("ha mysqld restart: %s", said)
	}
	if code, said := e.local("step-down", "--config", e.configOf(e.healthy().Primary)); code != 0 {
		t.Errorf("ha step-down: exit code %d: %s", code, said)
	}
	if st := e.status(); st.Epoch != e.epoch+4 {
		t.Errorf("epoch %d after four switchovers from epoch %d", st.Epoch, e.epoch)
	}
	stop()
}

func TestRouterSwitchoverGivenUp(t *testing.T) {
	e := newE2E(t, "127.0.229.0")
	r := e.router(1)
	stop := r.writers(2)
	bound := e.sessionAt(r.write, "CREATE TEMPORARY TABLE mine (i INT)")
	primary, err := e.HealthyPrimary(t.Context())
	e.must(err)
	e.sessionAt(primary.MySQL, "CREATE TABLE held (i INT PRIMARY KEY)", "LOCK TABLES held WRITE")
	if code, said := e.try("switchover"); code != coded.ExitBusy {
		t.Fatalf("exit code %d: %s", code, said)
	}
	e.must(bound.run("INSERT INTO mine VALUES (1)"))
	stop()
	if log := r.log(); !strings.Contains(log, "holding transactions") || strings.Contains(log, "not ended in time") {
		t.Error("the hold did not begin, or ended only at the router's deadline")
	}
}

func TestRouterFrozen(t *testing.T) {
	e := newE2E(t, "127.0.230.0")
	frozen, other := e.router(1), e.router(2)
	idle := e.sessionAt(frozen.write, "DO 1")
	thaw := func() {
		e.must(frozen.cmd.Process.Signal(syscall.SIGCONT))
		now := e.healthy()
		frozen.await("it catches up", func(st api.RouterStatus) bool { return st.Epoch == now.Epoch })
		idle.isOn(now.Primary)
	}
	stop := other.writers(2)
	e.ha("config", "set", "router_drain=1s")
	e.healthy()
	e.must(frozen.cmd.Process.Signal(syscall.SIGSTOP))
	out := e.switchOver()
	t.Logf("the switchover took %d ms: %+v", out.TookMS, out.Sessions)
	if out.TookMS < 1000 || out.Sessions.Moved != 2 {
		t.Error("want a wait for one router, and the sessions of the other")
	}
	stop()
	thaw()

	// The primary crashes while a switchover waits for both routers.
	e.ha("config", "set", "router_drain=30s")
	before := e.healthy()
	e.sessionAt(other.write, "BEGIN", routedInsert)
	held := strings.Count(other.log(), "holding transactions")
	e.background(e.Binary, "switchover", "--timeout", "3m", "--config", e.ClientConfig())
	e.eventually(routerTimeout, "the hold begins", func() (bool, string) { return strings.Count(other.log(), "holding transactions") > held, "" })
	e.must(frozen.cmd.Process.Signal(syscall.SIGSTOP))
	at := time.Now()
	e.kill(before.Primary, sandbox.KillMysqld)
	e.sessionAt(other.write, routedInsert)
	if took := time.Since(at); took > 3*time.Second {
		t.Errorf("the failover took %v", took)
	}
	thaw()
	e.check()
}

func TestRouterWithoutAgents(t *testing.T) {
	e := newE2E(t, "127.0.231.0")
	r := e.router(1)
	e.ha("config", "set", "lease=1m") // outlasts the absence of the agents
	e.byMysqld()                      // so that commits need no agent
	stop := r.writers(2)
	before := e.healthy()
	for _, node := range []string{before.Coordinator, before.Primary} {
		e.kill(node, sandbox.KillAgent)
		e.start(node)
		e.healthy()
	}
	r.await("it has two replicas", func(st api.RouterStatus) bool { return len(st.Replicas) == 2 })

	// All agents die in the middle of a switchover.
	open := e.sessionAt(r.write, "BEGIN", "SELECT * FROM routed")
	e.background(e.Binary, "switchover", "--config", e.ClientConfig())
	r.awaitLog("holding transactions")
	for _, n := range e.Nodes {
		e.kill(n.Name, sandbox.KillAgent)
	}
	r.awaitLog("not ended in time")
	e.must(open.run("COMMIT"))
	stop()
	if n := strings.Count(r.log(), "using the primary"); n != 1 {
		t.Errorf("the router found the primary %d times", n)
	}

	r.kill()
	r.start()
	e.sessionAt(r.write, routedInsert).isOn(before.Primary)
	e.sessionAt(r.read, "DO 1")
	for _, n := range e.Nodes[1:] {
		e.start(n.Name)
	}
	r.await("it finds the agents that are not in its configuration", func(api.RouterStatus) bool { return true })
}

func TestRouterReadPort(t *testing.T) {
	e := newE2E(t, "127.0.232.0")
	r := e.router(1)
	var replicas []string
	both := func(st api.RouterStatus) bool { replicas = st.Replicas; return len(replicas) == 2 }
	r.await("it has two replicas", both)
	a, b := e.sessionAt(r.read), e.sessionAt(r.read)
	if a.number("SELECT @@server_id") == b.number("SELECT @@server_id") {
		t.Error("both sessions are on one server")
	}
	slow, err := e.Node(replicas[0])
	e.must(err)
	blocker := e.sessionAt(slow.MySQL, "LOCK TABLES load_rows READ")
	r.await("it drops the replica that lags", func(st api.RouterStatus) bool { return slices.Equal(st.Replicas, replicas[1:]) })
	for _, s := range []routedSession{a, b, e.sessionAt(r.read)} {
		s.isOn(replicas[1])
	}
	e.must(blocker.run("UNLOCK TABLES"))
	r.await("the replica returns", both)
}

// Rotating the secret ends the credential. The router keeps its server, and picks up the new file.
func TestRouterCredential(t *testing.T) {
	e := newE2E(t, "127.0.234.0")
	r := e.router(1)
	stop := r.writers(1)
	if exit, said := e.rotate(""); exit != 0 || !strings.Contains(said, "ha router credential") {
		t.Fatalf("exit code %d: %s", exit, said)
	}
	r.awaitLog("the credential is not valid")
	e.eventually(routerTimeout, "the router is not listed", func() (bool, string) {
		st := e.healthy()
		return len(st.Routers) == 0, fmt.Sprint(st.Routers)
	})
	r.awaitHealth("degraded: the credential is not valid")
	e.issue(coded.CodeRouterRefused, "127.0.0.1", true)
	if said := e.ha("switchover", "--dry-run"); !strings.Contains(said, "warning: "+coded.CodeRouterRefused) {
		t.Errorf("ha switchover: %s", said)
	}
	r.writeCredential()
	r.awaitHealth("ok")
	e.issue(coded.CodeRouterRefused, "", false)
	r.await("it is back", func(st api.RouterStatus) bool { return st.Primary != "" })
	stop()
}

func TestRouterVerifiesRebuiltServer(t *testing.T) {
	e := newE2E(t, "127.0.235.0")
	r := e.router(1)
	stop := r.writers(2)
	var node string
	r.await("it has a replica", func(st api.RouterStatus) bool {
		if len(st.Replicas) > 0 {
			node = st.Replicas[0]
		}
		return node != ""
	})
	was := e.certificateOf(node)
	e.ha("rebuild", "--node", node, "--from", "best", "--wait", "50s")
	e.healthy()
	if e.certificateOf(node) == was {
		t.Fatal("the rebuild kept the certificate")
	}
	e.catchUp(node)
	if s := e.switchOver("--to", node).Sessions; s.Moved != 2 {
		t.Errorf("sessions: %+v", s)
	}
	stop()
}

// certificateOf returns the certificate of a node's mysqld.
func (e *e2e) certificateOf(node string) string {
	e.Helper()
	n, err := e.Node(node)
	e.must(err)
	cluster, err := e.Cluster()
	e.must(err)
	cluster.Addrs = []string{n.Agent}
	client, err := cluster.Client()
	e.must(err)
	defer client.HTTP.CloseIdleConnections()
	var c struct{ Chain string }
	_, err = client.Get(mysqltest.Ctx(e, routerTimeout), api.PathCertificates, &c)
	e.must(err)
	return c.Chain
}

func TestRouterFollowsRecovery(t *testing.T) {
	e := newWide(t, "127.0.236.0", 3)
	r := e.router(1)
	lost, up := e.split(e.healthy(), 2, true)
	for _, n := range lost {
		e.kill(n, sandbox.KillHost)
	}
	e.wait(8 * time.Second) // the lease
	on := e.recovers(up, lost)
	if code, said := e.local(append(e.recoverArgs(on, lost), "--allow-data-loss")...); code != 0 {
		t.Fatalf("exit code %d: %s", code, said)
	}
	e.sessionAt(r.write, routedInsert).isOn(on)
}
