package tables

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/backup/tables/tablecopy"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/mysqltest"
)

// server is a cluster of one server, whose replicas report the given lags in turn.
type server struct {
	*mysqltest.Node
	t    *testing.T
	lags []time.Duration
	// temporary stands for the restored server in tests with a mistake.
	temporary *server
}

func (s *server) Connect(ctx context.Context) (*tablecopy.Session, error) {
	return tablecopy.Open(ctx, conn.NewConfig("unix", s.Config.Socket, "root", ""))
}

func (s *server) Primary(context.Context) (string, error) { return "n1", nil }

func (s *server) Lag(context.Context) (node string, lag time.Duration, err error) {
	if len(s.lags) > 0 {
		lag, s.lags = s.lags[0], s.lags[1:]
	}
	return "n2", lag, nil
}

// client runs a script with the server's client. Only MySQL reads /*!80000 comments, and only MariaDB /*M! comments.
func (s *server) client(script string, options ...string) ([]byte, error) {
	program := "mysql"
	if mysqltest.OnMariaDB(s.t) {
		program = "mariadb"
	}
	cmd := exec.CommandContext(s.t.Context(), filepath.Join(filepath.Dir(s.Config.Mysqld), program),
		"--no-defaults", "--default-character-set=utf8mb4", "-uroot", "-NS", s.Config.Socket)
	cmd.Args = append(cmd.Args, mysqltest.ByFlavor(s.t, "--ssl-mode=DISABLED", "--skip-ssl")) // loading certificates takes long
	cmd.Args = append(cmd.Args, options...)
	cmd.Stdin = strings.NewReader(script)
	return cmd.CombinedOutput()
}

// mysql runs a script that must succeed.
func (s *server) mysql(script string) string {
	s.t.Helper()
	out, err := s.client(script)
	if err != nil {
		s.t.Fatalf("%v: %s\n%s", err, out, script)
	}
	return string(out)
}

// state returns the checksums of tables, which cover the stored bytes, and their definitions.
func (s *server) state(tables ...string) (text string) {
	s.t.Helper()
	for _, name := range tables {
		text += s.mysql("CHECKSUM TABLE " + name + "; SHOW CREATE TABLE " + name)
	}
	return text
}

const odd = "shop.`o.d``d é`"

const shop = `SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES', time_zone = '+03:00' /*!80000 , sql_require_primary_key = 0 */;
CREATE DATABASE shop; USE shop;
CREATE TABLE types (id INT AUTO_INCREMENT PRIMARY KEY, b LONGBLOB, bits BIT(64), g GEOMETRY, f FLOAT, d DOUBLE, n DECIMAL(65,30),
 ts TIMESTAMP(6) NULL, dt DATETIME(3), day DATE, tm TIME(2), y YEAR, e ENUM('2','1','é') CHARSET latin1, s SET('a','b'), u BIGINT UNSIGNED,
 l VARCHAR(9) CHARSET latin1 DEFAULT 'ü', w CHAR(4) CHARSET utf16, sj TEXT CHARSET sjis, m VARCHAR(9), bn BINARY(3) DEFAULT 0xff00fe,
 hidden INT INVISIBLE DEFAULT 4, twice BIGINT AS (hidden * 2) STORED, up VARCHAR(9) AS (CONCAT(m, 'é')), r INT DEFAULT (1 + 1)
 /*M! , uu UUID DEFAULT '123e4567-e89b-12d3-a456-426655440000', i6 INET6 DEFAULT '2001:db8::ff00:1', i4 INET4 DEFAULT '10.0.0.1', z TEXT COMPRESSED DEFAULT 'z' */);
INSERT INTO types (id, b, bits, g, f, d, n, ts, dt, day, tm, y, e, s, u, l, w, sj, m, hidden) VALUES
 (0, 0x00ff275c, ~0, ST_GeomFromText('POINT(1.1 2.2)', 4326), 1.2345678, 0.1e0 + 0.2e0, '12345678901234567890123456789012345.000000000000000000000000000001',
  '2021-10-31 02:30:00.000001', '2020-02-31 01:02:03.004', '2020-00-00', '-838:59:58.99', 2155, '1', 'a,b', ~0, 0x81e9ff, '😀', 0x815f, '😀 ', 9),
 (1, '', 0, NULL, 3.402823466e38, -0e0, 0, 0, 0, 0, 0, 0, 'invalid', '', 0, '', '', '', '', NULL);
INSERT INTO types (id, b) VALUES (2, NULL), (3, REPEAT(0xff27, 2000000));
CREATE TABLE docs (id INT PRIMARY KEY, j JSON) PARTITION BY HASH (id) PARTITIONS 3;
INSERT INTO docs VALUES (1, '{"a": [1, 2.5, "😀", null, 18446744073709551615]}'), (2, 'null'), (3, NULL), (4, JSON_OBJECT('p', 1.10));
CREATE TABLE bag (a INT, f FLOAT); INSERT INTO bag VALUES (1, 1), (1, 1), (1, 1), (NULL, 2);
/*!80000 SET sql_generate_invisible_primary_key = 1 */; CREATE TABLE gipk (/*M! id SERIAL INVISIBLE, */ a INT); INSERT INTO gipk VALUES (7), (7);
/*!80000 SET sql_generate_invisible_primary_key = 0 */;
CREATE TABLE ` + odd + " (`a``b?` BINARY(2) PRIMARY KEY); INSERT INTO " + odd + ` VALUES (0xff00);
CREATE TABLE users (id INT PRIMARY KEY, name VARCHAR(9), old INT); SET /*!80000 cte_max_recursion_depth */ /*M! max_recursive_iterations */ = 3000;
INSERT INTO users WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2500) SELECT i, 'ann', 0 FROM n;
CREATE TABLE orders (id INT PRIMARY KEY, user INT, CONSTRAINT buyer FOREIGN KEY (user) REFERENCES users (id) ON DELETE CASCADE, CHECK (id > 0));
INSERT INTO orders VALUES (1, 1), (2, 2);
DELIMITER //
CREATE TRIGGER mark BEFORE INSERT ON orders FOR EACH ROW BEGIN SET @a = 'é'; SET @b = 2; END//
DELIMITER ;
CREATE VIEW v AS SELECT 1;`

