// Package e2e tests whole clusters of real agents and servers under load, mostly on loopback. Start with the fixture in
// e2e_test.go and with TestPrimaryKilled; each other file covers one feature or kind of fault.
package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/polltest"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/lab/truth"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

//ha:package mysql=long mariadb=long

// These tests run the release binary with three real MySQL servers and a writer for each. They
// kill processes and then check every acknowledged row on every server.

// pace lets three appliers on one disk catch up: a lagging replica does not join the ack set,
// which these tests wait for. Only the benchmarks write at full speed.
const pace = 4 * time.Millisecond

// slowPace is for long tests, and for tests that need the processors for other work.
const slowPace = 50 * time.Millisecond

// e2e is a sandbox under load.
type e2e struct {
	*testing.T
	*stage.Stage
	load   *load.Load
	epoch  uint64 // when the load began
	client string // path of ha, if it differs from the agents' binary
}

func newE2E(t *testing.T, base string) *e2e {
	t.Helper()
	mysqltest.Mysqld(t)
	return loaded(t, up(t, "", base))
}

// up starts three data nodes, or the layout in HA_LAYOUT, which make suite NAME=faults sets.
func up(t *testing.T, binary, base string) *stage.Stage {
	t.Helper()
	t.TempDir() // the first call arranges the removal of all, which must follow the end of the agents that write there
	o := sandbox.Options{Base: base, Witnesses: -1}
	layout := os.Getenv("HA_LAYOUT")
	if strings.Contains(layout, "witness") {
		o.Nodes, o.Witnesses, o.KeepLog = 2, 1, true
	}
	st, err := stage.UpWith(t.Context(), binary, o)
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(layout, "mysqld") {
		return st
	}
	if err := st.Set(t.Context(), "acks_by=mysqld"); err != nil {
		st.Down()
		t.Fatal(err)
	}
	return st
}

// unloaded takes a sandbox down at the end, and shows its logs after a failure.
func unloaded(t *testing.T, st *stage.Stage) *e2e {
	t.Cleanup(func() {
		if err := st.CheckKills(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			for _, n := range st.Nodes {
				text, _ := os.ReadFile(st.AgentLog(n.Name))
				t.Logf("agent of %s:\n%s", n.Name, text[max(0, len(text)-6000):])
				text, _ = os.ReadFile(filepath.Join(st.NodeDir(n.Name), "mysqld.log"))
				t.Logf("mysqld of %s:\n%s", n.Name, text[max(0, len(text)-4000):])
			}
		}
		st.Down()
	})
	return &e2e{T: t, Stage: st}
}

// loaded puts a sandbox under load, and takes it down at the end.
func loaded(t *testing.T, st *stage.Stage) *e2e {
	t.Helper()
	e := loadedAt(t, st, pace)
	e.grow(200)
	return e
}

// loadedAt is like loaded, with the given pause between two rows of a writer.
func loadedAt(t *testing.T, st *stage.Stage, pace time.Duration) *e2e {
	t.Helper()
	e := unloaded(t, st)
	if err := load.CreateTable(t.Context(), st.Servers); err != nil {
		t.Fatal(err)
	}
	now, err := st.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	e.epoch = now.Epoch
	truth.During(t, st)
	if e.load, err = load.Start(context.Background(), st.Servers, pace); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.load.Stop() })
	e.grow(1)
	return e
}

// needsTwoReplicas skips the test if HA_LAYOUT has only one replica and an acknowledging witness.
func needsTwoReplicas(t *testing.T) {
	t.Helper()
	if strings.Contains(os.Getenv("HA_LAYOUT"), "witness") {
		t.Skip("there is no second replica")
	}
}

// byMysqld makes the replicas' servers acknowledge, for a test that stops acknowledgements by stopping those servers.
func (e *e2e) byMysqld() {
	e.Helper()
	e.must(e.AcksBy(e.Context(), raftfsm.AcksByMysqld))
}

// grow waits until n more rows are acknowledged.
func (e *e2e) grow(n int64) {
	e.Helper()
	want := e.load.Count() + n
	e.eventually(30*time.Second, fmt.Sprintf("%d more rows", n), func() (bool, string) {
		return e.load.Count() >= want, fmt.Sprint(e.load.Count())
	})
}

func (e *e2e) eventually(bound time.Duration, what string, ok func() (bool, string)) {
	e.Helper()
	polltest.Succeeds(e.T, bound, what, polltest.Described(ok))
}

func (e *e2e) status() api.Status {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), 5*time.Second)
	defer cancel()
	st, err := e.Status(ctx)
	if err != nil {
		return api.Status{Health: "unknown: " + api.Health(err.Error())}
	}
	return st
}

func (e *e2e) healthy() api.Status {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), 90*time.Second)
	defer cancel()
	st, err := e.AwaitHealthy(ctx, nil)
	if err != nil {
		e.Fatal(err)
	}
	return st
}

