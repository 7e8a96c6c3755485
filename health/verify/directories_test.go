package verify

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ha/mysqlctl/mysqltest"
)

//ha:run mariadb=ci mariadb-11.8=release
func TestDirectoriesAreNotCompared(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("only MariaDB lists directories as schemas")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx, other := mysqltest.Ctx(t, 3*time.Minute), serve(t, r)
	for n, dirs := range map[*mysqltest.Node][]string{p: {"lost+found", ".cache", "scripts"}, r: {".ssh", "old-dumps", "tmp"}} {
		for _, dir := range dirs {
			must(t, os.Mkdir(filepath.Join(n.Config.DataDir, dir), 0o755))
		}
	}
	if got := run(ctx, t, p.Tables, other); len(got.Differences) > 0 {
		t.Errorf("%+v", got.Differences)
	}
	session(ctx, t, p, "SET sql_log_bin = 0", "CREATE DATABASE `no-tables`", "CREATE DATABASE plain", "SET sql_log_bin = 1")
	if got := run(ctx, t, p.Tables, other); len(got.Differences) != 2 {
		t.Errorf("with two empty schemas: %+v", got.Differences)
	}
	if lacks, extra, err := Outline(ctx, "p", p.Tables, other); strings.Count(lacks, "schema ") != 2 || extra != "" || err != nil {
		t.Errorf("lacks %q, extra %q, %v", lacks, extra, err)
	}
}
