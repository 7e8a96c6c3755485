package node

import (
	"strings"
	"testing"
	"time"

	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// A promotion ends the read locks from before it, even if performance_schema hides them, and no others.
func TestRealPromotionEndsReadLocks(t *testing.T) {
	c := newCell(t, 1)
	a := c.nodes[0]
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.held (id INT PRIMARY KEY)")
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	// hold runs a statement in a new session. end closes the session, and reports whether it was still connected.
	hold := func(statement string) (end func() bool) {
		t.Helper()
		session, err := a.Root.Conn(ctx)
		if err == nil {
			_, err = session.ExecContext(ctx, statement)
		}
		if err != nil {
			t.Fatal(err)
		}
		return func() bool {
			defer mysqltest.DiscardSession(session)
			_, err := session.ExecContext(ctx, "UNLOCK TABLES")
			return err == nil
		}
	}
	const tableLock, globalLock = "LOCK TABLES app.held READ LOCAL", "FLUSH TABLES WITH READ LOCK"

	end := hold(tableLock)
	a.must(raftfsm.Order{Op: raftfsm.OpPromote})
	if !end() {
		t.Error("a lock that was taken on the writable server was ended")
	}

	for _, tc := range []struct{ table, rows, lock string }{
		{"setup_instruments", "FALSE", tableLock},
		{"setup_instruments", "NAME LIKE 'wait/lock/%'", tableLock},
		{"setup_instruments", "NAME = 'wait/lock/metadata/sql/mdl'", globalLock},
		{"setup_consumers", "NAME = 'global_instrumentation'", globalLock},
		{"setup_objects", "OBJECT_SCHEMA = '%'", tableLock},
		{"setup_actors", "TRUE", tableLock},
	} {
		enable := func(value string) {
			a.Exec("UPDATE performance_schema." + tc.table + " SET ENABLED = '" + value + "' WHERE " + tc.rows)
		}
		enable("NO")
		before := a.n.fence.Disconnects()
		a.must(raftfsm.Order{Op: raftfsm.OpSeal})
		polltest.Eventually(t, 30*time.Second, "the seal has disconnected the clients", func() bool { return a.n.fence.Disconnects() > before })
		endDump, endReader := hold(tc.lock), hold("DO 1")
		c.promoteNext(a, 0)
		if dump, reader := endDump(), endReader(); dump || reader != (tc.rows == "FALSE") {
			t.Errorf("%+v: the dump is connected: %t; the reader: %t", tc, dump, reader)
		}
		enable("YES")
	}

	a.Exec("UPDATE performance_schema.setup_instruments SET ENABLED = 'NO'")
	end = hold(globalLock)
	written := make(chan error, 1)
	go func() {
		_, err := a.App.ExecContext(ctx, "INSERT INTO app.held VALUES (1)")
		written <- err
	}()
	polltest.Eventually(t, 30*time.Second, "a hidden lock that keeps a client waiting is reported", func() bool {
		lockers, _ := a.Monitor.GlobalLockers(ctx)
		return strings.Contains(lockers, "unknown session")
	})
	end()
	if err := <-written; err != nil {
		t.Error(err)
	}
}
