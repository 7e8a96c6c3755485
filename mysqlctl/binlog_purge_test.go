package mysqlctl_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// Binary logs are listed, read (with tagged GTIDs) and purged up to a name. Only the agent purges
// them, regardless of my.cnf.
func TestBinlogs(t *testing.T) {
	logs := t.TempDir()
	n := mysqltest.New(t, func(c *mysqlctl.Config) {
		c.Options = append(c.Options, "--log-bin="+filepath.Join(logs, "bin"))
		c.Options = append(c.Options, "--loose-binlog-expire-logs-auto-purge=ON", "--binlog-expire-logs-seconds=1")
	})
	ctx := mysqltest.Ctx(t, enough)
	must(t, n.Start(ctx))
	mysqltest.Primary(t, 0, n)
	first := n.MustStatus().Executed
	n.Exec("FLUSH NO_WRITE_TO_BINLOG BINARY LOGS", "SET gtid_next = 'AUTOMATIC:tagged'", "INSERT INTO app.t (v) VALUES ('tagged')", "SET gtid_next = 'AUTOMATIC'")
	second := n.MustStatus().Executed
	files, err := n.Binlogs.List()
	must(t, err)
	must(t, os.Chtimes(filepath.Join(logs, files[0].Name), time.Time{}, time.Now().Add(-time.Hour)))
	n.Exec("FLUSH NO_WRITE_TO_BINLOG BINARY LOGS", "INSERT INTO app.t (v) VALUES ('one')")

	files, err = n.Binlogs.List()
	must(t, err)
	if len(files) < 3 || files[0].Size == 0 || time.Since(files[0].Closed) < time.Hour || time.Since(files[1].Closed) > time.Minute {
		t.Fatalf("%+v", files)
	}
	last := files[len(files)-1].Name
	for name, want := range map[string]string{files[len(files)-2].Name: first.String(), last: second.String()} {
		got, err := n.Binlogs.BinlogBefore(ctx, name)
		must(t, err)
		if got.String() != want {
			t.Errorf("before %s: %s, not %s", name, got, want)
		}
	}
	if _, err := n.Binlogs.BinlogBefore(ctx, "bin.999999"); err == nil {
		t.Error("there is no such log")
	}
	retention := func(s *mysqlctl.Server, want time.Duration) {
		t.Helper()
		if after, err := s.Binlogs.TakePurging(ctx); err != nil || after != want {
			t.Errorf("the retention is %v, want %v: %v", after, want, err)
		}
	}
	retention(n.Server, time.Second)
	if !mysqltest.OnMariaDB(t) {
		n.Exec("SET GLOBAL binlog_expire_logs_auto_purge = ON")
	}
	n.Exec("SET GLOBAL binlog_expire_logs_seconds = 2")
	retention(n.Server, 2*time.Second)
	restarted := mysqlctl.New(n.Config, nil)
	_, err = restarted.Adopt(ctx)
	must(t, err)
	retention(restarted, 2*time.Second)
	n.Exec("FLUSH NO_WRITE_TO_BINLOG BINARY LOGS")
	n.Exec("SET GLOBAL binlog_expire_logs_seconds = 0")
	retention(n.Server, 0)
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx))
	retention(n.Server, time.Second)
	now, err := n.Binlogs.List()
	if err != nil || now[0].Name != files[0].Name || !n.MustStatus().Purged.IsEmpty() {
		t.Fatalf("mysqld has purged: %+v, %v", now, err)
	}
	if size, free, err := n.Binlogs.BinlogSpace(); err != nil || free <= 0 || size < free {
		t.Errorf("%d of %d bytes are free: %v", free, size, err)
	}
	must(t, n.Binlogs.PurgeTo(ctx, last))
	if left, err := n.Binlogs.List(); err != nil || len(left) != 3 || left[0].Name != last {
		t.Errorf("left are %+v, %v", left, err)
	}
	_, purged, err := n.Binlogs.History(ctx)
	must(t, err)
	wantSet(t, "purged", purged, second)
	wantSet(t, "purged, in the status", n.MustStatus().Purged, second)
	must(t, n.Kill(ctx))
	if _, err := n.Binlogs.TakePurging(ctx); !errors.Is(err, mysqlctl.ErrNotRunning) {
		t.Error(err)
	}
}
