package replay_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/mysqltest"
	"ha/mysqlctl/replay"
)

// After a failover, the archive goes on in the middle of another server's binary log, whose logical timestamps may be lower.
// A parallel applier must not compare them with the earlier ones, or it takes all transactions for independent ones.
// Nothing undoes a change to a MyISAM table that came too early.
//
//ha:run mysql=test mysql-9=release
func TestReplayKeepsTheOrderAcrossLogs(t *testing.T) {
	const rows = 300
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	have := p.MustStatus().Executed
	config := mysqltest.Config(t, t.TempDir())
	p.Snapshot(ctx, config.DataDir)
	config.ServerID = replay.ServerID
	config.Options = append(config.Options, "--skip-networking", "--relay-log=relay-bin", "--relay-log-index=relay-bin.index")

	p.Exec("CREATE TABLE app.orders (id INT PRIMARY KEY, step INT) ENGINE=MyISAM")
	for id := range rows {
		p.Exec(fmt.Sprintf("INSERT INTO app.orders VALUES (%d, 0)", id))
	}
	first := newestLog(t, p.Config.DataDir)
	p.Exec("FLUSH BINARY LOGS", "SET gtid_next = 'bbbbbbbb-bbbb-bbbb-bbbb-bbbbbbbbbbbb:1'", "BEGIN", "COMMIT", "SET gtid_next = 'AUTOMATIC'")
	for id := range rows / 2 {
		update := fmt.Sprintf("UPDATE app.orders SET step = step + 1 WHERE id = %d", id)
		p.Exec(update, update)
	}
	logs := []string{first, withoutFirstTransaction(t, newestLog(t, p.Config.DataDir))}

	restored := mysqltest.Wrap(t, config)
	prepared, err := replay.New(restored.Server).Prepare(ctx, have, logs, binlog.Until{})
	must(t, err)
	must(t, restored.Start(ctx))
	must(t, replay.New(restored.Server).Apply(ctx, prepared.Set, time.Minute, func(uint64) {}))
	const steps = "SELECT SUM(step) FROM app.orders"
	if got, want := restored.Value(steps), p.Value(steps); got != want {
		t.Errorf("the restored rows have %s updates, and the original ones %s", got, want)
	}
	must(t, restored.Stop(ctx))
}

func newestLog(t *testing.T, dataDir string) string {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dataDir, "binlog.0?????"))
	if err != nil || len(logs) == 0 {
		t.Fatal(logs, err)
	}
	return logs[len(logs)-1]
}

// withoutFirstTransaction returns a copy of a log that begins with the second transaction, as a piece of an archive may.
func withoutFirstTransaction(t *testing.T, log string) string {
	t.Helper()
	var starts []int64
	_, err := binlog.ReadTransactions(log, func(_ binlog.TxHeader, off, _ int64) error {
		starts = append(starts, off)
		return nil
	})
	must(t, err)
	text, err := os.ReadFile(log)
	must(t, err)
	piece := filepath.Join(t.TempDir(), filepath.Base(log))
	must(t, os.WriteFile(piece, slices.Concat(text[:starts[0]], text[starts[1]:]), 0o600))
	return piece
}
