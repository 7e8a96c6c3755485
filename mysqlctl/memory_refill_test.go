package mysqlctl_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/internal/coded"
	"ha/internal/polltest"
	"ha/internal/statefile"
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/memtable"
	"ha/mysqlctl/mysqltest"
)

// memoryTables are of each type that such a table can have.
var memoryTables = []string{
	"CREATE TABLE app.m (id INT AUTO_INCREMENT PRIMARY KEY, n INT NOT NULL) ENGINE=MEMORY COMMENT 'it''s; \"one\"'",
	"CREATE TABLE app.`a``ll; ``` (`i d` TINYINT, b BIGINT UNSIGNED, d DECIMAL(30,9), f FLOAT, g DOUBLE, t TIMESTAMP(6) NULL, dt DATETIME(3), da DATE, ti TIME(2), y YEAR," +
		" c CHAR(5) CHARACTER SET ucs2, v VARCHAR(16000) CHARACTER SET utf8mb4, l VARCHAR(9) CHARACTER SET latin1, bi BINARY(4), vb VARBINARY(9), e ENUM('a','ü'), s SET('x','y'), bt BIT(63)," +
		" h INT DEFAULT 3 INVISIBLE) ENGINE=MEMORY",
	"INSERT INTO app.`a``ll; ``` VALUES (-1, 18446744073709551615, -1.000000001, 1/3, 1e0/3, '2026-01-01 00:00:00.123456', '0001-01-01', '9999-12-31', '-838:59:59', 1901," +
		" 'ü', CONCAT('''\\\\;\\n$$ ', REPEAT('😀', 15000)), 'ü', 'a', x'00FF27', 'ü', 'x,y', 5)",
	"INSERT INTO app.`a``ll; ``` (g) VALUES (-0e0), (-1.2345678901234567e-300), (1.7976931348623157e308), (2.2250738585072014e-308)",
	"INSERT INTO app.`a``ll; ``` (g, c, v) VALUES (NULL, '', '')",
	"CREATE TABLE app.log (v VARCHAR(20), id INT) ENGINE=MEMORY",
	"CREATE TRIGGER app.counted AFTER INSERT ON app.m FOR EACH ROW BEGIN\n  -- one; for each $$ of it\n  INSERT INTO app.log VALUES (\"by a trigger;\", NEW.id);\nEND",
	"CREATE TRIGGER app.before_it BEFORE INSERT ON app.m FOR EACH ROW SET NEW.n = NEW.n + 1",
	"CREATE TABLE app.later (id INT PRIMARY KEY) ENGINE=MEMORY",
	"INSERT INTO app.later VALUES (1), (2)",
}

// memoryRows returns the rows of these tables and of related ones, in a stable order.
func memoryRows(n *mysqltest.Node) string {
	var columns []string
	for _, c := range []string{"`i d`", "b", "d", "CAST(f AS DOUBLE)", "g", "t", "dt", "da", "ti", "y", "HEX(c)", "HEX(v)", "HEX(l)", "HEX(bi)", "HEX(vb)", "e+0", "s+0", "bt+0", "h"} {
		columns = append(columns, "COALESCE("+c+", 'none')")
	}
	return n.Rows("SELECT * FROM app.m ORDER BY id") + n.Rows("SELECT * FROM app.log ORDER BY id") + n.Rows("SELECT "+strings.Join(columns, ", ")+" FROM app.`a``ll; ``` ORDER BY b, g, v") +
		n.Rows("SHOW TABLES FROM app") + n.Rows("SELECT TRIGGER_NAME, ACTION_STATEMENT, ACTION_ORDER, SQL_MODE, DEFINER FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = 'app' ORDER BY 1")
}

func ignoredTables(t *testing.T, n *mysqltest.Node) string {
	if mysqltest.OnMariaDB(t) {
		return n.Value("SELECT COALESCE(@@replicate_ignore_table, '')")
	}
	return n.Value("SELECT COALESCE(GROUP_CONCAT(FILTER_RULE), '') FROM performance_schema.replication_applier_filters")
}

// refillProblems are all but that a receiver which does not acknowledge is lazy.
func refillProblems(st mysqlctl.Status) []mysqlctl.Problem {
	return slices.DeleteFunc(slices.Clone(st.Problems), func(p mysqlctl.Problem) bool { return p.Code == "HA-SYNC-RELAY" })
}

