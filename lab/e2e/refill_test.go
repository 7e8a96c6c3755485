package e2e

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"ha/api"
	"ha/commands/sandbox"
	"ha/mysqlctl/mysqltest"
)

// memoryWriter writes to a MEMORY table on whichever server takes it, until stop.
func (e *e2e) memoryWriter() (stop func()) {
	ctx, cancel := context.WithCancel(e.Context())
	done := make(chan struct{})
	roots := make(map[string]*sql.DB)
	for _, n := range e.Nodes {
		roots[n.Name] = e.root(n.Name)
	}
	go func() {
		defer close(done)
		primary := e.status().Primary
		for i := 0; ctx.Err() == nil; i++ {
			for _, statement := range []string{"INSERT INTO memory (v) VALUES (%d)", "UPDATE memory SET v = v + 1 WHERE id %% 7 = %d %% 7", "DELETE FROM memory WHERE v < 9 AND id < %d - 50"} {
				db, known := roots[primary]
				err := errors.New("no primary")
				if known {
					_, err = db.ExecContext(context.Background(), fmt.Sprintf(statement, i))
				}
				if err != nil {
					var my *mysql.MySQLError
					if errors.As(err, &my) && my.Number != 1290 && my.Number != 1053 {
						e.Errorf("%s: %v", statement, err)
						return
					}
					time.Sleep(100 * time.Millisecond)
					primary = e.status().Primary
				}
			}
			time.Sleep(5 * time.Millisecond)
		}
	}()
	return func() { cancel(); <-done }
}

// A restart empties the MEMORY tables of a replica or a former primary. They are refilled from the
// primary while clients write to them, without a rebuild.
func TestMemoryTablesRefilled(t *testing.T) {
	e := newE2E(t, "127.0.140.0")
	c := copies{e}
	st := e.healthy()
	e.exec(st.Primary, "CREATE TABLE memory (id INT AUTO_INCREMENT PRIMARY KEY, v INT NOT NULL) ENGINE=MEMORY", "INSERT INTO memory (v) VALUES (1000), (2000), (3000)")
	stop := e.memoryWriter()
	for _, node := range []string{c.replicas(st)[0], st.Primary} {
		at := time.Now()
		// MariaDB cannot cut an unacknowledged change of a MEMORY table from its log, so that would need a rebuild.
		pauses := node == st.Primary && mysqltest.OnMariaDB(t)
		if pauses {
			stop()
		}
		e.kill(node, sandbox.KillMysqld)
		if pauses {
			stop = e.memoryWriter()
		}
		e.eventually(10*time.Second, "status misses "+node, func() (bool, string) {
			now := e.status()
			return now.Health != api.HealthOK, string(now.Health)
		})
		e.healthy()
		t.Logf("mysqld of %s killed: all well again after %s", node, time.Since(at).Round(10*time.Millisecond))
		e.grow(50)
	}
	stop()
	e.load.Stop()
	const rows = "SELECT CONCAT(COUNT(*), ' rows, sum ', COALESCE(SUM(CRC32(CONCAT(id, ' ', v))), 0)) FROM memory"
	primary, want := e.healthy().Primary, ""
	for _, n := range e.Nodes {
		e.eventually(20*time.Second, "the same on "+n.Name, func() (bool, string) {
			got, set, executed := c.value(n.Name, rows), c.value(n.Name, "SELECT @@gtid_executed"), c.value(primary, "SELECT @@gtid_executed")
			want = c.value(primary, rows)
			return got == want && set == executed, fmt.Sprintf("%s, want %s; %s, want %s", got, want, set, executed)
		})
		// A new server_uuid would prove nothing: a former primary also gets one when its log is truncated.
		if log, err := os.ReadFile(e.AgentLog(n.Name)); err != nil || bytes.Contains(log, []byte("rebuild started")) {
			t.Errorf("%s was copied again: %v", n.Name, err)
		}
	}
	t.Logf("all have %s", want)

	node := c.replicas(e.healthy())[0]
	uuid := c.value(node, "SELECT @@server_uuid")
	c.must(0, "rebuild", "--node", node, "--from", "best", "--wait", "60s")
	e.healthy()
	if got := c.value(node, rows); got != want || c.value(node, "SELECT @@server_uuid") == uuid {
		t.Errorf("a copy has %s, want %s", got, want)
	}
	if n, _ := strconv.Atoi(strings.Fields(want)[0]); n < 10 {
		t.Errorf("too few rows to tell: %s", want)
	}
}