// catchUp pauses the load until a replica has applied its backlog. A cluster is healthy while one replica still lags
// after a rebuild, but a switchover to that replica would be given up.
func (e *e2e) catchUp(node string) {
	e.Helper()
	e.load.Pause()
	defer e.load.Resume()
	e.awaitRowsOf(e.healthy().Primary, node)
}

// awaitRowsOf waits until a node has as many of the load's rows as the primary has now.
func (e *e2e) awaitRowsOf(primary, node string) {
	e.Helper()
	const rows = "SELECT COUNT(*) FROM load_rows"
	want := e.number(primary, rows)
	e.eventually(time.Minute, node+" has caught up", func() (bool, string) {
		got := e.number(node, rows)
		return got >= want, fmt.Sprintf("%d of %d rows", got, want)
	})
}

func (e *e2e) kill(node, what string) {
	e.Helper()
	if n, err := e.Kill(node, what); err != nil || n == 0 {
		e.Fatalf("kill %s of %s: %d killed, %v", what, node, n, err)
	}
}

// awaitOtherCoordinator waits until the cluster has a coordinator other than former.
func (e *e2e) awaitOtherCoordinator(former string, bound time.Duration) {
	e.Helper()
	e.eventually(bound, "another coordinator", func() (bool, string) {
		coordinator := e.status().Coordinator
		return coordinator != "" && coordinator != former, coordinator
	})
}

func (e *e2e) start(node string) {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), 60*time.Second)
	defer cancel()
	if _, err := e.Start(ctx, node); err != nil {
		e.Fatalf("start %s: %v", node, err)
	}
}

// check stops the writers and checks every acknowledged row.
func (e *e2e) check() {
	e.Helper()
	acks := e.load.Stop()
	now, err := e.Status(e.Context())
	if err != nil {
		e.Fatal(err)
	}
	v, err := load.Check(e.Context(), e.Servers, acks, int(now.Epoch-e.epoch), 60*time.Second)
	if err != nil {
		e.Fatal(err)
	}
	if !v.OK() {
		e.Errorf("rows were lost, or two servers acknowledged: %s", v)
	}
	if !e.Failed() { // the summary of a run shows a failed test's last message as the cause
		e.Log(v)
	}
}

// takenOver waits for the first row that another server acknowledges.
func (e *e2e) takenOver(old string, since time.Time, bound time.Duration) load.Ack {
	e.Helper()
	ctx, cancel := context.WithTimeout(e.Context(), bound)
	defer cancel()
	first, err := e.load.AwaitOther(ctx, old, since)
	if err != nil {
		e.Fatalf("no other server than %s acknowledged a row within %v: %+v", old, bound, e.status())
	}
	return first
}

// Kills the primary's mysqld three times, with full recovery in between, and then its whole host,
// which leaves no agent to see the exit.
//
//ha:run mysql=test mariadb=ci mysql-9=long mariadb-11.8=long
func TestPrimaryKilled(t *testing.T) {
	e := newE2E(t, "127.0.50.0")
	for _, what := range []string{sandbox.KillMysqld, sandbox.KillMysqld, sandbox.KillMysqld, sandbox.KillHost} {
		before := e.healthy()
		at := time.Now()
		e.kill(before.Primary, what)
		first := e.takenOver(before.Primary, at, 20*time.Second)
		e.grow(100)
		t.Logf("%s of %s killed: %s took over, clients waited %v", what, before.Primary, first.Server, load.Gap(e.load.Acks(), at, time.Now()).Round(time.Millisecond))
		if what == sandbox.KillHost {
			if st := e.status(); st.Health != api.HealthDegraded {
				t.Errorf("with a host gone the health is %s", st.Health)
			}
			e.start(before.Primary)
		}
		after := e.healthy()
		if after.Epoch != before.Epoch+1 || after.Primary == before.Primary {
			t.Errorf("epoch %d, primary %s became epoch %d, primary %s", before.Epoch, before.Primary, after.Epoch, after.Primary)
		}
	}
	e.check()
}

