package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/mysqlctl/mysqltest"
	"ha/raftfsm"
)

// A primary that an operator has made read-only is not reported as fenced, because the coordinator would reopen it.
func TestRealOperatorStopsWrites(t *testing.T) {
	c := newCell(t, 1)
	a := c.nodes[0]
	reports := func(readOnly, fenced bool) {
		t.Helper()
		want := fmt.Sprintf("reported as read-only: %t, fenced: %t", readOnly, fenced)
		polltest.Eventually(t, 10*time.Second, want, func() bool {
			r := a.report()
			return r.Mysqld == raftfsm.MysqldRunning && r.ReadOnly == readOnly && r.SuperReadOnly == fenced
		})
	}
	c.promoteNext(a, 0)
	for range 2 {
		a.Exec("SET GLOBAL read_only = OFF")
		reports(false, false)
		a.Exec("SET GLOBAL read_only = ON")
		reports(true, false)
	}

	// The agent's own fence is still reported, although on MariaDB it changes no variable.
	c.mu.Lock()
	c.silent = true
	c.mu.Unlock()
	polltest.Eventually(t, 10*time.Second, "fenced when the lease ends", func() bool { return a.n.fence.Armed() == 0 })
	c.mu.Lock()
	c.silent = false
	c.mu.Unlock()
	reports(true, true)
}

// A global lock that keeps clients waiting is reported with its session, which is left alone.
func TestRealLockedWrites(t *testing.T) {
	c := newCell(t, 1)
	a := c.nodes[0]
	c.promoteNext(a, 0)
	a.Exec("CREATE TABLE app.t (id BIGINT AUTO_INCREMENT PRIMARY KEY, v VARCHAR(2000) NOT NULL)")
	locks := [][2]string{{"FLUSH TABLES WITH READ LOCK", "UNLOCK TABLES"}}
	if mysqltest.IsMariaDB(a.Version()) {
		locks = append(locks, [2]string{"BACKUP STAGE START; BACKUP STAGE BLOCK_COMMIT", "BACKUP STAGE END"})
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	holder, err := a.Root.Conn(t.Context())
	must(err)
	defer holder.Close()
	var id int
	must(holder.QueryRowContext(t.Context(), "SELECT CONNECTION_ID()").Scan(&id))
	named := func() bool {
		return slices.ContainsFunc(a.report().Problems, func(p raftfsm.Problem) bool {
			return p.Code == coded.CodeWritesLocked && strings.Contains(p.Text, fmt.Sprintf("session %d of root@", id))
		})
	}
	for _, lock := range locks {
		for statement := range strings.SplitSeq(lock[0], "; ") {
			_, err = holder.ExecContext(t.Context(), statement)
			must(err)
		}
		if lockers, err := a.Monitor.GlobalLockers(t.Context()); lockers != "" || err != nil {
			t.Errorf("%s, while no client waits: %q, %v", lock[0], lockers, err)
		}
		written := make(chan error, 1)
		go func() {
			_, err := a.App.ExecContext(t.Context(), "INSERT INTO app.t (v) VALUES ('waits')")
			written <- err
		}()
		polltest.Eventually(t, 30*time.Second, lock[0]+" is reported", named)
		_, err = holder.ExecContext(t.Context(), lock[1])
		must(err)
		must(<-written)
		polltest.Eventually(t, 15*time.Second, "the report ends", func() bool { return !named() })
	}
}
