package tables

import (
	"fmt"
	"strings"
	"testing"

	"ha/mysqlctl/binlog/summary"
	"ha/mysqlctl/mysqltest"
)

func replacing(old, with string) func(string) string {
	return func(script string) string { return strings.ReplaceAll(script, old, with) }
}

func appending(statement string) func(string) string {
	return func(script string) string { return script + statement + ";\n" }
}

var (
	dropLogged     = []summary.Change{{Kind: summary.Drop, Table: "t"}}
	truncateLogged = []summary.Change{{Kind: summary.Truncate, Table: "t"}}
)

const (
	deleteAll  = "DELETE FROM t"
	updateAll  = "UPDATE t SET a = 0"
	updateOne  = "UPDATE t SET a = 7 WHERE id = 3"
	fineValues = "CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(3), f FLOAT); INSERT INTO t VALUES (1, 'a', 1.2345678);"
	stamping   = "CREATE TRIGGER stamp BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 9;"
	counter    = "CREATE TABLE n (id INT AUTO_INCREMENT PRIMARY KEY, v INT); INSERT INTO n VALUES (1, 0);"
	votes      = `CREATE TABLE t (id INT PRIMARY KEY, e ENUM('👍', '👎', '?') DEFAULT '👎', s SET('🔥', 'new') DEFAULT '🔥')
COLLATE utf8mb4_bin; INSERT INTO t VALUES (1, '👍', '🔥'), (2, '?', 'new');`
)

// wrongScripts have a deliberate fault in their SQL.
var wrongScripts = []reversal{
	{name: "swapped columns", create: fourRows, mistake: deleteAll, alterSQL: replacing("u.`a`, u.`b`", "u.`b`, u.`a`"), refused: "`a`, `b`"},
	{name: "another case", create: fineValues, mistake: deleteAll, alterSQL: appending("UPDATE t SET s = 'A'"), refused: "in `s`"},
	{name: "a trailing space", create: fineValues, mistake: deleteAll, alterSQL: appending("UPDATE t SET s = 'a '"), refused: "in `s`"},
	{name: "the last bit", create: fineValues, mistake: deleteAll, alterSQL: appending("UPDATE t SET f = 1.2345679"), refused: "in `f`"},
	{name: "swapped rows", create: fourRows, mistake: updateAll, alterSQL: appending("UPDATE t SET b = 5 - b"), refused: "wrong rows"},
	{name: "a wrong journal", create: fourRows, mistake: deleteAll, since: "UPDATE t_before_7_undo SET b = 0", refused: "in `b`"},
	{name: "no changes", create: fourRows, mistake: updateAll, alterSQL: replacing("EXECUTE undo1;", ""), refused: "no row can be"},
	{name: "no commit", create: fourRows, mistake: updateAll, alterSQL: replacing(" COMMIT;", ""), refused: "accounts for 0"},
	{name: "an error", create: fourRows, mistake: updateAll, alterSQL: appending("DO nothing"), refused: "stops with an error"},
	{name: "an unchanged child", create: fourRows + children, mistake: updateAll, alterSQL: appending("DELETE FROM c"), refused: ".c exactly"},
	{name: "an unlisted row", create: fourRows, mistake: updateAll, since: updateOne,
		alterSQL: replacing("u.ha_state <> 'done' ORDER", "FALSE ORDER"), refused: "accounts for 3"},
	{name: "a row that is not skipped", create: fourRows, mistake: updateAll, since: updateOne,
		alterSQL: replacing("SET ha_state = 'skipped'", "SET ha_state = 'pending'"), refused: "does not skip"},
	{name: "a row beside a skipped one", create: fourRows, mistake: updateAll, since: updateOne,
		alterSQL: appending("UPDATE t SET b = 0 WHERE id = 1"), refused: "`b`"},
	{name: "a skipped row is lost", create: fourRows, mistake: updateAll, since: updateOne,
		alterSQL: appending("DELETE FROM t WHERE id = 3"), refused: "too few rows"},
	{name: "a duplicate", create: keyless, mistake: deleteAll, alterSQL: appending("INSERT INTO t VALUES (1, 'x')"), refused: "7 instead of 6"},
	{name: "after TRUNCATE", create: fourRows, mistake: "TRUNCATE t", logged: truncateLogged,
		alterSQL: replacing("c.`b`", "0"), refused: "in `b`"},
	{name: "after DROP", create: fourRows, mistake: "DROP TABLE t", logged: dropLogged,
		alterSQL: replacing("RENAME", "-- RENAME"), refused: "doesn't exist"},
}

