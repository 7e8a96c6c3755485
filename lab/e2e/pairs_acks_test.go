package e2e

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/lab/load"
	"ha/mysqlctl/mysqltest"
)

//ha:file mysql=release suite=pairs HA_PAIRS=1

// n1 and n2 have the data, and the witness n3 keeps the log.
func TestPairWitness(t *testing.T) {
	pairs(t)
	e := newControlCluster(t, "", sandbox.Options{Base: "127.0.151.0", Nodes: 2, Witnesses: 1, KeepLog: true})
	e.pair("rolling", witnessLostDuringRolling)
	e.pair("maintenance", witnessWithMaintenance)
	e.pair("zones", witnessInSecondZone)
	e.check()
}

// The witness's host falls silent just before the replica stops, so the primary still lists it as connected.
func witnessLostDuringRolling(e controlCluster) {
	_, replicas := e.roles()
	for e.status().Coordinator == "n3" && !e.Failed() { // without an election, the restart continues at once
		e.kill("n3", sandbox.KillAgent)
		e.await("another coordinator", func(st api.Status) bool { return st.Coordinator == replicas[0] })
		e.start("n3")
		e.healthy()
	}
	e.unnoticed(func() {
		e.rollUntil(replicas[0] + ": waiting for readers")
		e.wait(time.Second)
		thaw := e.frozen("n3", sandbox.KillAgent)
		e.wait(15 * time.Second)
		thaw()
		e.restart(coded.ExitOK, "is complete", "--watch")
	})
}

// The primary's host is lost while only the witness has the last rows. The failover waits for the end of the maintenance.
func witnessWithMaintenance(e controlCluster) {
	primary, replicas := e.roles()
	defer e.staysSynchronous()()
	end := e.maintain(replicas[0])
	e.kill(replicas[0], sandbox.KillMysqld)
	e.issue(coded.CodeNoSuccessor, "maintenance", true)
	e.grow(20)
	at := time.Now()
	e.kill(primary, sandbox.KillHost)
	defer e.start(primary)
	e.issue(coded.CodeFailoverBlocked, "", true)
	e.issue(coded.CodeNodeDown, primary, true) // the stopped replica's last status does not show that the primary runs
	e.staysDown(replicas[0])
	if _, status := e.command("status"); !strings.Contains(status, "run `ha maintenance "+replicas[0]+" off`") {
		e.Errorf("the blocked failover has no advice to end the maintenance:\n%s", status)
	}
	end()
	e.takenOver(primary, at, controlTimeout)
}

// The witness is the only acker, and the replica is a spare. First the witness is lost, and then the primary.
func witnessInSecondZone(e controlCluster) {
	e.setZones("a", "a", "b")
	e.awaitAckSet("n3")
	primary, replicas := e.roles()
	defer e.staysSynchronous()()
	e.kill("n3", sandbox.KillHost)
	e.awaitAckSet(replicas[0])
	e.issue(coded.CodeOneZone, "", true)
	e.start("n3")
	e.awaitAckSet("n3")
	thaw := e.frozen(replicas[0], sandbox.KillMysqld)
	e.grow(10)
	at := time.Now()
	e.kill(primary, sandbox.KillHost)
	e.kill(replicas[0], sandbox.KillMysqld)
	thaw()
	e.takenOver(primary, at, controlTimeout)
	e.start(primary)
}

// n3 is the only node outside the primary's zone, and so the only acker. On MySQL, the agents acknowledge.
func TestPairZones(t *testing.T) {
	pairs(t)
	e := newControlCluster(t, "", sandbox.Options{Base: "127.0.152.0", Witnesses: -1})
	e.setZones("a", "a", "b")
	pair := func(name string, test func(controlCluster)) {
		e.pair(name, func(e controlCluster) {
			e.makePrimary("n1")
			e.awaitAckSet("n3")
			test(e)
		})
	}
	pair("maintenance", zoneUnderMaintenance)
	pair("refill", zoneWithRefill)
	pair("rolling", func(e controlCluster) { e.unnoticed(func() { e.restart(coded.ExitOK, "is complete", "--all") }) })
	pair("host_lost", zoneLostDuringRolling)
	e.check()
}

func zoneUnderMaintenance(e controlCluster) {
	synchronous := e.staysSynchronous()
	defer e.maintain("n3")()
	e.awaitAckSet("n2")
	e.issue(coded.CodeOneZone, "", true)
	e.await("rows are at risk", func(st api.Status) bool { return len(st.Verdict.Zones) > 0 && st.Verdict.Zones[0].RowsAtRisk })
	synchronous()
	if next := e.failOver("n1", sandbox.KillMysqld); next != "n2" {
		e.Errorf("%s took over during its maintenance", next)
	}
}

