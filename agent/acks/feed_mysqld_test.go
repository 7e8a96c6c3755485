package acks

import (
	"path/filepath"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// Only the agent has three transactions. mysqld applies those that are not skipped, and the files are kept.
//
//ha:run mysql=test mariadb=ci mysql-9=release
func TestSkip(t *testing.T) {
	r := newRig(t)
	ctx := mysqltest.Ctx(t, time.Minute)
	r.requireAgentAcks(ctx)
	mysqltest.CaughtUp(t, r.a, r.b)
	r.b.Exec("STOP REPLICA IO_THREAD")
	must(t, r.a.Insert(ctx, "older"))
	before := r.a.MustStatus().Executed
	must(t, r.a.Insert(ctx, "abandoned"))
	skip := r.a.MustStatus().Executed.Minus(before)
	r.a.Exec(mysqltest.ByFlavor(t, "SET gtid_next = 'bbbbbbbb-0000-0000-0000-000000000000:1'", "SET server_id = 4242"),
		"INSERT INTO app.t (v) VALUES ('newer')",
		mysqltest.ByFlavor(t, "SET gtid_next = 'AUTOMATIC'", "SET server_id = @@global.server_id"))
	_, err := r.SealReplica(ctx)
	must(t, err)

	for range 2 { // an order may be repeated
		must(t, r.Skip(ctx, skip))
		_, err = r.Drain(ctx)
		must(t, err)
	}
	if got := r.b.Value("SELECT GROUP_CONCAT(v ORDER BY id) FROM app.t"); got != "older,newer" {
		t.Errorf("the replica has the rows %q", got)
	}
	if pos, err := r.Position(ctx); err != nil || !pos.Executed.Contains(pos.Received) {
		t.Errorf("position %+v, %v", pos, err)
	}
	if kept, _ := filepath.Glob(filepath.Join(r.cfg.Log.Dir, "put-aside", "*", "*")); len(kept) == 0 {
		t.Error("the skipped transaction was deleted")
	}
}
