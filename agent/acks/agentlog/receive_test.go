package agentlog

import (
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// A witness that is the only acker stays connected while the source sends: each reconnect would
// delay commits for a second.
func TestOnlyAckerStaysConnected(t *testing.T) {
	a, _ := onlyAcker(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	connection := a.Rows("SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'")
	for end := time.Now().Add(readTimeout * 3 / 2); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
		must(t, a.Insert(ctx, "row"))
	}
	if now := a.Rows("SELECT id FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'"); now != connection {
		t.Errorf("the connection was %q and is %q", connection, now)
	}
}

// A replica's agent relies on this when it hands acknowledging over to mysqld.
func TestPositionIncludesEveryAcknowledgedTransaction(t *testing.T) {
	a, r := onlyAcker(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	for range 20 {
		must(t, a.Insert(ctx, "row"))
		has, _ := r.log.Position()
		if missing := a.MustStatus().Executed.Minus(has); !missing.IsEmpty() {
			t.Fatalf("the position lacks %s", missing)
		}
	}
}