// Killing agents does not affect MySQL's clients. The limit is the longest gap in an equally long
// quiet period of the same run.
func TestAgentsKilled(t *testing.T) {
	e := newE2E(t, "127.0.51.0")
	st := e.healthy()
	calm := e.calm(3 * time.Second)

	coordinator := st.Coordinator
	at := time.Now()
	e.kill(coordinator, sandbox.KillAgent)
	e.awaitOtherCoordinator(coordinator, 10*time.Second)
	took := time.Since(at)
	t.Logf("coordinator replaced after %v", took.Round(time.Millisecond))
	if took > 3*time.Second { // up to 1.2 s to detect the loss, and again after a split vote
		t.Errorf("the coordinator was replaced after %v, more than 3 s", took)
	}
	calm.unnoticed("agent of the coordinator killed", at)
	e.start(coordinator)
	if now := e.healthy(); now.Epoch != st.Epoch {
		t.Errorf("epoch %d became %d", st.Epoch, now.Epoch)
	}

	at = time.Now()
	e.kill(st.Primary, sandbox.KillAgent)
	e.start(st.Primary)
	calm.unnoticed("agent of the primary killed and started", at)
	if now := e.healthy(); now.Epoch != st.Epoch || now.Primary != st.Primary {
		t.Errorf("epoch %d with %s became %d with %s", st.Epoch, st.Primary, now.Epoch, now.Primary)
	}

	// The agent stays down. Nothing happens until the lease expires; then another server takes over,
	// although the old mysqld keeps running with no agent to fence it.
	at = time.Now()
	e.kill(st.Primary, sandbox.KillAgent)
	first := e.takenOver(st.Primary, at, 20*time.Second)
	t.Logf("agent of the primary killed for good: %s took over after %v", first.Server, first.At.Sub(at).Round(time.Millisecond))
	if first.At.Sub(at) < 4*time.Second {
		t.Errorf("it took over after %v, before the lease was over", first.At.Sub(at))
	}
	e.grow(100)
	e.start(st.Primary)
	e.healthy()
	e.check()
}

// Everything is killed at once and started in any order: no acknowledged row is
// lost.
func TestAllKilled(t *testing.T) {
	e := newE2E(t, "127.0.52.0")
	r := rand.New(rand.NewPCG(7, 7))
	for range 3 {
		before := e.healthy()
		e.grow(100)
		e.killAll()
		since := time.Now()
		order := r.Perm(len(e.Nodes))
		for _, i := range order {
			e.start(e.Nodes[i].Name)
		}
		after := e.healthy()
		if after.Epoch <= before.Epoch {
			t.Errorf("epoch %d after %d", after.Epoch, before.Epoch)
		}
		for _, a := range e.load.Acks() {
			if a.At.After(since) {
				t.Logf("started in the order %v: %s after %s, writable again after %v", order, after.Primary, before.Primary, a.At.Sub(since).Round(time.Millisecond))
				break
			}
		}
		e.grow(50)
	}
	e.check()
}

func (e *e2e) killAll() {
	e.Helper()
	done := make(chan error, len(e.Nodes))
	for _, n := range e.Nodes {
		go func() { _, err := e.Kill(n.Name, sandbox.KillHost); done <- err }()
	}
	for range e.Nodes {
		if err := <-done; err != nil {
			e.Fatal(err)
		}
	}
}

// One replica gone, then the primary too: the last one has every acknowledged
// row, because the ack set had shrunk to it, with proof.
func TestTwoDeathsOneAfterTheOther(t *testing.T) {
	needsTwoReplicas(t)
	e := newE2E(t, "127.0.53.0")
	st := e.healthy()
	var replica string
	for _, n := range st.Nodes {
		if n.Role == "replica" && n.Name != st.Coordinator {
			replica = n.Name
		}
	}
	e.kill(replica, sandbox.KillHost)
	e.eventually(20*time.Second, replica+" out of the ack set", func() (bool, string) {
		now := e.status()
		return len(now.AckSet) == 1 && now.AckSet[0] != replica && now.Acks == 1, fmt.Sprint(now.AckSet, now.Acks)
	})
	e.grow(50)
	at := time.Now()
	e.kill(st.Primary, sandbox.KillMysqld) // its agent lives: two of three vote
	first := e.takenOver(st.Primary, at, 20*time.Second)
	if first.Server == replica {
		t.Fatalf("%s took over, which is dead", replica)
	}
	e.start(replica)
	e.healthy()
	e.check()
}

// Both ackers are gone: writes do not hang. The cluster records and reports that
// commits wait for no acknowledgement, until the ackers return.
func TestAckersGone(t *testing.T) {
	e := newE2E(t, "127.0.54.0")
	st := e.healthy()
	at := time.Now()
	for _, n := range st.Nodes {
		if n.Role == "replica" {
			e.kill(n.Name, sandbox.KillMysqld)
		}
	}
	e.eventually(10*time.Second, "rows again", func() (bool, string) {
		acks := e.load.Acks()
		return acks[len(acks)-1].At.After(at.Add(100 * time.Millisecond)), ""
	})
	gap := load.Gap(e.load.Acks(), at, time.Now())
	t.Logf("both ackers killed: clients waited %v", gap.Round(time.Millisecond))
	if gap > 3*time.Second {
		t.Errorf("writes hung for %v, more than 3 s", gap)
	}
	now := e.healthy()
	if now.Epoch != st.Epoch || now.Primary != st.Primary || now.Acks != 1 {
		t.Errorf("epoch %d, primary %s became epoch %d, primary %s, acks %d", st.Epoch, st.Primary, now.Epoch, now.Primary, now.Acks)
	}
	e.check()
}
