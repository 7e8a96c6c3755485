package mysqlctl_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

// A data directory at a mount point may hold lost+found, a home directory, and clones in a hidden
// directory. mysqld takes none of them for a schema, and recovery ignores the clones' tablespaces.
//
//ha:run mysql=ci mysql-9=release
func TestDataDirectoryAtAMountPoint(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there is no CLONE")
	c := mysqltest.Config(t, t.TempDir())
	theirs := filepath.Join(c.DataDir, "lost+found", "#12")
	must(t, os.MkdirAll(theirs, 0o750))
	must(t, os.WriteFile(filepath.Join(c.DataDir, ".bashrc"), nil, 0o600))
	n := mysqltest.Wrap(t, c)
	ctx := mysqltest.Ctx(t, 3*time.Minute)
	must(t, n.Initialize(ctx))
	must(t, n.Server.Start(ctx))
	do := func(statements ...string) {
		t.Helper()
		for _, s := range statements {
			_, err := n.Root.ExecContext(ctx, s)
			must(t, err)
		}
	}
	do("SET GLOBAL super_read_only = OFF", "CREATE DATABASE shop", "CREATE TABLE shop.t (id INT PRIMARY KEY)", "INSERT INTO shop.t VALUES (1)")
	must(t, n.Kill(ctx))
	copied := filepath.Join(c.DataDir, ".ha", "old")
	must(t, os.MkdirAll(copied, 0o750))
	for _, name := range []string{"shop", "ibdata1", "mysql.ibd", "undo_001", "undo_002"} {
		out, err := exec.CommandContext(ctx, "cp", "-a", filepath.Join(c.DataDir, name), copied).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	must(t, n.Server.Start(ctx)) // with a recovery, which looks for all tablespaces
	do("SET GLOBAL super_read_only = OFF", "INSERT INTO shop.t VALUES (2)")
	var rows, strange int
	must(t, n.Root.QueryRowContext(ctx, "SELECT COUNT(*) FROM shop.t").Scan(&rows))
	must(t, n.Root.QueryRowContext(ctx, "SELECT COUNT(*) FROM information_schema.schemata WHERE schema_name NOT IN ('mysql', 'sys', 'shop', 'information_schema', 'performance_schema')").Scan(&strange))
	if rows != 2 || strange != 0 {
		t.Errorf("%d rows, and %d schemas that are none", rows, strange)
	}
	if _, err := os.Stat(theirs); err != nil {
		t.Error(err)
	}
}
