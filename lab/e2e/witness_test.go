package e2e

import (
	"testing"
	"time"

	"ha/commands/sandbox"
	"ha/lab/load"
	"ha/lab/stage"
	"ha/mysqlctl/mysqltest"
)

// newWitnessed is two servers with data and a witness that keeps the log.
func newWitnessed(t *testing.T, base string) *e2e {
	t.Helper()
	mysqltest.Mysqld(t)
	st, err := stage.UpWith(t.Context(), "", sandbox.Options{Base: base, Nodes: 2, Witnesses: 1, KeepLog: true})
	if err != nil {
		t.Fatal(err)
	}
	return loaded(t, st)
}

// Each of the three hosts dies: writes go on, and each commit is still acknowledged.
func TestWitnessedHostsKilled(t *testing.T) {
	e := newWitnessed(t, "127.0.147.0")
	for _, host := range e.Nodes {
		before := e.healthy()
		at := time.Now()
		e.kill(host.Name, sandbox.KillHost)
		if host.Name == before.Primary {
			e.takenOver(host.Name, at, 30*time.Second)
		}
		e.grow(200)
		if now := e.status(); now.Acks != 1 {
			t.Errorf("without %s commits wait for %d acknowledgements", host.Name, now.Acks)
		}
		t.Logf("%s (primary %s) lost: clients waited %v", host.Name, before.Primary, load.Gap(e.load.Acks(), at, time.Now()).Round(time.Millisecond))
		e.start(host.Name)
	}
	e.healthy()
	e.check()
}

// One server is down while acknowledged writes continue. Then the primary's host dies, and the other
// server returns and gets the missing transactions from the witness.
//
//ha:run mysql=ci mariadb=long
func TestWitnessHasTheLastRows(t *testing.T) {
	e := newWitnessed(t, "127.0.146.0")
	before := e.healthy()
	other := "n1"
	if before.Primary == other {
		other = "n2"
	}
	at := time.Now()
	e.kill(other, sandbox.KillHost)
	e.eventually(20*time.Second, "commits wait for the witness alone", func() (bool, string) {
		now := e.status()
		for _, n := range now.Nodes {
			if n.Name == other && n.Acker {
				return false, "it is an acker still"
			}
		}
		return now.Acks == 1, ""
	})
	e.grow(300)
	t.Logf("clients waited %v when a server was lost", load.Gap(e.load.Acks(), at, time.Now()).Round(time.Millisecond))

	at = time.Now()
	e.kill(before.Primary, sandbox.KillHost)
	e.start(other)
	first := e.takenOver(before.Primary, at, 60*time.Second)
	t.Logf("%s took over after %v", first.Server, first.At.Sub(at).Round(time.Millisecond))
	e.grow(100)
	e.start(before.Primary)
	e.healthy()
	e.check()
}