// CLONE copies no rows of MEMORY tables, and no sign that there are any. They are refilled at the
// copy's first start.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestRefillOfACopy(t *testing.T) {
	mysqltest.SkipOnMariaDB(t, "there is no CLONE")
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, time.Minute)
	p.Exec("CREATE TABLE app.m (id INT PRIMARY KEY) ENGINE=MEMORY", "CREATE DATABASE other", "CREATE TABLE other.m (id INT PRIMARY KEY) ENGINE=MEMORY",
		"INSERT INTO app.m VALUES (1)", "INSERT INTO other.m VALUES (1)")
	c := mysqltest.Config(t, t.TempDir())
	must(t, r.Cloner.Clone(ctx, p.Source(), c.DataDir, 0, func(mysqlctl.CloneProgress) {}))
	n := mysqltest.Wrap(t, c)
	p.Exec("UPDATE app.m SET id = 2", "UPDATE other.m SET id = 2")
	fill, err := p.Tables.MemoryRows(ctx, nil)
	must(t, err)
	n.Tables.RefillNext(&fill)
	must(t, n.Start(ctx))
	p.Exec("UPDATE app.m SET id = 3", "UPDATE other.m SET id = 3")
	polltest.Eventually(t, 10*time.Second, "the copy has all of it", func() bool {
		must(t, n.Replica.Follow(ctx, p.Source(), false))
		return n.MustStatus().Executed.Equal(p.MustStatus().Executed)
	})
	if got := n.Rows("SELECT * FROM app.m UNION ALL SELECT * FROM other.m"); got != "3\n3\n" || n.Tables.UnfilledReason() != "" {
		t.Errorf("the copy has %q, unfilled %q\n%s", got, n.Tables.UnfilledReason(), n.Log())
	}
}

// A replica that was restarted has the primary's rows in its MEMORY tables, while these are
// written to, and goes on applying.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestRefill(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	p.Exec(memoryTables...)
	writing, stop := context.WithCancel(ctx)
	written := make(chan error, 1)
	go func() {
		for i := 0; ; i++ {
			for _, statement := range []string{"INSERT INTO app.m (n) VALUES (%d)", "UPDATE app.m SET n = n + 1 WHERE id > %d - 5", "DELETE FROM app.m WHERE id = %d - 20", "INSERT INTO app.t (v) VALUES (%d)"} {
				if writing.Err() != nil {
					written <- nil
					return
				}
				if _, err := p.App.ExecContext(ctx, fmt.Sprintf(statement, i)); err != nil {
					written <- err
					return
				}
			}
		}
	}()
	mysqltest.CaughtUp(t, p, r)
	must(t, r.Stop(ctx))
	// What is defined otherwise meanwhile.
	p.Exec("ALTER TABLE app.m ADD w VARCHAR(9) DEFAULT 'new'", "DROP TRIGGER app.before_it", "DROP TABLE app.later", "CREATE TABLE app.since (id INT PRIMARY KEY) ENGINE=MEMORY", "INSERT INTO app.since VALUES (1)",
		"CREATE DATABASE later", "CREATE TABLE later.m (id INT PRIMARY KEY) ENGINE=MEMORY", "INSERT INTO later.m VALUES (1)")
	own, err := r.Files.MemoryTables()
	must(t, err)
	if len(own) != 4 {
		t.Errorf("the replica has the MEMORY tables %v", own)
	}
	fill, err := p.Tables.MemoryRows(ctx, own)
	must(t, err)
	r.Tables.RefillNext(&fill)
	must(t, r.Start(ctx))
	if why := r.Tables.UnfilledReason(); why != "" {
		t.Errorf("not refilled: %s\n%s", why, r.Log())
	}
	p.Exec("INSERT INTO app.since VALUES (2)", "UPDATE later.m SET id = 2")
	polltest.Eventually(t, 20*time.Second, "the replica follows without leaving out anything", func() bool {
		must(t, r.Replica.Follow(ctx, p.Source(), false))
		st := r.MustStatus()
		if len(refillProblems(st)) > 0 || st.Replica.SQLError.Number != 0 {
			t.Fatalf("problems %v, applier %v", st.Problems, st.Replica.SQLError)
		}
		return st.Replica.SQLState == "Yes" && ignoredTables(t, r) == ""
	})
	time.Sleep(200 * time.Millisecond) // written to since
	stop()
	must(t, <-written)
	polltest.Eventually(t, time.Minute, "all is applied", func() bool {
		st := r.MustStatus()
		if st.Replica.SQLError.Number != 0 {
			t.Fatalf("applier: %v", r.Replica.WorkerError(ctx, st.Replica.SQLError))
		}
		return st.Executed.Equal(p.MustStatus().Executed)
	})
	got, want := strings.Split(memoryRows(r), "\n"), strings.Split(memoryRows(p), "\n")
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			t.Fatalf("line %d: the replica has\n%.500s\nand the primary\n%.500s", i, got[min(i, len(got)):], want[min(i, len(want)):])
		}
	}
	for _, table := range []string{"app.since", "later.m"} {
		if got, want := r.Rows("SELECT * FROM "+table), p.Rows("SELECT * FROM "+table); got != want || got == "" {
			t.Errorf("%s: the replica has %q, the primary %q", table, got, want)
		}
	}
	wantSet(t, "executed", r.MustStatus().Executed, p.MustStatus().Executed)
	t.Logf("%d rows and definitions are equal", len(want))

	// Without rows the tables are left out, and all else is applied.
	must(t, r.Stop(ctx))
	r.Tables.RefillNext(&memtable.Refill{Tables: own, Why: "no answer"})
	must(t, r.Start(ctx))
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	p.Exec("UPDATE app.m SET n = 0", "INSERT INTO app.t (v) VALUES ('last')")
	mysqltest.CaughtUp(t, p, r)
	st := r.MustStatus()
	if ps := refillProblems(st); st.Replica.SQLState != "Yes" || len(ps) != 1 || ps[0].Code != coded.CodeNotRefilled || r.Tables.UnfilledReason() != "no answer" {
		t.Errorf("applier %s, problems %v, unfilled %q", st.Replica.SQLState, st.Problems, r.Tables.UnfilledReason())
	}

	// Opening an emptied table logs a no-op transaction. MariaDB could not pass that on, so it must log nothing.
	r.Value("SELECT COUNT(*) FROM app.m")
	errant := r.MustStatus().Executed.Minus(p.MustStatus().Executed)
	unlogged := len(own) - 1 // one is gone
	if mysqltest.OnMariaDB(t) {
		wantSet(t, "logged by reading an emptied table", errant, gtid.Set{})
	} else {
		void, err := r.Binlogs.NoOps(ctx, errant)
		must(t, err)
		if unlogged--; errant.IsEmpty() || !void.Equal(errant) {
			t.Errorf("reading an emptied table logged %q, of which %q changes no row", errant, void)
		}
	}

	// It becomes the primary like that: what is empty here is empty for its replicas, too.
	must(t, r.Primary.OpenWrites(ctx))
	before := r.MustStatus().Executed
	must(t, r.Tables.LogEmptiedTables(ctx))
	if made := r.MustStatus().Executed.Beyond(before); r.Tables.UnfilledReason() != "" || made.Count() != uint64(unlogged) {
		t.Errorf("%d emptied tables were not logged yet, and it made %s; unfilled %q", unlogged, made, r.Tables.UnfilledReason())
	}

	// A locked table does not block other writers for long.
	c, err := p.Root.Conn(ctx)
	must(t, err)
	defer c.Close()
	_, err = c.ExecContext(ctx, "LOCK TABLES app.m WRITE")
	must(t, err)
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := p.Tables.MemoryRows(short, own); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("read although the table is locked: %v", err)
	}
}