var provenReversals = []reversal{
	{name: "deleted emoji", create: votes, mistake: deleteAll, want: "1 👍 🔥,2 ? new", report: "passed its test"},
	{name: "updated emoji", create: votes, mistake: "UPDATE t SET e = '👎', s = ''", want: "1 👍 🔥,2 ? new"},
	{name: "truncated emoji", create: votes, mistake: "TRUNCATE t", logged: truncateLogged, want: "1 👍 🔥,2 ? new"},
	{name: "a zero date as the key", create: "SET sql_mode = ''; CREATE TABLE t (d DATE PRIMARY KEY, a INT); INSERT INTO t VALUES (0, 1)",
		mistake: updateAll, want: "0000-00-00 1"},
	{name: "a trigger changes the rows", create: fourRows + stamping, mistake: deleteAll, refused: "in `a`; if a trigger"},
	{name: "a new trigger changes the rows", create: fourRows, mistake: deleteAll, since: stamping, refused: "in `a`"},
	{name: "that trigger was dropped", create: twins + stamping, mistake: deleteAll, since: "DROP TRIGGER stamp", want: "1 0,2 0"},
	{name: "a trigger changes updated rows beside a skipped one", mistake: updateAll, since: "DELETE FROM t WHERE id = 3",
		create: fourRows + "CREATE TRIGGER g BEFORE UPDATE ON t FOR EACH ROW SET NEW.a = IF(NEW.a = 4, 5, NEW.a)", refused: "exactly"},
	{name: "a trigger counts twice", mistake: deleteAll, refused: "changes rows of",
		create: twins + counter + "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW UPDATE n SET v = v + 1"},
	{name: "a total beside a skipped row", mistake: deleteAll, since: "INSERT INTO t VALUES (1, 5)", logged: logOf("DELETE t; UPDATE n", false),
		create: twins + counter + `CREATE TRIGGER more AFTER INSERT ON t FOR EACH ROW UPDATE n SET v = v + 1;
CREATE TRIGGER less AFTER DELETE ON t FOR EACH ROW UPDATE n SET v = v - 1`, query: "SELECT v FROM n", want: "0", listed: "(1)(1)"},
	{name: "a trigger writes a log", mistake: deleteAll, want: "1 0,2 0",
		create: twins + counter + "CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO n (v) VALUES (1)"},
	{name: "a generated value of another time zone", mistake: deleteAll, refused: "in `day`", create: `SET time_zone = '+09:00';
CREATE TABLE t (id INT PRIMARY KEY, ts TIMESTAMP, day DATE AS (DATE(ts)) STORED); INSERT INTO t (id, ts) VALUES (1, '2026-01-02 03:00')`},
	{name: "all rows were changed again", create: twins, mistake: "UPDATE t SET a = 1", since: "UPDATE t SET a = 2", refused: "2 rows again"},
	{name: "all rows are as before", create: twins, mistake: "UPDATE t SET a = 1", since: updateAll, want: "1 0,2 0", report: "reverses 0 rows"},
	{name: "the mistake dropped a column", create: twins, mistake: "ALTER TABLE t DROP a",
		logged: []summary.Change{{Kind: summary.Alter, Table: "t"}}, refused: "only missing rows"},
	{name: "the table is gone", create: twins, mistake: deleteAll, since: "DROP TABLE t", refused: "no longer exists"},
	{name: "a new column", create: twins, mistake: deleteAll, since: "ALTER TABLE t ADD n INT DEFAULT 5",
		want: "1 0 5,2 0 5", report: "passed its test"},
	{name: "a renamed column", create: twins, mistake: deleteAll, since: "ALTER TABLE t RENAME COLUMN a TO b", refused: "no value for b"},
	{name: "a dropped column", create: twins, mistake: deleteAll, since: "ALTER TABLE t DROP a", want: "1,2", report: "could not be tested"},
	{name: "a new expression", create: "CREATE TABLE t (id INT PRIMARY KEY, g INT AS (id + 1)); INSERT INTO t (id) VALUES (1)",
		mistake: deleteAll, since: "ALTER TABLE t MODIFY g INT AS (id + 2)", want: "1 3", report: "could not be tested"},
	{name: "InnoDB's column for full-text indexes", mistake: deleteAll, want: "1 7",
		create: "CREATE TABLE t (id INT PRIMARY KEY, FTS_DOC_ID BIGINT UNSIGNED NOT NULL); INSERT INTO t VALUES (1, 7)"},
	{name: "a type that rounds", create: "CREATE TABLE t (id INT PRIMARY KEY, a DECIMAL(5,2)); INSERT INTO t VALUES (1, 1.26)",
		mistake: deleteAll, since: "ALTER TABLE t MODIFY a DECIMAL(5,1)", want: "1 1.3", listed: "(1)", report: "could not be tested"},
	{name: "reordered members", create: "CREATE TABLE t (id INT PRIMARY KEY, a ENUM('x', 'y')); INSERT INTO t VALUES (1, 'x'), (2, 'x')",
		mistake: "DELETE FROM t WHERE id = 1; UPDATE t SET a = 'y'", since: "ALTER TABLE t MODIFY a ENUM('y', 'z', 'x')", want: "1 x,2 x"},
	{name: "a binary key that ends in zeros", mistake: updateAll, query: "SELECT HEX(id), a FROM t", want: "610000 1",
		create: "CREATE TABLE t (id BINARY(3) PRIMARY KEY, a INT); INSERT INTO t VALUES ('a', 1)"},
	{name: "orphans are counted", create: fourRows + children, mistake: deleteAll, since: "INSERT INTO t VALUES (1, 9, 9)",
		query: "SELECT * FROM c", want: "8 2", listed: "(1)(7)", report: "also leaves out 1 row"},
}

