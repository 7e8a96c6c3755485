package sandbox_test

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/commands/sandbox"
	"ha/internal/polltest"
)

// wants runs ha and checks the exit code, and that stdout or stderr contains each text.
func (r *testSandbox) wants(code int, texts []string, args ...string) string {
	r.t.Helper()
	got, out, stderr := r.ha(args...)
	r.t.Logf("$ ha %s\n%s%s=> %d", strings.Join(args, " "), out, stderr, got)
	if got != code {
		r.t.Errorf("ha %v: exit code %d, want %d", args, got, code)
	}
	for _, text := range texts {
		if !strings.Contains(out+stderr, text) {
			r.t.Errorf("ha %v: no %q", args, text)
		}
	}
	return out
}

// Routine operations on a healthy cluster.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestOperate(t *testing.T) {
	r := newTestSandbox(t, "127.0.49.0")
	r.up()
	st := r.awaitHealthy()

	r.wants(0, []string{"paused"}, "pause")
	r.wants(0, []string{"already paused"}, "pause")
	r.wants(0, []string{"HA-PAUSED", "  paused\n"}, "status")
	r.wants(0, []string{"resumed"}, "resume")
	r.wants(0, []string{"already resumed"}, "resume")

	r.wants(0, []string{"lease: 5s -> 6s", "cool_down: 10s -> 1s"}, "config", "set", "lease=6s", "cool_down=1s", "acks=half")
	r.wants(0, []string{"already set"}, "config", "set", "lease=6s")
	r.wants(0, []string{"default 5s"}, "config", "show")
	r.wants(2, []string{"dead_after"}, "config", "set", "dead_after=10s")
	r.wants(2, []string{"2 settings are wrong", "did you mean lease?"}, "config", "set", "leese=1s", "acks=x")

	r.wants(2, []string{"n1, n2, n3"}, "switchover", "--to", "n4")
	r.wants(0, []string{"is the primary already"}, "switchover", "--to", st.Primary)
	r.wants(0, []string{"Nothing was changed"}, "switchover", "--dry-run")
	r.wants(0, []string{"Nothing was changed"}, "failover", "--dry-run")
	r.wants(3, []string{"HA-IS-PRIMARY"}, "failover", "--to", st.Primary)
	r.wants(3, []string{"HA-IS-PRIMARY", "ha switchover"}, "remove", st.Primary)

	// Switch over and back, with each kind of request.
	old, to := st.Primary, other(st)
	r.wants(0, []string{to + " is the primary of epoch 2"}, "switchover", "--to", to)
	st = r.awaitHealthy()
	if st.Primary != to || st.Epoch != 2 {
		t.Errorf("primary %s, epoch %d", st.Primary, st.Epoch)
	}
	var out api.Outcome
	if err := json.Unmarshal([]byte(r.wants(0, nil, "switchover", "--to", old, "-o", "json")), &out); err != nil || !out.OK || out.Primary != old || out.Epoch != 3 {
		t.Errorf("%+v %v", out, err)
	}
	r.awaitHealthy()
	r.wants(0, []string{to + " is the primary of epoch 4"}, "failover", "--to", to)
	st = r.awaitHealthy()
	r.wants(0, []string{"switchover asked for to " + old, "failover asked for to " + to, to + " is the primary of epoch 4"}, "events", "-n", "50")

	// A session that blocks the switchover.
	s, err := sandbox.Open(r.dir)
	if err != nil {
		t.Fatal(err)
	}
	locked := lockTables(t, s, to)
	r.wants(9, []string{"HA-BLOCKED", "--end-blockers"}, "switchover")
	// Reports from the attempt to become read-only are soon superseded.
	if now := r.awaitHealthy(); now.Primary != to || now.Epoch != 4 {
		t.Errorf("primary %s, epoch %d", now.Primary, now.Epoch)
	}
	r.wants(0, []string{"is the primary of epoch 5"}, "switchover", "--end-blockers")
	locked()
	st = r.awaitHealthy()

	// If the coordinator dies meanwhile, the other agents report the outcome. The coordinator
	// may have been the target.
	done := make(chan string, 1)
	go func() {
		_, out, stderr := r.ha("switchover", "--timeout", "40s")
		done <- out + stderr
	}()
	time.Sleep(40 * time.Millisecond)
	coordinator := st.Coordinator
	r.sandbox(0, "kill", coordinator, "agent")
	if text := <-done; !strings.Contains(text, "is the primary of epoch") && !strings.Contains(text, "HA-GIVEN-UP") && !strings.Contains(text, coordinator+" does not answer") {
		t.Errorf("the coordinator died: %s", text)
	} else {
		t.Log(text)
	}
	r.sandbox(0, "start", coordinator)
	st = r.awaitHealthy()

	gone := other(st)
	r.wants(0, []string{gone + " was taken out"}, "remove", gone)
	r.wants(0, []string{"already removed"}, "remove", gone)
	if _, st = r.status(""); len(st.Nodes) > 3 {
		t.Errorf("%+v", st.Nodes)
	}
	polltest.Succeeds(t, 30*time.Second, "two nodes are left", polltest.Described(func() (bool, string) {
		_, st = r.status("")
		return len(st.Nodes) == 2, fmt.Sprintf("%+v", st)
	}))
	if len(st.Nodes) != 2 || st.AcksWanted != 1 || st.Acks != 1 {
		t.Errorf("%+v", st)
	}
	for _, n := range s.Nodes {
		if n.Name == gone {
			r.wants(0, []string{"HA-REMOVED"}, "status", "--addr", n.Agent)
		}
	}
}

// lockTables blocks attempts to make a server read-only until the lock is released.
func lockTables(t *testing.T, s *sandbox.Sandbox, node string) (free func()) {
	t.Helper()
	dsn, err := s.DSN(node)
	if err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("mysql", dsn)
	if err != nil {
		t.Fatal(err)
	}
	db.SetMaxOpenConns(1)
	for _, statement := range []string{"CREATE TABLE IF NOT EXISTS held (i INT PRIMARY KEY)", "LOCK TABLES held WRITE"} {
		if _, err := db.Exec(statement); err != nil {
			t.Fatal(err)
		}
	}
	return func() { _ = db.Close() }
}