func TestJob(t *testing.T) {
	nodes := mysqltest.Start(t, 2, func(c *mysqlctl.Config) {
		c.Options = append(c.Options, "--max-allowed-packet=4M")
		c.Account.Extra = []string{"ALL ON *.*"}
	})
	old, live := &server{Node: nodes[0], t: t}, &server{Node: nodes[1], t: t}
	for _, s := range []*server{old, live} {
		if err := s.Node.Primary.ConfigureSource(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		s.mysql("SET GLOBAL read_only = OFF;" + shop)
	}
	live.mysql("SET /*!80000 GLOBAL sql_require_primary_key = 1, */ GLOBAL time_zone = '-07:00'")
	progress := func(string, string) {}
	run := func(ctx context.Context, schema, as string, tables ...string) (Result, error) {
		items, err := Parse(tables, schema, as, binlog.Until{})
		if err != nil {
			t.Fatal(err)
		}
		source := old.openAsAgent()
		defer source.Close()
		job := Job{Items: items, Cluster: live, Progress: progress}
		if err := job.Check(ctx); err != nil {
			return Result{}, err
		}
		r, err := job.Run(ctx, source)
		for _, table := range r.Tables { // the test of the SQL has left the copies on that server
			old.mysql("DROP TABLE IF EXISTS " + table.To.SQL())
		}
		return r, err
	}
	restore := func(schema, as string, tables ...string) Result {
		t.Helper()
		r, err := run(t.Context(), schema, as, tables...)
		if err != nil || strings.Contains(r.Text(), "not compared") {
			t.Fatalf("%v\n%s", err, r.Text())
		}
		return r
	}
	expect := func(text string, parts ...string) {
		t.Helper()
		for _, p := range parts {
			if !strings.Contains(text, p) {
				t.Errorf("%q is not in:\n%s", p, text)
			}
		}
	}
	exact := []string{"shop.types", "shop.bag", "shop.gipk", odd, "shop.users", "shop.orders"}
	want := old.state(exact...)
	sameAsBefore := func(when string) {
		t.Helper()
		if got := live.state(exact...); got != want {
			t.Fatalf("%s:\n%s\nwant:\n%s", when, got, want)
		}
	}

	// Nothing differs, and the load waits for a replica.
	live.lags = []time.Duration{time.Minute}
	var steps []string
	progress = func(step, _ string) { steps = append(steps, step) }
	r := restore("shop", "")
	expect(r.Text(), "view `v`", "foreign key `buyer`", "trigger `mark`", "has 2500 rows")
	if textual := mysqltest.OnMariaDB(t); strings.Contains(r.Text(), "in 1 row, a DECIMAL") == textual {
		t.Errorf("JSON is stored as text: %v, but the report is:\n%s", textual, r.Text())
	}
	if r.SQL != "" || !slices.Contains(steps, "waiting for the replicas") {
		t.Errorf("steps %v, SQL:\n%s", steps, r.SQL)
	}

	// Deleted rows come back.
	live.mysql("USE shop; DELETE FROM types; DELETE FROM bag LIMIT 2; DELETE FROM gipk LIMIT 1; DELETE FROM users WHERE id < 8; DELETE FROM " + odd)
	expect(restore("", "u1", "shop.users").Text(), "7 rows, (id) = (1) (2) (3) (4) (5) ...", "also changes shop.orders")
	r = restore("shop", "second")
	expect(r.Text(), "(0xFF00)")
	live.mysql(r.SQL)
	sameAsBefore("after the DELETE was undone")

	// A dropped schema comes back with its constraints and triggers.
	old.mysql("DELETE FROM shop.docs WHERE id = 4") // on MySQL, SQL cannot reproduce its DECIMAL, and would be refused
	live.mysql("DROP DATABASE shop")
	live.mysql(restore("shop", "third").SQL)
	sameAsBefore("after the DROP was undone")
	expect(live.mysql("INSERT INTO shop.orders VALUES (3, 3); SELECT @a; SELECT j FROM shop.docs"), "é", `[1, 2.5, "😀", null, 18446744073709551615]`)

	// Changed rows are reverted only on request, also if the columns have changed.
	live.mysql("USE shop; ALTER TABLE users DROP old, ADD fresh INT DEFAULT 5; UPDATE users SET name = 'Ann' WHERE id = 9; DELETE FROM users WHERE id = 10; INSERT INTO users (id) VALUES (9000)")
	r = restore("", "u2", "shop.users")
	expect(r.Text(), "different in the live table: 1 row, (id) = (9)", "left alone: 1 row", "`old` is no longer", "`fresh` is new")
	const users = "; SELECT COUNT(*), SUM(BINARY name = 'Ann') FROM shop.users"
	expect(live.mysql(r.SQL+"DO 0"+users), "2501\t1")
	expect(live.mysql(r.Tables[0].Difference.Update+users), "2501\t0")

	// Refusals and interruptions leave nothing behind, and the table of a killed run is dropped.
	const catalog = "SHOW DATABASES; SHOW TABLES FROM shop"
	before := live.mysql(catalog)
	for _, c := range []struct{ schema, as, table, code string }{
		{"", "orders", "shop.users", coded.CodeTableExists}, {"shop", "second", "", coded.CodeTableExists},
		{"", "", "shop.never", coded.CodeNoTable}, {"", "", "shop.v", coded.CodeNoTable}, {"never", "", "", coded.CodeNoTable},
	} {
		if _, err := run(t.Context(), c.schema, c.as, strings.Fields(c.table)...); coded.CodeOf(err) != c.code {
			t.Errorf("%+v: %v", c, err)
		}
	}
	live.mysql("CREATE DATABASE fourth; CREATE TABLE fourth._ha_restore_aaaaaaaaaaaaaaaa_s0 (a INT PRIMARY KEY)")
	during := func(at string, do func()) {
		progress = func(step, _ string) {
			if step == at && do != nil {
				do()
				do = nil
			}
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	during("loading shop.users", cancel)
	if _, err := run(ctx, "shop", "fourth"); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %v", err)
	}
	during("loading shop.types", func() {
		name := strings.TrimSpace(live.mysql(`SHOW TABLES FROM shop LIKE 'types%\_ha\_restore%'`))
		live.mysql("INSERT INTO shop." + name + " (id) VALUES (99)")
	})
	if _, err := run(t.Context(), "", "", "shop.types"); err == nil || !strings.Contains(err.Error(), "checksum") {
		t.Errorf("a copy that differs: %v", err)
	}
	// Not even root may write to a server that a switchover has made read-only.
	var fenced string
	during("loading shop.users", func() {
		if err := live.Node.Primary.Fence(t.Context()); err != nil {
			t.Fatal(err)
		}
		fenced = live.MustStatus().Executed.String()
	})
	fence, attempts := progress, 0
	progress = func(step, detail string) {
		if fence(step, detail); !strings.HasPrefix(step, "dropping") {
			return
		}
		if attempts++; attempts == 2 {
			if now := live.MustStatus().Executed.String(); now != fenced {
				t.Errorf("the read-only server went from %s to %s", fenced, now)
			}
			live.mysql("SET GLOBAL read_only = OFF")
		}
	}
	if _, err := run(t.Context(), "", "fenced", "shop.users"); err == nil || !strings.Contains(err.Error(), "read-only") {
		t.Errorf("a load into a read-only server: %v", err)
	}
	if after := live.mysql(catalog); after != before {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
}

func TestParse(t *testing.T) {
	until := binlog.Until{Time: time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)}
	for _, c := range []struct{ tables, schema, as, want string }{
		{"shop.orders", "", "", "shop.orders_before_20260131_120000"},
		{"shop." + strings.Repeat("é", 64), "", "", "shop." + strings.Repeat("é", 41) + "_before_20260131_120000"},
		{"shop.orders", "", "old.`a.b`", "old.a.b"},
		{"", "shop", "old", "old"},
		{"orders", "", "", ""}, {"a.b.c", "", "", ""}, {"a.b a.b", "", "", ""}, {"a.b a.c", "", "x", ""},
		{"a.b", "a", "", ""}, {"", "a", "b.c", ""}, {"mysql.user", "", "", ""}, {"a.b", "", "ha.cluster", ""}, {"", "a", "ha", ""},
	} {
		items, err := Parse(strings.Fields(c.tables), c.schema, c.as, until)
		if c.want == "" && coded.ExitCode(err) != coded.ExitUsage || c.want != "" && (err != nil || items[0].To.String() != c.want) {
			t.Errorf("%+v: %v, %v", c, items, err)
		}
	}
}
