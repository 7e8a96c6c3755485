package mysqlctl_test

import (
	"slices"
	"testing"
	"time"

	"ha/mysqlctl"
	"ha/mysqlctl/mysqltest"
)

// The history counts as fully logged only if the server began without data or accounts. Clones inherit that.
func TestUnloggedHistory(t *testing.T) {
	n := mysqltest.Start(t, 1)[0]
	ctx := mysqltest.Ctx(t, 5*time.Minute)
	unlogged := func(want bool, what string) {
		t.Helper()
		if got := mysqlctl.UnloggedHistory(n.Config.DataDir); got != want {
			t.Errorf("%s: unlogged %v", what, got)
		}
	}
	must(t, n.Primary.OpenWrites(ctx))
	unlogged(false, "data of no cluster")
	must(t, n.Tables.EnsureSchema(ctx, "c")) // its accounts and a schema were made without the log
	unlogged(true, "a server that was in use")

	must(t, n.Cloner.ForgetCluster(ctx))
	n.Exec("SET GLOBAL super_read_only = OFF", "DROP DATABASE app", "DROP USER "+mysqltest.AppUser+"@'%', "+mysqltest.ReplUser+"@'%'")
	must(t, n.Kill(ctx))
	must(t, n.Server.Start(ctx))
	must(t, n.Primary.OpenWrites(ctx))
	n.Exec("CREATE DATABASE early") // before ha has made its schema, and logged
	for range 2 {
		must(t, n.Tables.EnsureSchema(ctx, "d"))
	}
	unlogged(false, "a server without anything")
	n.Exec("CREATE USER later")
	must(t, n.Tables.EnsureSchema(ctx, "d"))
	unlogged(false, "a server whose data came through the log")
}

// What a copy by CLONE lacks: rows of tables that InnoDB does not keep.
func testUncloned(t *testing.T, n, _ *mysqltest.Node) {
	mysqltest.SkipOnMariaDB(t, "there is no CLONE")
	ctx := mysqltest.Ctx(t, time.Minute)
	must(t, n.Primary.OpenWrites(ctx))
	n.Exec("CREATE TABLE app.m (id INT) ENGINE=MyISAM", "CREATE TABLE app.empty (id INT) ENGINE=MyISAM", "INSERT INTO app.m VALUES (1)",
		"CREATE TABLE app.`we[i]rd.c_1` (id INT NOT NULL) ENGINE=CSV", "INSERT INTO app.`we[i]rd.c_1` VALUES (1)",
		"CREATE TABLE app.a (id INT) ENGINE=ARCHIVE", "INSERT INTO app.a VALUES (1)",
		"CREATE TABLE app.mem (id INT) ENGINE=MEMORY", "CREATE TABLE app.unused (id INT) ENGINE=MEMORY", "INSERT INTO app.mem VALUES (1)",
		"CREATE TABLE app.hole (id INT) ENGINE=BLACKHOLE", "CREATE TABLE app.i (id INT)", "INSERT INTO app.i VALUES (1)")
	got, err := n.Files.Uncloned(ctx)
	must(t, err)
	if want := []string{"app.a (ARCHIVE)", "app.m (MyISAM)", "app.we[i]rd.c_1 (CSV)"}; !slices.Equal(got, want) {
		t.Errorf("left behind by CLONE: %q, want %q", got, want)
	}
}
