package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

// The output of mysqlbinlog keeps the GTIDs of the server that wrote the log. While it is piped into the primary, the
// replicas are often ahead of the primary's last report. They are healthy all the same.
func TestReplayOnThePrimaryMakesNoReplicaErrant(t *testing.T) {
	e := newE2E(t, "127.3.181.0")
	st := e.healthy()
	e.asRoot(st.Primary, "CREATE DATABASE replayed", "CREATE TABLE replayed.t (id INT PRIMARY KEY)")
	session, err := e.root(st.Primary).Conn(t.Context())
	e.must(err)
	defer mysqltest.DiscardSession(session)
	setOrigin := func(n int) string { return fmt.Sprintf("SET gtid_next = '11111111-1111-1111-1111-111111111111:%d'", n) }
	if mysqltest.OnMariaDB(t) {
		setOrigin = func(int) string { return "SET server_id = 4242" }
	}

	end := time.Now().Add(30 * time.Second)
	var replay sync.WaitGroup
	defer replay.Wait()
	replay.Go(func() {
		for n := 1; time.Now().Before(end); n++ {
			for _, statement := range []string{setOrigin(n), fmt.Sprintf("INSERT INTO replayed.t VALUES (%d)", n)} {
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
