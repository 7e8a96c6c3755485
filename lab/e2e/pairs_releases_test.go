package e2e

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

//ha:file mysql=release suite=pairs HA_PAIRS=1

// The second release creates a cluster of n1, n2 and the witness n3. Each pair upgrades or downgrades some agents.
func TestPairReleases(t *testing.T) {
	pairs(t)
	mysqltest.SkipOnMariaDB(t, "the second release does not support it")
	r := releasePairs{old: stage.BuildRelease(t, secondRelease), current: filepath.Join(t.TempDir(), "ha")}
	if err := stage.Build(t.Context(), r.current, "ha"); err != nil {
		t.Fatal(err)
	}
	e := newControlCluster(t, r.old, sandbox.Options{Base: "127.0.154.0", Nodes: 2, Witnesses: 1, KeepLog: true})
	e.Binary = r.current
	e.EarlyAgents = true
	e.pair("rolling", r.rolling)
	e.pair("router", r.router)
	e.pair("maintenance", r.maintenance)
	e.pair("witness", r.witness)
	e.pair("agent_acks", r.agentAcks)
	e.pair("zones", r.zones)
	e.check()
}

// releasePairs holds the binaries of two releases.
type releasePairs struct{ old, current string }

// install restarts a node's agent with a binary. Unlike e.start, it does not wait for mysqld.
func (r releasePairs) install(e controlCluster, node, binary string) {
	e.Helper()
	e.signal(node, sandbox.KillAgent, unix.SIGTERM)
	stopped := time.Now()
	e.Binary = binary
	_, _ = e.Start(mysqltest.Ctx(e, 2*time.Second), node)
	e.Binary = r.current
	e.awaitReport(node, stopped)
}

// mix makes n1 the primary, and upgrades only the given nodes.
func (r releasePairs) mix(e controlCluster, upgraded ...string) {
	e.Helper()
	e.makePrimary("n1")
	for _, n := range e.Nodes { // downgrade first, because the upgrade of all agents is final
		if !slices.Contains(upgraded, n.Name) {
			r.install(e, n.Name, r.old)
			e.healthy()
		}
	}
	for _, node := range upgraded {
		r.install(e, node, r.current)
		e.healthy()
	}
}

// A rolling restart is refused, and the alternative in its hint works.
func (r releasePairs) rolling(e controlCluster) {
	restarted := e.expectRestarts()
	e.expect(coded.ExitRefused, coded.CodeMixedReleases, "mysqld", "restart", "--all")
	r.mix(e, "n2")
	e.expect(coded.ExitRefused, coded.CodeMixedReleases, "mysqld", "restart", "--all")
	e.expect(coded.ExitOK, "no rolling restart", "mysqld", "restart", "--cancel")
	restarted(0)
	e.do("mysqld", "restart", "n2")
	e.do("mysqld", "restart", "n1")
	restarted(2)
}

// The router reaches only the agent of n1, and must follow the primary to n2 and back.
func (r releasePairs) router(e controlCluster) {
	r.mix(e, "n1")
	host, _, _ := net.SplitHostPort(e.Nodes[0].Agent)
	router := &testRouter{e: e.e2e, name: "mixed", dir: e.TempDir(), write: host + ":7440", read: host + ":7441", http: host + ":7540"}
	router.writeCredential()
	router.start()
	defer func() { router.kill(); e.Log(router.log()) }()
	e.sessionAt(router.write, "CREATE TABLE IF NOT EXISTS routed (id INT AUTO_INCREMENT PRIMARY KEY)").isOn("n1")
	e.makePrimary("n2")
	e.sessionAt(router.write, routedInsert).isOn("n2")
	e.failOver("n2", sandbox.KillMysqld)
	e.sessionAt(router.write, routedInsert).isOn("n1")
	e.healthy()
	r.install(e, "n2", r.current)
	e.sessionAt(router.read).isOn("n2")
}

func (r releasePairs) maintenance(e controlCluster) {
	r.mix(e)
	defer e.maintain("n2")()
	e.wait(time.Second) // the agent of n2 learns of it
	e.kill("n2", sandbox.KillMysqld)
	r.install(e, "n2", r.current)
	e.staysDown("n2")
}

// The last rows are only in the log that the old witness wrote. The upgraded witness sends them to an old agent.
func (r releasePairs) witness(e controlCluster) {
	r.mix(e)
	e.kill("n2", sandbox.KillHost)
	e.awaitAckSet("n3")
	e.grow(20)
	at := time.Now()
	e.kill("n1", sandbox.KillHost)
	r.install(e, "n3", r.current)
	r.install(e, "n2", r.old)
	e.takenOver("n1", at, controlTimeout)
	e.start("n1")
}

// The old agent of n2 has acknowledged rows that its mysqld lacks. Its host returns with the new release, and
// the primary's host does not.
func (r releasePairs) agentAcks(e controlCluster) {
	r.mix(e)
	// This is meant to be the first upgrade. The record of an earlier one would show a relay log that was discarded unwatched.
	e.must(os.RemoveAll(statefile.Received.In(filepath.Join(e.NodeDir("n2"), "agent")).String()))
	e.do("config", "set", "acks_by="+string(raftfsm.AcksByAgent))
	e.must(e.AwaitAcksBy(mysqltest.Ctx(e, controlTimeout), 1))
	e.kill("n3", sandbox.KillHost)
	e.awaitAckSet("n2")
	e.frozen("n2", sandbox.KillMysqld)
	e.grow(3)
	at := time.Now()
	e.kill("n1", sandbox.KillHost)
	e.kill("n2", sandbox.KillHost)
	r.install(e, "n3", r.old)
	r.install(e, "n2", r.current)
	e.takenOver("n1", at, controlTimeout)
	e.start("n1")
}

// The settings for zones are refused until the last agent is upgraded. Then they work, and so does a rolling restart of
// servers that the old release started.
func (r releasePairs) zones(e controlCluster) {
	r.mix(e, "n1", "n2")
	e.reconfigure("n1", `zone = "a"`)
	e.reconfigure("n2", `zone = "a"`)
	for _, setting := range []string{"spread_zones=true", "primary_zones=a", "router_drain=1s"} {
		exit, out := e.command("config", "set", setting)
		if e.Log(out); exit == coded.ExitOK {
			e.Errorf("%s was accepted while an agent does not know it", setting)
		}
	}
	e.reconfigure("n3", `zone = "b"`)
	e.await("the new level", func(api.Status) bool {
		exit, _ := e.command("config", "set", "spread_zones=true")
		return exit == coded.ExitOK
	})
	e.awaitAckSet("n3")
	e.unnoticed(func() { e.restart(coded.ExitOK, "is complete", "--all") })
}