//ha:run mysql=ci mariadb=long mysql-9=release
func TestProof(t *testing.T) {
	run := startPair(t)
	for i, c := range wrongScripts {
		run("wrong SQL: "+c.name, func(s *server) { s.checkReversal(fmt.Sprint("w", i), c) })
	}
	for i, c := range provenReversals {
		run(c.name, func(s *server) { s.checkReversal(fmt.Sprint("p", i), c) })
	}
	run("a date inside JSON", func(s *server) {
		mysqltest.SkipOnMariaDB(s.t, "JSON is stored as text")
		s.checkReversal("dates", reversal{mistake: deleteAll, refused: "in `j`",
			create: "CREATE TABLE t (id INT PRIMARY KEY, j JSON); INSERT INTO t VALUES (1, JSON_ARRAY(DATE '2020-01-01'))"})
	})
	run("a virtual column that strict mode cannot compute", func(s *server) {
		s.checkReversal("warns", reversal{mistake: "DELETE IGNORE FROM t", refused: "Inserts the deleted rows of warns.t",
			create: "CREATE TABLE t (id INT, s CHAR(9), v CHAR(9) AS (DAYNAME(s))); INSERT IGNORE INTO t (id, s) VALUES (1, 'soon')"})
	})
	run("the FLOAT default of an empty table", func(s *server) {
		s.both("CREATE DATABASE digits; CREATE TABLE digits.t (id INT PRIMARY KEY, f FLOAT NOT NULL DEFAULT 16777216)")
		s.mysql(s.reversed("digits", "t", reversal{mistake: "DROP TABLE t", logged: dropLogged}).SQL)
		s.returns("INSERT INTO digits.t (id) VALUES (1); SELECT f + 0e0 FROM digits.t", "16777216")
	})
	run("a dropped table keeps what the server prints with losses", func(s *server) {
		s.both("CREATE DATABASE lossy; USE lossy;" + votes + `ALTER TABLE t ADD v VARCHAR(9) DEFAULT 'a👍',
ADD f FLOAT DEFAULT 1.2345678, ADD h FLOAT NOT NULL DEFAULT -16777216, ADD i FLOAT DEFAULT (1.5),
ADD b BINARY(2) DEFAULT 0xff00, ADD w CHAR(1) CHARSET utf16 DEFAULT '👍', ADD x TEXT DEFAULT ('é👍'),
ADD g VARCHAR(20) AS (CONCAT(v, '🔥')), ADD CONSTRAINT polite CHECK (v <> '👎');
CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.v = CONCAT(NEW.v, '🙂')`)
		const probe = `USE lossy; BEGIN; INSERT INTO t (id) VALUES (3); UPDATE IGNORE t SET v = '👎' WHERE id = 1;
SELECT id, e, s, v, f + 0e0, h + 0e0, i, HEX(b), w, x, g FROM t; ROLLBACK`
		want := strings.TrimSpace(s.mysql(probe))
		s.mysql(s.reversed("lossy", "t", reversal{mistake: "DROP TABLE t", logged: dropLogged}).SQL)
		s.returns(probe, want)
	})
}
