package mysqlctl_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

//ha:run mysql=test mariadb=ci mysql-9=release
func TestUnreadableTablespaces(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, 4*enough)
	expect := func(when, want string) {
		t.Helper()
		if got, err := n.Monitor.UnreadableTablespaces(ctx); got != want || err != nil {
			t.Errorf("%s: %q, %v; want %q", when, got, err, want)
		}
	}
	n.Exec("SET GLOBAL super_read_only = OFF", "CREATE TABLE app.lost (i INT PRIMARY KEY)", "CREATE TABLE app.kept (i INT PRIMARY KEY)",
		"CREATE TABLE app.discarded (i INT PRIMARY KEY)", "ALTER TABLE app.discarded DISCARD TABLESPACE")
	if mysqltest.OnMariaDB(t) {
		disk := t.TempDir()
		n.Exec("CREATE TABLE app.away (i INT PRIMARY KEY) DATA DIRECTORY = '" + disk + "'")
		expect("with a table on another disk", "app/discarded")
		must(t, os.Rename(filepath.Join(disk, "app"), filepath.Join(disk, "unmounted")))
		expect("without that disk", "app/away, app/discarded")
		must(t, os.Rename(filepath.Join(disk, "unmounted"), filepath.Join(disk, "app")))
		n.Exec("DROP TABLE app.away")

		// MariaDB cannot tell a discarded tablespace from a lost one
		expect("with a discarded tablespace", "app/discarded")
		n.Exec("DROP TABLE app.discarded")
	}
	expect("with a discarded tablespace", "")

	must(t, n.Stop(ctx))
	must(t, os.Remove(filepath.Join(n.Config.DataDir, "app", "lost.ibd")))
	must(t, n.Start(ctx))
	expect("without a file", "app/lost")

	n.Exec("SET GLOBAL super_read_only = OFF", "DROP TABLE app.lost")
	expect("after DROP TABLE", "")

	if mysqltest.OnMariaDB(t) {
		must(t, n.Stop(ctx))
		kept := filepath.Join(n.Config.DataDir, "app", "kept.ibd")
		must(t, os.WriteFile(kept, bytes.Repeat([]byte("junk"), 16<<10), 0o600))
		must(t, n.Start(ctx))
		expect("with an overwritten file", "app/kept")
	}
}

// Without the validation InnoDB opens a tablespace only when it is used.
func TestUnusedTablespacesAreReadable(t *testing.T) {
	n := mysqltest.Start(t, 1, func(c *mysqlctl.Config) {
		c.Options = append(c.Options, "--loose-innodb-validate-tablespace-paths=OFF")
	})[0]
	ctx := mysqltest.Ctx(t, 4*enough)
	n.Exec("SET GLOBAL super_read_only = OFF", "CREATE TABLE app.`größe-1` (i INT PRIMARY KEY) PARTITION BY HASH (i) PARTITIONS 2",
		"CREATE TABLE app.words (t TEXT, FULLTEXT (t))")
	must(t, n.Stop(ctx))
	must(t, n.Start(ctx))
	if got, err := n.Monitor.UnreadableTablespaces(ctx); got != "" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
