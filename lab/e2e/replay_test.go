package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

var createReplayed = []string{"CREATE DATABASE replayed", "CREATE TABLE replayed.t (id INT PRIMARY KEY)"}

// replayed returns the statements of the nth transaction of a server outside the cluster.
func replayed(t *testing.T, n int) []string {
	origin := fmt.Sprintf("SET gtid_next = '11111111-1111-1111-1111-111111111111:%d'", n)
	if mysqltest.OnMariaDB(t) {
		origin = "SET server_id = 4242"
	}
	return []string{origin, fmt.Sprintf("INSERT INTO replayed.t VALUES (%d)", n)}
}

// The output of mysqlbinlog keeps the GTIDs of the server that wrote the log. While it is piped into the primary, the
// replicas are often ahead of the primary's last report. They are healthy all the same.
func TestReplayOnThePrimaryMakesNoReplicaErrant(t *testing.T) {
	e := newE2E(t, "127.3.181.0")
	st := e.healthy()
	e.asRoot(st.Primary, createReplayed...)
	session, err := e.root(st.Primary).Conn(t.Context())
	e.must(err)
	defer mysqltest.DiscardSession(session)

	end := time.Now().Add(30 * time.Second)
	var replay sync.WaitGroup
	defer replay.Wait()
	replay.Go(func() {
		for n := 1; time.Now().Before(end); n++ {
			for _, statement := range replayed(t, n) {
				if _, err := session.ExecContext(t.Context(), statement); err != nil {
					t.Errorf("%s: %v", statement, err)
					return
				}
			}
		}
	})
	polls, alarms := 0, 0
	for ; time.Now().Before(end); polls++ {
		if slices.ContainsFunc(e.status().Issues, func(i api.Issue) bool { return i.Code == coded.CodeErrant }) {
			alarms++
		}
		e.wait(100 * time.Millisecond)
	}
	replay.Wait()
	if alarms > 0 {
		t.Errorf("the status showed %s in %d of %d polls", coded.CodeErrant, alarms, polls)
	}
	if events := e.ha("events"); strings.Contains(events, "left the ack set") || strings.Contains(events, "rebuilding") {
		t.Errorf("a replica was given up:\n%s", events)
	}
	e.check()
}

// MariaDB ignores what arrives under its own server_id, as when its own old log is replayed on the primary.
//
//ha:run mariadb=long
func TestReplayUnderTheIDOfAReplicaReachesIt(t *testing.T) {
	e := newMariaDB(t, "127.3.182.0")
	st := e.healthy()
	replica := replicasOf(st)[0]
	e.asRoot(st.Primary, createReplayed...)
	e.inSession(st.Primary, fmt.Sprint("SET server_id = ", e.number(replica, "SELECT @@server_id")), "INSERT INTO replayed.t VALUES (1)")
	e.eventually(2*time.Minute, replica+" has the row", func() (bool, string) {
		var rows int
		err := e.rootRow(t.Context(), replica, "SELECT COUNT(*) FROM replayed.t").Scan(&rows)
		return rows == 1, fmt.Sprint(err, "; the cluster is ", e.status().Health)
	})
	e.healthy()
	e.check()
}

// A replayed transaction that only the witness has acknowledged survives the primary.
func TestWitnessKeepsAReplayedTransaction(t *testing.T) {
	e := newWitnessed(t, "127.3.183.0")
	before := e.healthy()
	other := map[string]string{"n1": "n2", "n2": "n1"}[before.Primary]
	e.load.Stop() // so that the log ends with the replay
	e.asRoot(before.Primary, createReplayed...)
	e.kill(other, sandbox.KillHost)
	e.eventually(20*time.Second, "commits wait for the witness alone", func() (bool, string) {
		now := e.status()
		return now.Acks == 1 && !slices.Contains(now.AckSet, other), fmt.Sprint(now.AckSet)
	})
	e.inSession(before.Primary, replayed(t, 1)...)
	e.kill(before.Primary, sandbox.KillHost)
	e.start(other)
	e.awaitSuccessor(before.Primary)
	var rows int
	e.must(e.rootRow(t.Context(), other, "SELECT COUNT(*) FROM replayed.t").Scan(&rows))
	if rows != 1 {
		t.Errorf("the new primary has %d of 1 rows", rows)
	}
}
