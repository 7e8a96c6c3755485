package mysqlctl_test

import (
	"context"
	"database/sql"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/catalog"
	"ha/internal/wait"
	"ha/mysqlctl/mysqltest"
)

func TestCatalog(t *testing.T) {
	const state, lock = catalog.LeavesState, catalog.LeavesState | catalog.TakesLock
	nodes := mysqltest.Start(t, 2)
	p, replica := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	session := func() *sql.Conn {
		c, err := p.Root.Conn(ctx)
		must(t, err)
		t.Cleanup(func() { mysqltest.DiscardSession(c) })
		return c
	}
	c := session()
	run := func(statements ...string) {
		t.Helper()
		for _, s := range statements {
			if _, err := c.ExecContext(ctx, s); err != nil {
				t.Fatal(s, err)
			}
		}
	}
	want := map[string][2]catalog.Traits{}
	check := func(n *mysqltest.Node, missed bool) {
		t.Helper()
		began := time.Now()
		r, err := n.Primary.ReadCatalog(ctx, true)
		must(t, err)
		t.Log(len(r.Objects), "objects in", time.Since(began))
		got := map[string][2]catalog.Traits{}
		for _, o := range r.Objects {
			if o.Schema == "c" {
				got[o.Name] = [2]catalog.Traits{o.OnRead, o.OnWrite}
			}
		}
		if !maps.Equal(got, want) || r.MissedSince.IsZero() == missed {
			t.Fatalf("got %v, missed since %v\nwant %v, missed: %t", got, r.MissedSince, want, missed)
		}
	}
	check(p, false)
	check(replica, false)
	run("CREATE DATABASE c", "USE c", "CREATE TABLE log (s CHAR(50) PRIMARY KEY)", "CREATE TABLE audited LIKE log", "CREATE TABLE locking LIKE log",
		"CREATE TABLE raw LIKE log", "CREATE TABLE old (i INT PRIMARY KEY) ENGINE=MyISAM",
		`CREATE FUNCTION app.take() RETURNS INT DETERMINISTIC RETURN CONCAT('\'', GET_LOCK('a', 0), '\'')`,
		`CREATE FUNCTION pure(a CHAR(9)) RETURNS TEXT CHARACTER SET utf8mb4 DETERMINISTIC BEGIN SET a = 'a''@\'@\\'; RETURN "😀\"@"; END`,
		`CREATE TRIGGER audit BEFORE INSERT ON audited FOR EACH ROW BEGIN DO _latin1'\'@', "\"@", "a""'@"; SET NEW.s = pure('\'@''\\'); INSERT INTO log SET s = NEW.s; END`,
		`CREATE TRIGGER take BEFORE INSERT ON locking FOR EACH ROW DO /* ä */ '😀\'', "\"", app.take(), "\"", '\''`,
		`CREATE VIEW plain AS SELECT pure('\'@\\') a, '''@' b FROM audited`, "CREATE VIEW above AS SELECT s FROM locking",
		"SET sql_mode = 'NO_BACKSLASH_ESCAPES,ANSI_QUOTES'", `CREATE VIEW taking AS SELECT '😀\' a, "app"."take"() b, '\' c`,
		`CREATE TRIGGER raw BEFORE INSERT ON raw FOR EACH ROW DO '\', @a := 1, '\'`, `CREATE PROCEDURE "a""b"() DO '\', "app"."take"(), '\'`,
		"CREATE PROCEDURE \"a`'b\"() DO @a", "SET sql_mode = DEFAULT")
	want = map[string][2]catalog.Traits{"pure": {}, "locking": {0, lock}, "above": {0, lock}, "taking": {lock}, "raw": {0, state},
		`a"b`: {lock}, "a`'b": {state}, "old": {0, catalog.Nontransactional}}
	run("CREATE TABLE parent LIKE log", "ALTER TABLE locking ADD FOREIGN KEY (s) REFERENCES parent (s) ON DELETE CASCADE")
	if p.Rows("SHOW VARIABLES LIKE 'enable_cascade_triggers'") != "" {
		want["parent"] = want["locking"]
	}
	if strings.Contains(p.Version(), "MariaDB") {
		run("CREATE SEQUENCE seq", "CREATE TABLE numbered (i INT PRIMARY KEY DEFAULT NEXT VALUE FOR seq)", "SET sql_mode = ORACLE",
			"CREATE PACKAGE pack AS PROCEDURE member; END", "CREATE PACKAGE BODY pack AS PROCEDURE member AS BEGIN DO app.take(); END; END", "SET sql_mode = DEFAULT")
		maps.Copy(want, map[string][2]catalog.Traits{"numbered": {0, state}, "pack": {catalog.Anything | catalog.BindsToServer}})
	}
	check(p, false)
	check(p, false)
	mysqltest.CaughtUp(t, p, replica)
	check(replica, false)

	run("RENAME TABLE raw TO renamed", "ALTER TABLE old ENGINE=InnoDB", "CREATE TEMPORARY TABLE tmp (i INT PRIMARY KEY)", "DROP TABLE tmp")
	want["renamed"] = want["raw"]
	delete(want, "raw")
	delete(want, "old")
	check(p, false)
	const late = "CREATE TRIGGER c.late BEFORE INSERT ON c.old FOR EACH ROW DO 1 /* ä */, @a := 1"
	for drop, create := range map[string]string{"TRIGGER late": late, "VIEW v": "CREATE VIEW v AS SELECT 1",
		"FUNCTION f": "CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1", "PROCEDURE p": "CREATE PROCEDURE p() DO 1"} {
		run(create, "DROP "+drop)
		check(p, true)
	}

	// A statement is counted when it begins, and takes effect after a reading.
	run("LOCK TABLES old WRITE, locking WRITE")
	other, done := session(), make(chan error)
	go func() { _, err := other.ExecContext(ctx, late); done <- err }()
	for p.Value("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock'") == "0" {
		must(t, wait.For(ctx, 10*time.Millisecond))
	}
	check(p, false)
	run("UNLOCK TABLES")
	must(t, <-done)
	for seen := false; !seen; time.Sleep(10 * time.Millisecond) {
		r, err := p.Primary.ReadCatalog(ctx, false)
		must(t, err)
		seen = slices.ContainsFunc(r.Objects, func(o catalog.Object) bool { return o.Name == "old" })
	}
	want["old"] = [2]catalog.Traits{0, state}
	check(p, false)

	// Opening a MEMORY table after a restart would log a transaction.
	run("CREATE TABLE heap (i INT PRIMARY KEY) ENGINE=MEMORY", "CREATE VIEW onheap AS SELECT i FROM heap",
		"CREATE TRIGGER heap BEFORE INSERT ON heap FOR EACH ROW DO 'a'", "FLUSH TABLES")
	before, err := p.Primary.Catalog(ctx)
	must(t, err)
	if p.Rows("SHOW OPEN TABLES FROM c LIKE 'heap'") != "" { // MariaDB also lists the definitions that it has read
		run("FLUSH STATUS", "SELECT * FROM heap")
		var name, opened string
		must(t, c.QueryRowContext(ctx, "SHOW SESSION STATUS LIKE 'Table_open_cache_hits'").Scan(&name, &opened))
		if opened != "0" || !strings.Contains(p.Version(), "MariaDB") {
			t.Error("the MEMORY table was opened")
		}
	}

	run("INSERT INTO log VALUES ('a')")
	// An exclusive lock may cause an error, but neither a long wait nor a wrong list.
	go func() {
		_, err := other.ExecContext(ctx, "CREATE TABLE c.slow (i INT PRIMARY KEY) SELECT SLEEP(60) i FROM c.log")
		done <- err
	}()
	const sleeper = "SELECT COALESCE(MAX(ID), 0) FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"
	for p.Value(sleeper) == "0" {
		must(t, wait.For(ctx, 10*time.Millisecond))
	}
	during, err := p.Primary.Catalog(mysqltest.Ctx(t, 20*time.Second))
	t.Log("behind a lock:", err)
	if errors.Is(err, context.DeadlineExceeded) || err == nil && !slices.Equal(during, before) {
		t.Errorf("%v, %v", during, err)
	}
	run("KILL " + p.Value(sleeper))
	_ = <-done
}