// The agent restarts the only acker to fill a MEMORY table. The spare must acknowledge first.
func zoneWithRefill(e controlCluster) {
	defer e.staysSynchronous()()
	unlock := e.withEmptyMemoryTable("n1", "n3")
	defer e.exec("n1", "DROP TABLE memory")
	e.awaitAckSet("n3")
	n3, err := e.Node("n3")
	e.must(err)
	session := e.sessionAt(n3.MySQL)
	unlock()
	e.eventually(controlTimeout, "n3 stops", func() (bool, string) { return session.run("DO 1") != nil, "" })
	if st := e.status(); !slices.ContainsFunc(st.Nodes, func(n api.NodeStatus) bool { return n.Name == "n2" && n.Attached }) {
		e.Errorf("n3 stopped before the spare acknowledged: %v", st.Issues)
	}
	e.awaitMemoryRow("n3")
}

// The primary's host is lost while the only remote acker restarts.
func zoneLostDuringRolling(e controlCluster) {
	e.rollUntil("n3: stopping mysqld")
	e.awaitNode("n2", "acknowledges", func(n api.NodeStatus) bool { return n.Acker && n.Attached })
	e.failOver("n1", sandbox.KillHost)
	e.restart(coded.ExitFailed, "a failover", "--watch")
	e.start("n1")
	e.do("mysqld", "restart", "--cancel")
}

// Four data hosts. On MariaDB, two replicas acknowledge and the third is a spare.
func TestPairFourHosts(t *testing.T) {
	pairs(t)
	e := newControlCluster(t, "", sandbox.Options{Base: "127.0.153.0", Nodes: 4})
	e.pair("two_restarts", twoAckersRestart)
	e.pair("delayed_follower", delayedFollowerWithRolling)
	e.check()
}

func twoAckersRestart(e controlCluster) {
	st := e.healthy()
	defer e.staysSynchronous()()
	var wg sync.WaitGroup
	defer wg.Wait()
	var sessions []routedSession
	for _, name := range st.AckSet[:2] {
		node, err := e.Node(name)
		e.must(err)
		sessions = append(sessions, e.sessionAt(node.MySQL))
		wg.Go(func() { e.do("mysqld", "restart", name) })
	}
	for _, session := range sessions {
		e.eventually(controlTimeout, "the acker stops", func() (bool, string) { return session.run("DO 1") != nil, "" })
	}
	if now := e.status(); !slices.ContainsFunc(now.Nodes, func(n api.NodeStatus) bool { return n.Attached && !slices.Contains(st.AckSet[:2], n.Name) }) {
		e.Errorf("both ackers stopped before the third replica acknowledged: %v", now.Issues)
	}
}

// A restart, a switchover and a failover must neither wait for a delayed follower nor make it apply anything early.
func delayedFollowerWithRolling(e controlCluster) {
	const follower = "n4"
	e.makePrimary("n1")
	e.reconfigure(follower, `role = "follower"`, `delay = "1h"`)
	defer func() {
		e.reconfigure(follower, `role = "follower"`, `delay = "1s"`)
		e.awaitNode(follower, "has caught up", func(n api.NodeStatus) bool { return n.Missing != nil && *n.Missing < 200 })
	}()
	db := e.root(follower)
	e.await("the delay is set", func(api.Status) bool {
		channels, _ := load.Table(mysqltest.Ctx(e, routerTimeout), db, "SHOW REPLICA STATUS")
		return len(channels) > 0 && channels[0]["SQL_Delay"] == "3600"
	})
	e.exec(e.healthy().Primary, "CREATE TABLE too_early (id INT PRIMARY KEY)")
	router := e.router(2)
	isLate := func(after string) {
		e.healthy()
		if e.number(follower, "SELECT COUNT(*) FROM information_schema.tables WHERE table_name = 'too_early'") != 0 {
			e.Errorf("after %s, the follower has applied a transaction early", after)
		}
	}
	router.await("reads avoid the follower", func(st api.RouterStatus) bool {
		return len(st.Replicas) == 2 && !slices.Contains(st.Replicas, follower)
	})
	defer e.neverReads(router, follower)()
	e.unnoticed(func() { e.restart(coded.ExitOK, "is complete", "--all", "--wait", "2m") })
	isLate("the rolling restart")
	e.failOver(e.healthy().Primary, sandbox.KillMysqld)
	isLate("the failover")
}

// neverReads fails the test if the router offers a node on its read port before stop is called.
func (e controlCluster) neverReads(r *testRouter, node string) (stop func()) {
	return wait.Every(200*time.Millisecond, func() {
		for _, st := range e.status().Routers {
			if st.Name == r.name && slices.Contains(st.Replicas, node) {
				e.Errorf("%s: %s sends reads to %s", time.Now().Format(time.TimeOnly), r.name, node)
			}
		}
	})
}
