package verify

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ha/api"
	"ha/mysqlctl"
	"ha/mysqlctl/compare"
	"ha/mysqlctl/external"
	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// everyType has a column of each kind, and values that are written in more than one way.
const everyType = `CREATE TABLE app.types (id VARCHAR(40) COLLATE utf8mb4_0900_ai_ci, sub DECIMAL(10,3) NOT NULL, at DATETIME(6) NOT NULL, f FLOAT, d DOUBLE, n NUMERIC(30,10), b BIT(9), e ENUM('x','', 'y'), s SET('p','q'),
 j JSON, l LONGBLOB, c CHAR(9) CHARACTER SET latin1, u VARCHAR(3000) CHARACTER SET utf16, ts TIMESTAMP(3) NULL, t TIME(2), y YEAR, g GEOMETRY, v VECTOR(3), half INT AS (b / 2) VIRTUAL, kept INT AS (b + 1) STORED, hidden INT INVISIBLE,
 PRIMARY KEY (id, sub, at))`

// serve makes a node answer the requests of a comparison.
func serve(t *testing.T, n *mysqltest.Node) Remote {
	served := httptest.NewUnstartedServer(Data(func(context.Context) (*mysqlctl.Server, func(), error) { return n.Server, func() {}, nil }, func() {}))
	served.StartTLS()
	t.Cleanup(served.Close)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	return Remote{Name: "r", Addr: strings.TrimPrefix(served.URL, "https://"), Client: client}
}

func run(ctx context.Context, t *testing.T, own Reference, other Remote, tables ...string) api.VerifyResult {
	t.Helper()
	c := Comparer{Primary: "p", Own: own, Others: []Remote{other}, Tables: tables, Share: 1, Progress: func(api.VerifyNote) {}}
	result, err := c.Run(ctx)
	must(t, err)
	return result
}

// write repeats each statement in a session of its own, until stop is called. The sessions wait for the replica from
// time to time, because on a busy machine it would fall behind without limit.
func write(ctx context.Context, t *testing.T, n, replica *mysqltest.Node, statements ...string) (stop func()) {
	writing, cancel := context.WithCancel(ctx)
	var writers sync.WaitGroup
	for _, statement := range statements {
		writers.Go(func() {
			for i := 1; writing.Err() == nil; i++ {
				_, err := n.App.ExecContext(ctx, statement)
				if err == nil && i%10 == 0 {
					err = catchUp(ctx, n, replica)
				}
				if err != nil && mysqltest.ErrorNumber(err) != 1213 {
					t.Errorf("%s: %v", statement, err)
					return
				}
				time.Sleep(time.Millisecond)
			}
		})
	}
	return func() { cancel(); writers.Wait() }
}

func catchUp(ctx context.Context, source, replica *mysqltest.Node) error {
	st, err := source.Monitor.Status(ctx)
	if err == nil {
		_, err = replica.Replica.WaitExecuted(ctx, st.Executed)
	}
	return err
}

