package tables

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"ha/backup/tables/tablecopy"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/binlog/summary"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/mysqltest"
)

// reversal is a mistake in the table t of a new schema.
type reversal struct {
	name, create, mistake string
	// These are correct writes: before the SQL is written, before it runs, and before it runs again.
	since, meanwhile, afterwards string
	named                        bool   // whether t is given with --table
	query, want                  string // the rows in the end, with commas between them
	listed                       string // the keys that the SQL lists
	report                       string
	logged                       []summary.Change // by default, an UPDATE statement
	refused                      string           // the reason why there is no SQL
	alterSQL                     func(string) string
}

// startPair starts a primary and its temporary server, and returns a function that runs a subtest on them.
func startPair(t *testing.T) func(name string, test func(*server)) {
	nodes := mysqltest.Start(t, 2, func(c *mysqlctl.Config) { c.Account.Extra = []string{"ALL ON *.*"} })
	for _, node := range nodes {
		if err := node.Primary.ConfigureSource(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
		(&server{Node: node, t: t}).mysql("SET GLOBAL read_only = OFF; /*M! DROP DATABASE IF EXISTS sys */") // see drop
	}
	return func(name string, test func(*server)) {
		t.Run(name, func(t *testing.T) { test(&server{Node: nodes[0], t: t, temporary: &server{Node: nodes[1], t: t}}) })
	}
}

// both runs a script on the primary and the temporary server, with the same clock.
func (s *server) both(script string) {
	s.t.Helper()
	script = "SET timestamp = " + fmt.Sprintf("%.6f; ", float64(time.Now().UnixMicro())/1e6) + script
	failures := make(chan error)
	for _, each := range []*server{s, s.temporary} {
		go func() {
			out, err := each.client(script)
			if err != nil {
				err = fmt.Errorf("%w: %s", err, out)
			}
			failures <- err
		}()
	}
	if err := errors.Join(<-failures, <-failures); err != nil {
		s.t.Fatalf("%v\n%s", err, script)
	}
}

// refuses requires that a job gave no SQL, for a reason.
func (s *server) refuses(r Result, err error, reason string) {
	s.t.Helper()
	if coded.CodeOf(err) != coded.CodeNotReversible || !strings.Contains(err.Error(), reason) || r.SQL != "" || r.Tested {
		s.t.Errorf("got %v, want a refusal with %q:\n%s%s", err, reason, r.Text(), r.SQL)
	}
}

// openAsAgent opens a session with the account that a restore uses on its temporary server.
func (s *server) openAsAgent() *tablecopy.Session {
	s.t.Helper()
	account := s.Config.Account
	session, err := tablecopy.Open(s.t.Context(), conn.NewConfig("unix", s.Config.Socket, account.User, account.Password))
	if err != nil {
		s.t.Fatal(err)
	}
	return session
}

// reverse makes a mistake, and runs the job that undoes it.
func (s *server) reverse(schema, table string, c reversal) (Result, error) {
	use := anyTable + "USE " + schema + "; "
	source := s.temporary.openAsAgent()
	defer source.Close()
	job := Job{Cluster: s, alterSQL: c.alterSQL, Progress: func(step, _ string) {
		if strings.HasPrefix(step, "comparing") && c.since != "" {
			s.mysql(use + c.since)
			c.since = ""
		}
	}, Mistake: &Mistake{
		summary.Transaction{GTID: "0-1-7", Changes: []summary.Change{{Kind: summary.Update, Schema: schema, Table: table, Uncounted: true}}},
		func(context.Context) error { s.both(use + c.mistake); return nil },
	}}
	if c.logged != nil {
		job.Mistake.Changes = nil
	}
	for _, change := range c.logged {
		change.Schema = schema
		job.Mistake.Changes = append(job.Mistake.Changes, change)
	}
	if c.named {
		job.Items, _ = Parse([]string{schema + "." + table}, "", "", binlog.Until{})
	}
	if !job.Mistake.reversible() { // the job does not apply it
		s.mysql(use + c.mistake)
	}
	return job.Run(s.t.Context(), source)
}

const (
	fourRows = "CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT); INSERT INTO t VALUES (1, 1, 1), (2, NULL, 2), (3, 3, 3), (4, 4, 4);"
	children = "CREATE TABLE c (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE CASCADE ON UPDATE CASCADE); INSERT INTO c VALUES (7, 1), (8, 2);"
	twins    = "CREATE TABLE t (id INT PRIMARY KEY, a INT); INSERT INTO t VALUES (1, 0), (2, 0);"
	keyless  = "CREATE TABLE t (a INT, b CHAR(1)); INSERT INTO t VALUES (1, 'x'), (1, 'x'), (1, 'x'), (2, NULL), (3, 'z'), (4, 'w');"
)

var reversals = []reversal{
	{name: "update", named: true, create: fourRows, mistake: "UPDATE t SET a = 0",
		since: "UPDATE t SET b = 9 WHERE id = 2; UPDATE t SET a = 7 WHERE id = 3", meanwhile: "UPDATE t SET a = 8 WHERE id = 4", afterwards: "UPDATE t SET a = 0 WHERE id = 1",
		want: "1 0 1,2 NULL 9,3 7 3,4 8 4", listed: "(3)(4)", report: "skipped: 1 row, (id) = (3)"},
	{name: "other columns in each row", create: fourRows, mistake: "UPDATE t SET a = 1, b = 3", since: "UPDATE t SET a = 9 WHERE id = 1; DELETE FROM t WHERE id = 4",
		want: "1 9 1,2 NULL 2,3 3 3", listed: "(4)"},
	{name: "delete", named: true, create: fourRows, mistake: "DELETE FROM t WHERE id < 4",
		since: "DELETE FROM t; INSERT INTO t VALUES (3, 0, 0)", meanwhile: "DELETE FROM t", afterwards: "DELETE FROM t WHERE id = 1", want: "2 NULL 2", listed: "(3)"},
	{name: "an untouched table gets its missing rows", named: true, create: twins, mistake: "DO 0", since: "DELETE FROM t WHERE id = 1; UPDATE t SET a = 5",
		want: "1 0,2 5", report: "its UPDATE is a comment"},
	{name: "cascades", create: fourRows + children + "CREATE TABLE g (id INT PRIMARY KEY, c INT, FOREIGN KEY (c) REFERENCES c (id) ON DELETE SET NULL); INSERT INTO g VALUES (5, 7)",
		mistake: "DELETE FROM t", query: "SELECT * FROM c ORDER BY 1; SELECT * FROM g", want: "7 1,8 2,5 7"},
	{name: "a parent's key is taken", create: fourRows + children + `CREATE TABLE g (c INT, FOREIGN KEY (c) REFERENCES c (id) ON DELETE CASCADE); INSERT INTO g VALUES (7), (8);
CREATE TABLE n (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id) ON DELETE SET NULL); INSERT INTO n VALUES (5, 1), (6, 2)`,
		mistake: "DELETE FROM t", since: "INSERT INTO t VALUES (1, 9, 9)",
		query: "SELECT * FROM c; SELECT * FROM g; SELECT * FROM n ORDER BY 1", want: "8 2,8,5 NULL,6 2", listed: "(1)(7)(5)ha_n"},
	{name: "a parent's key is taken in a tree", create: `CREATE TABLE t (id INT PRIMARY KEY, up INT, FOREIGN KEY (up) REFERENCES t (id) ON DELETE CASCADE);
INSERT INTO t VALUES (9, NULL), (4, 9), (3, 4), (2, 3), (1, 2), (5, 9)`, mistake: "DELETE FROM t WHERE id = 9", meanwhile: "INSERT INTO t VALUES (4, NULL)",
		want: "4 NULL,5 9,9 NULL", listed: "(1)(2)(3)(4)"},
	{name: "a parent's old key is taken", create: fourRows + children, mistake: "UPDATE t SET id = id + 10", since: "INSERT INTO t VALUES (1, 9, 9)",
		query: "SELECT * FROM c ORDER BY 1", want: "7 11,8 2", listed: "(1)(7)"},
	{name: "a replaced row and an update elsewhere", create: twins + children, mistake: "UPDATE c SET t = 2; DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (3, 0)",
		logged: []summary.Change{{Kind: summary.Update, Table: "c"}, {Kind: summary.Delete, Table: "t"}, {Kind: summary.Insert, Table: "t"}},
		since:  "UPDATE t SET a = 9 WHERE id = 3", refused: "changed 1 row again"},
	{name: "a replaced row in statement format", create: twins, mistake: "DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (3, 0)",
		logged: []summary.Change{{Kind: summary.Delete, Table: "t", Uncounted: true}, {Kind: summary.Insert, Table: "t", Uncounted: true}},
		since:  "UPDATE t SET a = 9 WHERE id = 3", refused: "changed 1 row again"},
	{name: "a new column without a default", create: twins, mistake: "DELETE FROM t WHERE id = 1", since: "ALTER TABLE t CHANGE a n INT NOT NULL",
		refused: "no value for n"},
	{name: "a batch of an undo script", create: twins + "CREATE TABLE j (ha_row INT, ha_n INT PRIMARY KEY, ha_state INT); INSERT INTO j VALUES (1, 1, 1)",
		logged:  []summary.Change{{Kind: summary.Update, Table: "t"}, {Kind: summary.Update, Table: "j"}},
		mistake: "UPDATE t SET a = 1; UPDATE j SET ha_state = 2", want: "1 0,2 0"},
	{name: "a unique value is taken", create: fourRows + children + "ALTER TABLE t ADD UNIQUE (b)", mistake: "DELETE FROM t", since: "INSERT INTO t VALUES (9, 9, 1)",
		query: "SELECT * FROM c", want: "8 2", listed: "(1)(7)"},
	{name: "an updated unique value is taken", create: fourRows + "ALTER TABLE t ADD UNIQUE (b)", mistake: "UPDATE t SET b = b + 10", since: "INSERT INTO t VALUES (9, 9, 1)",
		query: "SELECT b FROM t ORDER BY id", want: "11,2,3,4,1", listed: "(1)"},
	{name: "a tree whose owner is gone", create: `CREATE TABLE p (id INT PRIMARY KEY); INSERT INTO p VALUES (1), (2);
CREATE TABLE t (id INT PRIMARY KEY, up INT, p INT, FOREIGN KEY (up) REFERENCES t (id) ON DELETE CASCADE, FOREIGN KEY (p) REFERENCES p (id));
INSERT INTO t VALUES (2, NULL, 1), (1, 2, 1), (3, NULL, 2)`, mistake: "DELETE FROM t", since: "DELETE FROM p WHERE id = 2", want: "1 2 1,2 NULL 1", listed: "(3)"},
	{name: "primary key", create: fourRows + children, mistake: "UPDATE t SET id = 20 - id, a = 0",
		since: "UPDATE t SET b = 9 WHERE id = 19; DELETE FROM t WHERE id = 16; INSERT INTO c VALUES (9, 17)",
		query: "SELECT * FROM t; SELECT * FROM c ORDER BY 1", want: "1 1 9,2 NULL 2,3 3 3,7 1,8 2,9 3", listed: "(4)"},
	{name: "shifted keys", create: fourRows, mistake: "UPDATE t SET id = id + 1 ORDER BY id DESC", want: "1 1 1,2 NULL 2,3 3 3,4 4 4"},
	{name: "shifted keys and a later write", create: fourRows, mistake: "UPDATE t SET id = id + 1 WHERE id > 2 ORDER BY id DESC", since: "DELETE FROM t WHERE id = 4",
		refused: "changed 1 row again"},
	{name: "keys that cannot be matched", create: twins, mistake: "UPDATE t SET id = id + 10", want: "1 0,2 0", report: "could not be matched"},
	{name: "such keys and a later write", create: twins, mistake: "UPDATE t SET id = id + 10", meanwhile: "DELETE FROM t WHERE id = 11", want: "12 0", listed: "(1)(2)(11)(12)"},
	{name: "an inserted row has got a child", create: twins + children, mistake: "UPDATE t SET a = 1; INSERT INTO t VALUES (3, 3), (4, 4)", since: "INSERT INTO c VALUES (9, 3)",
		want: "1 0,2 0,3 3", listed: "(3)"},
	{name: "delete without a key", create: keyless, mistake: "DELETE FROM t LIMIT 2", since: "DELETE FROM t WHERE a > 2", want: "1 x,1 x,1 x,2 NULL"},
	{name: "update without a key", create: keyless, mistake: "UPDATE t SET a = 0", since: "UPDATE t SET a = 7 WHERE b = 'z'; INSERT INTO t VALUES (0, 'x')",
		meanwhile: "DELETE FROM t WHERE b = 'w'", want: "0 x,1 x,1 x,1 x,2 NULL,7 z", listed: "ha_nha_n", report: "skipped: 1 row"},
	{name: "update and delete without a key", create: keyless, mistake: "DELETE FROM t WHERE a > 2; UPDATE t SET a = 0", want: "1 x,1 x,1 x,2 NULL,3 z,4 w"},
	{name: "automatic timestamps", create: fourRows + "ALTER TABLE t ADD at DATETIME DEFAULT '2001-01-01' ON UPDATE CURRENT_TIMESTAMP", mistake: "UPDATE t SET a = 0",
		since: "SET timestamp = 1100000000; UPDATE t SET b = 9 WHERE id = 1", query: "SELECT a, YEAR(at) FROM t WHERE id < 3", want: "1 2004,NULL 2001"},
	{name: "a timestamp that was kept", create: twins + "ALTER TABLE t ADD at DATETIME DEFAULT '2001-01-01' ON UPDATE CURRENT_TIMESTAMP", mistake: "UPDATE t SET a = 1, at = at",
		query: "SELECT a, YEAR(at) FROM t", want: "0 2001,0 2001"},
	{name: "collations", create: "CREATE TABLE t (k TEXT, `v\"?` VARCHAR(3), PRIMARY KEY (k(9))) CHARSET latin1; INSERT INTO t VALUES ('a', 'x'), ('é', 'y')",
		mistake: "UPDATE t SET k = UPPER(k), `v\"?` = 'z'", since: "UPDATE t SET `v\"?` = 'Z' WHERE k = 'é'; ALTER TABLE t CONVERT TO CHARSET latin1 COLLATE latin1_german1_ci",
		want: "a x,É Z", listed: "(é)"},
	{name: "changed columns", create: fourRows, mistake: "UPDATE t SET a = 0, b = 0; DELETE FROM t WHERE id = 1", since: "ALTER TABLE t DROP a, MODIFY b BIGINT, ADD n TINYINT DEFAULT 5",
		want: "1 1 5,2 2 5,3 3 5,4 4 5", report: "`a` is no longer"},
	{name: "system versioning", create: twins + "/*M! ALTER TABLE t ADD SYSTEM VERSIONING */", mistake: "UPDATE t SET a = 1; DELETE FROM t WHERE id = 1", want: "1 0,2 0"},
	{name: "the history does not count", create: twins + "/*M! ALTER TABLE t ADD SYSTEM VERSIONING */", mistake: "UPDATE t SET a = 1",
		meanwhile: "UPDATE t SET a = 2 WHERE id = 1", want: "1 2,2 0", listed: "(1)"},
	{name: "a total that triggers keep", create: fourRows + children + `CREATE TRIGGER less AFTER DELETE ON c FOR EACH ROW UPDATE t SET b = b - 1 WHERE id = OLD.t;
CREATE TRIGGER more AFTER INSERT ON c FOR EACH ROW UPDATE t SET b = b + 1 WHERE id = NEW.t`, mistake: "DELETE FROM c", want: "1 1 1,2 NULL 2,3 3 3,4 4 4", report: "triggers (less, more)"},
	{name: "such a total in a table of uncertain rows", create: twins + `CREATE TABLE pay (id INT PRIMARY KEY); INSERT INTO pay VALUES (7);
CREATE TRIGGER less AFTER DELETE ON pay FOR EACH ROW UPDATE t SET a = a - 1 WHERE id = 1;
CREATE TRIGGER more AFTER INSERT ON pay FOR EACH ROW UPDATE t SET a = a + 1 WHERE id = 1`, mistake: "DELETE FROM t WHERE id = 2; DELETE FROM pay",
		logged:  []summary.Change{{Kind: summary.Delete, Table: "t"}, {Kind: summary.Delete, Table: "pay"}, {Kind: summary.Update, Table: "t"}},
		refused: "could repeat or miss a change"},
}

//ha:run mysql=long mariadb=ci mysql-9=release
func TestReverse(t *testing.T) {
	run := startPair(t)
	for i, c := range reversals {
		run(c.name, func(s *server) { s.checkReversal(fmt.Sprint("s", i), c) })
	}
	for i, c := range identityCases {
		run(c.name, func(s *server) { s.checkIdentity(fmt.Sprint("i", i), c) })
	}
	run("an error in a group", (*server).checkGroupError)
	for seed := range uint64(randomMistakes) {
		run(fmt.Sprint("random ", seed), func(s *server) { s.checkRandom(seed) })
	}
	run("all types, created", func(s *server) { s.both(shop) })
	const overwrite = `UPDATE types SET b = 'x', bits = 5, g = POINT(0, 0), f = 1.2345679, d = 0.3, n = 1, ts = NOW(), dt = NOW(), day = NOW(), tm = 1, y = 2000,
e = '2', s = 'a', u = 1, l = 'x', w = 'x', sj = 'x', m = ' ', bn = 'x', hidden = 1 /*M! , uu = '123e4567-e89b-12d3-a456-426655440001', i6 = '::1', i4 = '1.1.1.1', z = 'y' */ WHERE id < 3;`
	for _, c := range []struct{ name, table, mistake string }{
		{"all types, deleted", "types", "DELETE FROM types"},
		{"all types, in all updated rows", "types", overwrite},
		{"all types, in some updated rows", "types", overwrite + "UPDATE types SET r = 0"},
		{"an odd name", "o.d`d é", "DELETE FROM " + odd},
		{"an invisible key", "gipk", "UPDATE gipk SET a = 0"},
		{"JSON", "docs", "UPDATE docs SET j = '[1]' WHERE id < 4"},
		{"batches", "users", "UPDATE users SET name = 'Ann'"},
	} {
		run(c.name, func(s *server) {
			state := func() string {
				return s.state("shop.types", odd, "shop.gipk", "shop.users") + s.mysql("SELECT * FROM shop.docs")
			}
			want := state()
			r := s.reversed("shop", c.table, reversal{mistake: c.mistake})
			before := s.MustStatus().Executed
			if s.returns(r.SQL, ""); state() != want {
				s.t.Errorf("the rows differ after:\n%s", r.SQL)
			}
			if n := s.MustStatus().Executed.Beyond(before).Count(); c.table == "users" && n != 3 {
				s.t.Errorf("2500 rows took %d transactions", n)
			}
		})
	}
	run("a batch reads only its own rows", func(s *server) {
		r := s.reversed("shop", "users", reversal{mistake: "UPDATE users SET old = 1"})
		out := s.mysql(r.SQL + "SHOW STATUS WHERE Variable_name = 'Handler_read_rnd_next' AND Value > 3 * 2500")
		if out != "" {
			s.t.Errorf("tables were scanned: %s", out)
		}
	})
	run("a value that no longer fits is not truncated", func(s *server) {
		s.fails(s.reversed("shop", "users", reversal{mistake: "UPDATE users SET name = 'x'", since: "ALTER TABLE users MODIFY name CHAR(1)"}).SQL, "'name'")
		s.returns("SELECT DISTINCT name FROM shop.users", "x")
	})
	run("no row changed", func(s *server) {
		if _, err := s.reverse("shop", "bag", reversal{mistake: "DO 0"}); coded.CodeOf(err) != coded.CodeNoTable {
			s.t.Errorf("got %v", err)
		}
	})
}

// reversed is reverse for a job that must succeed.
func (s *server) reversed(schema, table string, c reversal) Result {
	s.t.Helper()
	r, err := s.reverse(schema, table, c)
	if err != nil || strings.Contains(r.Text(), "not compared") {
		s.t.Fatalf("%v\n%s", err, r.Text())
	}
	return r
}

// drop removes a test's tables, because MariaDB opens all tables to find foreign keys.
func (s *server) drop(schema string) {
	s.both("DROP DATABASE IF EXISTS " + schema + "; DROP DATABASE IF EXISTS ha")
}

func (s *server) checkReversal(schema string, c reversal) {
	defer s.drop(schema)
	use := anyTable + "USE " + schema + "; "
	s.both("CREATE DATABASE " + schema + "; " + use + c.create)
	if c.refused != "" {
		r, err := s.reverse(schema, "t", c)
		s.refuses(r, err, c.refused)
		return
	}
	r := s.reversed(schema, "t", c)
	s.reports(r, c.report)
	for _, writes := range []string{c.meanwhile, c.afterwards} {
		s.mysql(use + writes)
		out, listed := s.mysql(r.SQL), ""
		for line := range strings.Lines(out) {
			listed += strings.Fields(line)[1]
		}
		if listed != c.listed {
			s.t.Errorf("the SQL should list %q, but printed:\n%s", c.listed, out)
		}
	}
	if c.query == "" {
		c.query = "SELECT * FROM t ORDER BY 1"
	}
	s.returns(use+c.query, strings.NewReplacer(" ", "\t", ",", "\n").Replace(c.want))
}
