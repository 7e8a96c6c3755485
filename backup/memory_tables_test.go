package backup

import (
	"context"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// A restore whose last transactions were skipped for a MEMORY table has their GTIDs. A rescue can apply the next one.
//
//ha:run mysql=long mariadb=long mysql-9=release
func TestRestoreEndsWithMemoryChanges(t *testing.T) {
	ctx, quiet := mysqltest.Ctx(t, 5*time.Minute), func(Progress) {}
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	n.Exec("CREATE TABLE app.m (id INT PRIMARY KEY) ENGINE=MEMORY", "INSERT INTO app.m VALUES (1)")
	path, _ := backUp(t, n)
	n.Exec("UPDATE app.m SET id = 2", "INSERT INTO app.t (v) VALUES ('kept')", "DELETE FROM app.m")
	want := n.MustStatus().Executed
	n.Exec("DELETE FROM app.t")
	until := Until{GTID: n.MustStatus().Executed.Minus(want)}

	r := &Restore{Server: mysqltest.Config(t, t.TempDir()), StartTimeout: time.Minute, Backup: path, Logs: n.Config.DataDir, Until: until, Member: true, Log: mysqltest.Logger(t)}
	_, err := r.Run(ctx, quiet)
	must(t, err)
	restored := mysqltest.Wrap(t, r.Server)
	must(t, restored.Start(ctx))
	if got, rows := restored.MustStatus().Executed, restored.Rows("SELECT v FROM app.t"); !got.Contains(want) || rows != "kept\n" {
		t.Errorf("the restored server has %q and %s, want %s", rows, got, want)
	}

	r.Opened = func(Restored) error { return nil }
	r.Work = func(ctx context.Context, _ Restored, _ mysqlctl.Account, next *Next) error {
		if len(next.Changes) != 1 || next.Changes[0].Table != "t" {
			t.Errorf("the next transaction is %+v", next.Transaction)
		}
		return next.Apply(ctx)
	}
	_, err = r.Rescue(ctx, quiet)
	must(t, err)
}

// Rows that went from a MEMORY table into a durable one are not lost silently.
//
//ha:run mysql=long mariadb=long mysql-9=release
func TestRestoreThatNeedsMemoryRows(t *testing.T) {
	ctx, quiet := mysqltest.Ctx(t, 5*time.Minute), func(Progress) {}
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	for _, name := range []string{"converted", "source", "moved", "truncated", "deleted", "recreated"} {
		n.Exec("CREATE TABLE app."+name+" (id INT PRIMARY KEY) ENGINE=MEMORY", "INSERT INTO app."+name+" VALUES (1)")
	}
	path, _ := backUp(t, n)
	inSession(t, n, "USE app", "UPDATE converted SET id = 2", "SET binlog_format = STATEMENT",
		"TRUNCATE truncated", "ALTER TABLE truncated ENGINE=InnoDB", "DELETE FROM deleted", "INSERT INTO t (v) SELECT id FROM deleted",
		"DROP TABLE recreated", "CREATE TABLE recreated (id INT PRIMARY KEY) ENGINE=MEMORY", "ALTER TABLE recreated ENGINE=InnoDB",
		"ALTER TABLE source ADD engine INT", "DELETE FROM source WHERE id = 5", "CREATE VIEW w AS SELECT * FROM source",
		"RENAME TABLE moved TO renamed", "ALTER TABLE renamed ENGINE 'InnoDB'", "ALTER TABLE converted ENGINE=InnoDB",
		"INSERT INTO truncated SELECT id FROM app.`source`",
		"INSERT INTO deleted SELECT id FROM source", "UPDATE t JOIN deleted USING (id) SET v = 'x'")

	r := &Restore{Server: mysqltest.Config(t, t.TempDir()), StartTimeout: time.Minute, Backup: path, Logs: n.Config.DataDir, Member: true, Log: mysqltest.Logger(t)}
	_, err := r.Run(ctx, quiet)
	if coded.CodeOf(err) != coded.CodeNotReached || !strings.Contains(err.Error(), "converts the MEMORY table app.renamed") {
		t.Fatalf("got %v", err)
	}
	r.Fallback = true
	m, err := r.Run(ctx, quiet)
	must(t, err)
	got := ""
	for _, loss := range m.MemoryLosses {
		got += " " + loss.Table
	}
	if got != " app.renamed app.converted app.truncated app.t" {
		t.Errorf("the losses are %v", m.MemoryLosses)
	}
}