// session runs statements in one session of root's.
func session(ctx context.Context, t *testing.T, n *mysqltest.Node, statements ...string) {
	t.Helper()
	conn, err := n.Root.Conn(ctx)
	must(t, err)
	defer conn.Close()
	for _, statement := range statements {
		if _, err := conn.ExecContext(ctx, statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}

// Equal data compares as equal for all types, engines and keys while clients write, and every
// difference is reported. All cases share one pair of servers.
func TestCompare(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 8*time.Minute)
	p.Exec(everyType,
		`INSERT INTO app.types (id, sub, at, f, d, n, b, e, s, j, l, c, u, ts, t, y, g, v, hidden) VALUES
 ('a', 1.5, '2020-02-29 23:59:59.000001', 1.1, 0.1, 1.10, b'101', '', 'q,p', '{"b": 1.0, "a": [null, "ü"]}', 0xFF00, 'ä ', 'ß', '2021-01-01', '-12:00:00.5', 1999, ST_GeomFromText('POINT(1 2)'), STRING_TO_VECTOR('[1,2,3]'), 7),
 ('', -1, '1000-01-01', -0.0, 1e-300, NULL, NULL, NULL, '', 'null', '', '', '', NULL, NULL, NULL, NULL, NULL, NULL), ('B''\\', 0, '9999-12-31', NULL, NULL, 0, b'0', 'x', 'p', '[]', NULL, NULL, NULL, NULL, '838:59:59', 0, NULL, NULL, 1)`,
		"CREATE TABLE app.nokey (a INT, b TEXT)", "INSERT INTO app.nokey VALUES (1, 'x'), (1, 'x'), (NULL, NULL), (2, NULL)",
		"CREATE TABLE app.`odd``name` (a INT NOT NULL, KEY (a)) ENGINE=MyISAM", "INSERT INTO app.`odd``name` VALUES (1), (1), (2)",
		"CREATE TABLE app.mem (a INT) ENGINE=MEMORY", "INSERT INTO app.mem VALUES (1)",
		"CREATE TABLE app.hot (id INT PRIMARY KEY, n BIGINT)", "INSERT INTO app.hot VALUES (1, 0), (2, 0)",
		"CREATE TABLE app.hotter (n BIGINT)", "INSERT INTO app.hotter VALUES (0)",
		"CREATE VIEW app.seen AS SELECT id FROM app.t", "CREATE EVENT app.later ON SCHEDULE AT '2030-01-01' DO DO 1",
		"CREATE PROCEDURE app.say(IN x INT) SELECT x", "CREATE TRIGGER app.tr BEFORE INSERT ON app.nokey FOR EACH ROW SET NEW.a = NEW.a")
	for i := range 30 {
		p.Exec(fmt.Sprintf("INSERT INTO app.t (v) SELECT CONCAT(%d, UUID()) FROM information_schema.COLLATIONS LIMIT 100", i))
	}

	var reference Reference = p.Tables
	other := serve(t, r)
	compare := func(tables ...string) api.VerifyResult {
		t.Helper()
		return run(ctx, t, reference, other, tables...)
	}

	// Writers on one row, on a table without a key, and on many rows.
	stop := write(ctx, t, p, r, "UPDATE app.hot SET n = n + 1 WHERE id = 1", "UPDATE app.hotter SET n = n + 1", "INSERT INTO app.t (v) VALUES (UUID())", "UPDATE app.t SET v = UUID() ORDER BY RAND() LIMIT 1")
	defer stop()
	got := compare()
	stop()
	if len(got.Differences) > 0 || got.Tables != 6 || got.Rows < 3000 {
		t.Errorf("while clients write: %+v", got)
	}
	t.Logf("not compared: %+v", got.Open)

	mysqltest.CaughtUp(t, p, r)
	r.Exec("SET GLOBAL super_read_only = OFF")
	conn, err := r.Root.Conn(ctx)
	must(t, err)
	for _, statement := range []string{"SET sql_log_bin = 0", "UPDATE app.t SET v = 'other' WHERE id = 777", "DELETE FROM app.nokey WHERE a = 1 LIMIT 1", "UPDATE app.types SET f = 1.1000001 WHERE id = 'a'",
		"DROP VIEW app.seen", "DELETE FROM app.`odd``name` WHERE a = 2", "ALTER TABLE app.hot ADD extra INT"} {
		_, err := conn.ExecContext(ctx, statement)
		must(t, err)
	}
	must(t, conn.Close())
	loaded, err := p.Root.Conn(ctx)
	must(t, err)
	for _, statement := range []string{"SET sql_log_bin = 0", "CREATE DATABASE dump", "CREATE TABLE dump.d (id INT)", "SET sql_log_bin = 1"} {
		_, err := loaded.ExecContext(ctx, statement)
		must(t, err)
	}
	must(t, loaded.Close())
	got = compare()
	var printed strings.Builder
	for _, d := range got.Differences {
		fmt.Fprintf(&printed, "%s: %s %s (%s) %s\n", d.Node, d.Schema, d.Object, d.Range, d.Text)
	}
	for _, want := range []string{"r: app table t (id > ", "r: app table nokey () 3 rows, and 4 on the primary", "r: app table types (", "r: app view seen () it is missing",
		"r: app table odd`name (", "r: app table hot () its definition differs", "r: dump schema () it is missing, with 1 object"} {
		if strings.Count(printed.String(), want) != 1 {
			t.Errorf("%q is not reported exactly once", want)
		}
	}
	if len(got.Differences) != 7 || len(got.Open) > 0 {
		t.Errorf("%s%+v", printed.String(), got.Open)
	}
	if got := compare("app.hott*"); len(got.Differences) > 0 || got.Tables != 1 {
		t.Errorf("one table: %+v", got)
	}

	// An external source as the reference, with settings that hide differences.
	defaultRole := "SET DEFAULT ROLE ALL TO admin"
	if mysqltest.OnMariaDB(t) {
		defaultRole = "SET DEFAULT ROLE comparer FOR admin"
	}
	p.Exec("CREATE DATABASE hid", "CREATE USER admin IDENTIFIED BY 'admin'", "CREATE ROLE comparer", "CREATE USER job@localhost",
		"GRANT "+strings.Join(external.ComparePrivileges, ", ")+" ON *.* TO comparer", "GRANT comparer TO admin", defaultRole,
		"CREATE TABLE hid.dumped (id INT PRIMARY KEY, v CHAR(3)) COLLATE utf8mb4_bin")
	hidden := []string{"SET sql_log_bin = 1, sql_generate_invisible_primary_key = 1", "CREATE TABLE hid.gipk (v INT)"}
	hiding := "SET GLOBAL show_gipk_in_create_table_and_information_schema = OFF, GLOBAL sql_select_limit = 1, GLOBAL max_execution_time = 1"
	if mysqltest.OnMariaDB(t) {
		hidden = []string{"SET sql_log_bin = 1", "CREATE TABLE hid.gipk (my_row_id SERIAL INVISIBLE, v INT)"}
		hiding = "SET GLOBAL sql_select_limit = 1, GLOBAL max_statement_time = 0.001"
	}
	session(ctx, t, p, append(hidden, "INSERT INTO hid.gipk VALUES (1), (2)")...)
	mysqltest.CaughtUp(t, p, r)
	session(ctx, t, r, "SET sql_log_bin = 0", "UPDATE hid.gipk SET my_row_id = 9 WHERE v = 2", "GRANT DELETE ON hid.* TO job@localhost", "CREATE USER monitor@localhost",
		"ALTER TABLE hid.dumped MODIFY v CHAR(3) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin")
	p.Exec("SET GLOBAL time_zone = '+05:00', GLOBAL sql_quote_show_create = OFF")
	for _, n := range nodes {
		n.Exec(hiding)
	}
	source := p.Source()
	source.User, source.Password = "admin", "admin"
	outside, err := external.Connect(ctx, source)
	must(t, err)
	defer outside.Close()
	if missing, err := outside.MissingPrivileges(ctx, "SELECT", "LOCK TABLES", "DROP"); err != nil || fmt.Sprint(missing) != "[DROP]" {
		t.Errorf("missing privileges: %v, %v", missing, err)
	}
	reference = outside
	got = compare()
	if len(got.Open) > 0 {
		t.Errorf("not compared with an outside source: %+v", got.Open)
	}
	var more []string
	for _, d := range got.Differences {
		if d.Schema != "app" && d.Schema != "dump" {
			more = append(more, d.Object)
		} else if !strings.Contains(printed.String(), d.Object) {
			t.Errorf("only with an outside source: %s", d)
		}
	}
	if got := strings.Join(more, "; "); got != "local account 'job'@'localhost'; table gipk" {
		t.Errorf("hidden differences: %s", got)
	}
}

// late delays every request, as a replica does that lags by that time.
type late struct {
	http.RoundTripper
	by time.Duration
}

func (l late) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(l.by)
	return l.RoundTripper.RoundTrip(r)
}

