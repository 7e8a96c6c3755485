package replay_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/replay"
)

// A replay goes on after changes to MEMORY rows that the backup lacks, and loses nothing else. It can then be continued
// one transaction at a time, and still stops at a missing InnoDB row.
func TestReplayPassesMemoryTables(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	for _, name := range []string{"app.a", "app.b"} {
		p.Exec("CREATE TABLE "+name+" (id INT PRIMARY KEY, v INT) ENGINE=MEMORY", "INSERT INTO "+name+" VALUES (1, 1), (2, 2)")
	}
	have := p.MustStatus().Executed
	c := mysqltest.Config(t, t.TempDir())
	p.Snapshot(ctx, c.DataDir)
	c.ServerID = replay.ServerID
	c.Options = append(c.Options, "--skip-networking", "--relay-log=relay-bin", "--relay-log-index=relay-bin.index")

	begin := mysqltest.ByFlavor(t, "DO 0", "BEGIN") // MySQL allows no MEMORY table in a transaction
	const durable = "INSERT INTO app.t (v) VALUES ('kept')"
	p.Exec("INSERT INTO app.a VALUES (0, 0)", "UPDATE app.a SET v = 9 ORDER BY id", // fails after its first row
		begin, durable, "DELETE FROM app.b WHERE id = 1", "COMMIT", "FLUSH BINARY LOGS", durable, "UPDATE app.a SET v = 8",
		"DROP TABLE app.a", "CREATE TABLE app.a (id INT PRIMARY KEY)", "INSERT INTO app.a VALUES (7)",
		"ALTER TABLE app.b ADD w INT", "UPDATE app.b SET v = 5", durable, "UPDATE app.b SET v = 6")
	logged := func(statements ...string) gtid.Set {
		before := p.MustStatus().Executed
		p.Exec(statements...)
		return p.MustStatus().Executed.Minus(before)
	}
	next := logged("UPDATE app.a SET id = 8")
	afterNext := p.MustStatus().Executed
	p.Exec("FLUSH BINARY LOGS")
	missing := logged("SET sql_log_bin = 0", "INSERT INTO app.a VALUES (1)", "SET sql_log_bin = 1", "DELETE FROM app.a WHERE id = 1")
	logs, err := filepath.Glob(filepath.Join(p.Config.DataDir, "binlog.0?????"))
	must(t, err)

	n := mysqltest.Wrap(t, c)
	r, err := replay.New(n.Server).Prepare(ctx, have, logs, binlog.Until{GTID: next})
	must(t, err)
	must(t, n.Start(ctx))
	if losses, err := replay.New(n.Server).MemoryLosses(ctx, have, r.Set); err != nil || len(losses) > 0 {
		t.Errorf("losses: %v, %v", losses, err)
	}
	must(t, replay.New(n.Server).Apply(ctx, r.Set, 20*time.Second, func(uint64) {}))
	const state = "SELECT CONCAT_WS(' ', (SELECT COUNT(*) FROM app.t), (SELECT id FROM app.a), (SELECT COUNT(w) FROM app.b))"
	if got := n.Value(state); got != "3 7 0" {
		t.Errorf("after the replay: %s", got)
	}
	must(t, replay.New(n.Server).ApplyNext(ctx, r.Set, logs[len(logs)-2], next, 20*time.Second))
	if got := n.Value(state); got != "3 8 0" {
		t.Errorf("after one more transaction: %s", got)
	}
	err = replay.New(n.Server).ApplyNext(ctx, afterNext, logs[len(logs)-1], missing, 20*time.Second)
	if err == nil || !strings.Contains(err.Error(), "on table app.a;") {
		t.Errorf("got %v for a missing row", err)
	}
}
