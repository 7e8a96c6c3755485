package e2e

import (
	"slices"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

//ha:file mysql=release suite=pairs HA_PAIRS=1

func TestPairMaintenance(t *testing.T) {
	pairs(t)
	e := newControlCluster(t, "", sandbox.Options{Base: "127.0.150.0", Witnesses: -1})
	e.pair("router", maintenanceWithRouter)
	e.pair("failover", maintenanceWithFailover)
	e.pair("stop", maintenanceAfterStop)
	e.pair("rolling", maintenanceDuringRestart)
	e.pair("refill", maintenanceWithRefill)
	e.pair("follower", maintenanceWithFollower)
	e.check()
}

// The operator has stopped replication on one replica, while the others switch over and back.
func maintenanceWithRouter(e controlCluster) {
	primary, replicas := e.roles()
	other, node := replicas[0], replicas[1]
	router := e.router(1)
	defer router.writers(1)()
	defer e.maintain(node)()
	router.await("reads avoid "+node, func(st api.RouterStatus) bool { return slices.Equal(st.Replicas, []string{other}) })
	conn, err := e.root(node).Conn(e.Context())
	e.must(err)
	defer conn.Close()
	operator := routedSession{e.e2e, conn}
	e.must(operator.run("STOP REPLICA"))
	for _, next := range []string{other, primary, other} {
		e.makePrimary(next)
	}
	e.must(operator.run("DO 1"))
	if e.receives(node) {
		e.Errorf("replication on %s was started during its maintenance", node)
	}
	router.await("reads avoid "+node, func(st api.RouterStatus) bool { return slices.Equal(st.Replicas, []string{primary}) })
}

// A former primary counts every member that was not sealed in its ack set, even one under maintenance. With the
// strict policy, that member remains there until another one acknowledges.
func maintenanceWithFailover(e controlCluster) {
	primary, replicas := e.roles()
	e.makePrimary(replicas[0])
	e.do("config", "set", "availability=strict")
	defer e.do("config", "set", "availability=available")
	defer e.maintain(replicas[1])()
	e.kill(replicas[1], sandbox.KillMysqld)
	e.kill(replicas[0], sandbox.KillHost)
	e.await(primary+" is promoted", func(st api.Status) bool { return slices.Contains(st.AckSet, replicas[0]) })
	e.staysDown(replicas[1])
	e.start(replicas[0])
	e.issue(coded.CodeNoFailover, "availability is strict", true)
	e.grow(5)
}

// The last live acker keeps acknowledging while its maintenance waits, even after its mysqld has crashed.
func maintenanceAfterStop(e controlCluster) {
	_, replicas := e.roles()
	e.do("config", "set", "availability=strict")
	defer e.do("config", "set", "availability=available")
	e.do("mysqld", "stop", replicas[0])
	defer e.do("mysqld", "start", replicas[0])
	e.expect(coded.ExitTimeout, "stays in force", "maintenance", replicas[1], "on", "--timeout", "5s")
	defer e.do("maintenance", replicas[1], "off")
	e.issue(coded.CodeMaintenance, "still in the ack set", true)
	e.grow(20)
	e.kill(replicas[1], sandbox.KillMysqld)
	e.grow(20)
}

// The maintenance begins while a server stops. No command may then wait for a start that does not come.
func maintenanceDuringRestart(e controlCluster) {
	_, replicas := e.roles()
	node := replicas[0]
	defer e.staysSynchronous()()
	e.rollUntil(node+": stopping mysqld", "--wait", "15s")
	thaw := e.frozen(node, sandbox.KillMysqld)
	end := e.maintain(node)
	thaw()
	e.expect(coded.ExitFailed, "is under maintenance", "mysqld", "restart", "--watch", "--timeout", "1m")
	e.do("mysqld", "restart", "--cancel")
	end()
	e.healthy()

	defer e.maintain(node)()
	restarted := e.expectRestarts()
	e.expect(coded.ExitRefused, coded.CodeMaintenance, "mysqld", "restart", node, "--timeout", "30s")
	restarted(0)
	e.do("mysqld", "stop", node)
	e.expect(coded.ExitRefused, coded.CodeMaintenance, "mysqld", "start", node, "--timeout", "30s")
}

// withEmptyMemoryTable restarts a replica while a lock keeps it from fetching the rows of a MEMORY table. After unlock,
// its agent wants to restart it once more.
func (e controlCluster) withEmptyMemoryTable(primary, node string) (unlock func()) {
	e.Helper()
	e.exec(primary, "CREATE TABLE memory (id INT PRIMARY KEY) ENGINE=MEMORY", "INSERT INTO memory VALUES (1)")
	e.awaitMemoryRow(node)
	p, err := e.Node(primary)
	e.must(err)
	session := e.sessionAt(p.MySQL, "LOCK TABLES memory WRITE")
	e.do("mysqld", "restart", node)
	e.issue(coded.CodeNotRefilled, "", true)
	return func() { e.must(session.run("UNLOCK TABLES")) }
}

func (e controlCluster) awaitMemoryRow(node string) {
	e.Helper()
	db, ctx := e.root(node), mysqltest.Ctx(e, controlTimeout)
	e.await(node+" has the row", func(api.Status) bool { return db.QueryRowContext(ctx, "SELECT id FROM memory").Scan(new(int)) == nil })
}

func maintenanceWithRefill(e controlCluster) {
	primary, replicas := e.roles()
	unlock := e.withEmptyMemoryTable(primary, replicas[0])
	defer e.exec(primary, "DROP TABLE memory")
	defer e.awaitMemoryRow(replicas[0])
	defer e.maintain(replicas[0])()
	restarted := e.expectRestarts()
	unlock()
	e.wait(45 * time.Second) // each of three nodes has a turn every 30 s
	restarted(0)
}

// A follower does not acknowledge, so the maintenance of the other replica leaves none that does.
func maintenanceWithFollower(e controlCluster) {
	e.makePrimary("n1")
	e.reconfigure("n3", `role = "follower"`)
	defer e.reconfigure("n3")
	e.awaitAckSet("n2")
	e.do("config", "set", "availability=strict")
	synchronous := e.staysSynchronous()
	e.expect(coded.ExitRefused, coded.CodeNeeded, "maintenance", "n2", "on")
	synchronous()
	e.do("config", "set", "availability=available")
	e.expect(coded.ExitOK, "warning: commits wait for no replica", "maintenance", "n2", "on")
	defer e.do("maintenance", "n2", "off")
	e.issue(coded.CodeAsync, "maintenance", true)
	e.grow(5)
}