// A comparison with a lagging replica ends although the table keeps growing, and finds a difference.
//
//ha:run mysql=ci mariadb=long mysql-9=release
func TestCompareGrowingTable(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	const insert = "INSERT INTO app.t (v) SELECT 'v' FROM information_schema.COLLATIONS LIMIT "
	for range 30 {
		p.Exec(insert + "100")
	}
	session(ctx, t, p, "SET sql_log_bin = 0", "UPDATE app.t SET v = 'other' ORDER BY id DESC LIMIT 1", "SET sql_log_bin = 1")
	other := serve(t, r)
	other.Client.Transport = late{other.Client.Transport, 3 * chunkTime / 2}
	defer write(ctx, t, p, r, insert+"5")()
	if got := run(ctx, t, p.Tables, other, "app.t"); got.Rows < 3000 || len(got.Differences)+len(got.Open) == 0 || len(got.Differences) > 1 {
		t.Errorf("%+v", got)
	}
}

// slowLogin is a server on an overloaded host.
type slowLogin struct{ Reference }

func (s slowLogin) Reader(ctx context.Context) (*compare.Reader, error) {
	time.Sleep(lockTimeout)
	return s.Reference.Reader(ctx)
}

// The time of a login does not count against the limit on locks.
//
//ha:run mysql=long mariadb=long mysql-9=release
func TestCompareWithSlowLogins(t *testing.T) {
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 2*time.Minute)
	session(ctx, t, p, "SET sql_log_bin = 0", "INSERT INTO app.t (v) VALUES ('only here')", "SET sql_log_bin = 1")
	if got := run(ctx, t, slowLogin{p.Tables}, serve(t, r), "app.t"); len(got.Differences) != 1 || len(got.Open) > 0 {
		t.Errorf("%+v", got)
	}
}