// A restarted replica ignores emptied tables whatever their names, and reading them does not make it errant.
func TestEmptiedTablesWithEncodedNames(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	tables := []string{"app.`größe`", "app.`a-b`"}
	for _, table := range tables {
		p.Exec("CREATE TABLE "+table+" (id INT PRIMARY KEY) ENGINE=MEMORY", "INSERT INTO "+table+" VALUES (1)")
	}
	mysqltest.CaughtUp(t, p, r)
	must(t, r.Stop(ctx))
	own, err := r.Files.MemoryTables()
	must(t, err)
	r.Tables.RefillNext(&memtable.Refill{Tables: own, Why: "no answer"})
	must(t, r.Start(ctx))
	must(t, r.Replica.Follow(ctx, p.Source(), false))
	for _, table := range tables {
		p.Exec("UPDATE " + table + " SET id = 2")
		if got := r.Rows("SELECT * FROM " + table); got != "" {
			t.Errorf("%s has the rows %q", table, got)
		}
	}
	must(t, p.Insert(ctx, "last"))
	mysqltest.CaughtUp(t, p, r)
}

func TestDamagedRecordCausesARefill(t *testing.T) {
	p := mysqltest.Primary(t, 0, mysqltest.Start(t, 1)...)
	p.Exec("CREATE TABLE app.m (id INT) ENGINE=MEMORY")
	must(t, statefile.Refill.In(p.Config.DataDir).Write(nil))
	for range 2 {
		if p.Tables.UnfilledReason() == "" {
			t.Error("the table counts as filled")
		}
	}
}