// The current rows and the history of system-versioned tables, sequences, Aria tables and roles are compared.
//
//ha:run mariadb=ci mariadb-11.8=release
func TestCompareHistoryAndSequences(t *testing.T) {
	if !mysqltest.OnMariaDB(t) {
		t.Skip("only MariaDB has these kinds of tables")
	}
	nodes := mysqltest.Start(t, 2)
	p, r := mysqltest.Primary(t, 0, nodes...), nodes[1]
	ctx := mysqltest.Ctx(t, 8*time.Minute)
	periods := map[string]string{
		"current": "", "history": "", "moment": "", "hot": "",
		"named": ", s TIMESTAMP(6) AS ROW START INVISIBLE, e TIMESTAMP(6) AS ROW END INVISIBLE, PERIOD FOR SYSTEM_TIME (s, e)",
		"by_id": ", s BIGINT UNSIGNED AS ROW START INVISIBLE, e BIGINT UNSIGNED AS ROW END INVISIBLE, PERIOD FOR SYSTEM_TIME (s, e)",
	}
	var rows []string // MariaDB does not log an INSERT ... SELECT into the table by_id
	for id := 1; id <= 100; id++ {
		rows = append(rows, fmt.Sprintf("(%d, 0)", id))
	}
	for name, period := range periods {
		p.Exec("CREATE TABLE app."+name+" (id INT PRIMARY KEY, v INT"+period+") WITH SYSTEM VERSIONING",
			"INSERT INTO app."+name+" VALUES "+strings.Join(rows, ", "), "UPDATE app."+name+" SET v = 1 WHERE id % 2", "DELETE FROM app."+name+" WHERE id > 90")
	}
	p.Exec("CREATE SEQUENCE app.cached", "DO NEXTVAL(app.cached)", "CREATE SEQUENCE app.busy CACHE 2", "CREATE SEQUENCE app.step",
		"CREATE TABLE app.aria (id INT PRIMARY KEY, u UUID, a INET6) ENGINE=Aria", "INSERT INTO app.aria VALUES (1, UUID(), '::1')",
		"CREATE ROLE reader", "CREATE USER member IDENTIFIED BY 'a'", "CREATE USER locked", "CREATE USER writer", "CREATE USER secret IDENTIFIED BY 'a'")
	other := serve(t, r)
	stop := write(ctx, t, p, r, "UPDATE app.hot SET v = v + 1 + SLEEP(0.01) WHERE id = 1", "DO NEXTVAL(app.busy) + SLEEP(0.01)")
	defer stop()
	got := run(ctx, t, p.Tables, other)
	stop()
	if len(got.Differences) > 0 || got.Tables != 11 || got.Rows < 6*150 {
		t.Errorf("while clients write: %+v", got)
	}

	mysqltest.CaughtUp(t, p, r)
	session(ctx, t, r, "SET sql_log_bin = 0, system_versioning_insert_history = ON",
		"INSERT INTO app.current VALUES (200, 0)", "DELETE HISTORY FROM app.history", "DELETE HISTORY FROM app.named", "DELETE HISTORY FROM app.by_id",
		"CREATE TEMPORARY TABLE app.later SELECT id, v, row_start + INTERVAL -(id = 95) SECOND AS s, row_end AS e FROM app.moment FOR SYSTEM_TIME ALL",
		"CREATE OR REPLACE TABLE app.moment (id INT PRIMARY KEY, v INT) WITH SYSTEM VERSIONING",
		"INSERT INTO app.moment (id, v, row_start, row_end) SELECT * FROM app.later",
		"DO SETVAL(app.cached, 5000)", "ALTER SEQUENCE app.step INCREMENT BY 2", "UPDATE app.aria SET a = '::2'",
		"GRANT SELECT ON app.* TO reader", "GRANT reader TO member", "ALTER USER locked ACCOUNT LOCK", "GRANT READ_ONLY ADMIN ON *.* TO writer", "ALTER USER secret IDENTIFIED BY 'b'")
	got = run(ctx, t, p.Tables, other)
	var objects []string
	for _, d := range got.Differences {
		objects = append(objects, d.Object)
		if strings.HasPrefix(d.Object, "table ") && strings.Contains(d.Text, "definition") {
			t.Errorf("the rows were not compared: %s", d)
		}
	}
	slices.Sort(objects)
	want := []string{"account 'locked'@'%'", "account 'member'@'%'", "account 'reader'@''", "account 'secret'@'%'", "dynamic privileges of 'writer'@'%'",
		"table aria", "table by_id", "table cached", "table current", "table history", "table moment", "table named", "table step"}
	if objects = slices.Compact(objects); !slices.Equal(objects, want) || len(got.Open) > 0 {
		t.Errorf("differences: %q\nwant %q\nnot compared: %+v", objects, want, got.Open)
	}
}
