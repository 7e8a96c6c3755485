package tables

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/mysqlctl/binlog/summary"
)

//ha:package mysql=test mariadb=long mysql-9=release

const (
	cascading = "FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE ON UPDATE CASCADE"
	household = `CREATE TABLE p (id INT PRIMARY KEY, v CHAR(9)); INSERT INTO p VALUES (1, 'ann'), (2, 'bob');
CREATE TABLE c (p INT, n INT, PRIMARY KEY (p, n), ` + cascading + `); INSERT INTO c VALUES (1, 1), (2, 2);`
	householdRows = "SELECT * FROM p ORDER BY 1; SELECT * FROM c ORDER BY 1, 2;"
	replaceAnn    = "DELETE FROM p WHERE id = 1; INSERT INTO p VALUES (1, 'eve')"
	moveAndDelete = "UPDATE p SET id = 10, v = 'x' WHERE id = 1; DELETE FROM p WHERE id = 2"
)

var dml = regexp.MustCompile(`(INSERT|UPDATE|DELETE)(?: IGNORE)?(?: INTO| FROM)? (\w+)`)

// logOf returns what the binary log says about statements.
func logOf(statements string, statementFormat bool) (changes []summary.Change) {
	for _, m := range dml.FindAllStringSubmatch(statements, -1) {
		changes = append(changes, summary.Change{Kind: summary.Kind(strings.ToLower(m[1])), Table: m[2], Uncounted: statementFormat})
	}
	return changes
}

// identityCase is a mistake in the household. The SQL must change nothing after the write later, and give the reason.
// After repair, it must reverse everything. If there is no repair, there must be no SQL.
type identityCase struct {
	name, create, mistake, since, later, reason, repair string
	only                                                string // the argument of --table
	rowByRow, statementFormat                           bool
}

var identityCases = []identityCase{
	{name: "a deletion in an unrelated table", create: "CREATE TABLE z (i INT PRIMARY KEY); INSERT INTO z VALUES (1)", rowByRow: true,
		mistake: "DELETE FROM z; UPDATE p SET id = 10 WHERE id = 1", later: "INSERT INTO p VALUES (1, 'new')", reason: "its parent row", repair: "DELETE FROM p WHERE id = 1"},
	{name: "a plain DELETE that cascades in two ways", rowByRow: true, statementFormat: true,
		create:  "ALTER TABLE c ADD q INT DEFAULT 1, ADD FOREIGN KEY (q) REFERENCES p (id) ON DELETE SET NULL ON UPDATE CASCADE",
		mistake: "DELETE FROM p WHERE id = 1", later: "SET foreign_key_checks = 0; ALTER TABLE p ADD UNIQUE (v); INSERT INTO p VALUES (5, 'ann')", reason: "refused", repair: "DELETE FROM p WHERE id = 5"},
	{name: "equal children", create: "UPDATE c SET n = 1", mistake: "UPDATE p SET id = id + 10",
		later: "INSERT INTO p VALUES (1, 'new')", reason: "p (1) was refused", repair: "DELETE FROM p WHERE id = 1"},
	{name: "equal children without their parent", create: "UPDATE c SET n = 1", mistake: "UPDATE p SET id = id + 10", only: "c", reason: ".p; name all"},
	{name: "children without their replaced parent", mistake: replaceAnn, only: "c", reason: ".p; name all"},
	{name: "a parent without its children", mistake: moveAndDelete, only: "p", reason: ".c; name all"},
	{name: "a moved row's unique value is taken", create: "ALTER TABLE p ADD UNIQUE (v)", mistake: moveAndDelete,
		later: "INSERT INTO p VALUES (5, 'ann')", reason: "p (1) was refused", repair: "DELETE FROM p WHERE id = 5"},
	{name: "a replacement is edited", mistake: replaceAnn, later: "UPDATE p SET v = 'evy' WHERE id = 1", reason: "p (1) was changed", repair: "UPDATE p SET v = 'eve' WHERE id = 1"},
	{name: "a replacement gets a child", mistake: replaceAnn, later: "INSERT INTO c VALUES (1, 9)", reason: "were added", repair: "DELETE FROM c WHERE n = 9"},
	{name: "a row that took a key is edited", mistake: "DELETE FROM p WHERE id = 1; UPDATE p SET id = 1", statementFormat: true,
		later: "UPDATE p SET v = 'bobby'", reason: "p (1) was changed", repair: "UPDATE p SET v = 'bob'"},
	{name: "a value in a new column", mistake: moveAndDelete, since: "ALTER TABLE p ADD note INT INVISIBLE",
		later: "UPDATE p SET note = 1", reason: "p (10) was changed", repair: "UPDATE p SET note = NULL"},
	{name: "a moved row gets a child", mistake: "UPDATE p SET id = 10 WHERE id = 1; INSERT INTO p VALUES (3, 'cy')",
		later: "INSERT INTO c VALUES (10, 9)", reason: "were added", repair: "DELETE FROM c WHERE n = 9"},
	{name: "the old parent is gone", mistake: "DELETE FROM c WHERE p = 1; INSERT INTO c VALUES (2, 1)",
		later: "DELETE FROM p WHERE id = 1", reason: "has no parent", repair: "INSERT INTO p VALUES (1, 'ann')"},
	{name: "swapped keys", create: "DELETE FROM c", mistake: "UPDATE p SET id = id + 10; UPDATE p SET id = 13 - id",
		later: "UPDATE p SET v = 'bobby' WHERE id = 1", reason: "p (1) was changed", repair: "UPDATE p SET v = 'bob' WHERE id = 1"},
	{name: "shifted keys of equal parents", create: "UPDATE p SET v = ''", mistake: "UPDATE p SET id = id + 1 ORDER BY id DESC",
		later: "INSERT INTO c VALUES (3, 9)", reason: "were added", repair: "DELETE FROM c WHERE n = 9"},
	{name: "a linked table lacks a value", mistake: replaceAnn, since: "ALTER TABLE c ADD x INT NOT NULL", reason: "no value for x"},
}

func (s *server) checkIdentity(schema string, c identityCase) {
	defer s.drop(schema)
	use := "USE " + schema + "; "
	s.both("CREATE DATABASE " + schema + "; " + use + household + c.create)
	original := s.mysql(use + householdRows)
	mistake := reversal{mistake: c.mistake, since: c.since, named: c.only != "", logged: logOf(c.mistake, c.statementFormat)}
	if c.repair == "" {
		r, err := s.reverse(schema, c.only, mistake)
		s.refuses(r, err, c.reason)
		return
	}
	r := s.reversed(schema, c.only, mistake)
	if strings.Contains(r.Text(), "could not be matched") == c.rowByRow {
		s.t.Errorf("row by row should be %v:\n%s", c.rowByRow, r.Text())
	}
	before := s.mysql(use + cmp.Or(c.later, "DO 0") + ";" + householdRows)
	if out := s.mysql(r.SQL); !strings.Contains(out, c.reason) {
		s.t.Errorf("%q is not in the listing:\n%s", c.reason, out)
	}
	s.returns(use+householdRows, strings.TrimSpace(before))
	s.returns(use+c.repair+";"+r.SQL+r.SQL+householdRows, strings.TrimSpace(original))
}

// checkGroupError uses a client that goes on after an error, as the command source does.
func (s *server) checkGroupError() {
	s.both("CREATE DATABASE failing; USE failing;" + household)
	r := s.reversed("failing", "", reversal{mistake: moveAndDelete, logged: logOf(moveAndDelete, false)})
	before := strings.TrimSpace(s.mysql("USE failing;" + householdRows))
	s.mysql(strings.Replace(r.SQL, "EXECUTE undo2;", "ROLLBACK;", 1)) // as after a deadlock
	s.returns("USE failing;"+householdRows, before)
	s.mysql("USE failing; CREATE TRIGGER refuse BEFORE INSERT ON c FOR EACH ROW SIGNAL SQLSTATE '45000'")
	if out, _ := s.client(r.SQL, "--force"); !strings.Contains(string(out), "c (1, 1) was refused") {
		s.t.Errorf("got %s", out)
	}
	s.returns("USE failing;"+householdRows, before)
}

const randomMistakes = 20

// checkRandom undoes a random transaction after random later writes. The column who is a row's identity: no statement
// changes it, and no key tells the product about it.
func (s *server) checkRandom(seed uint64) {
	rnd, who := rand.New(rand.NewPCG(seed, 1)), 100
	some := func(n int, statements ...string) (text string) {
		for range n {
			who++
			text += strings.NewReplacer("$old", fmt.Sprint(1+rnd.IntN(3)), "$any", fmt.Sprint(1+rnd.IntN(5)), "$new", fmt.Sprint(who)).
				Replace(statements[rnd.IntN(len(statements))]) + ";"
		}
		return text
	}
	writes := []string{"INSERT IGNORE INTO p VALUES ($any, $new, $new, 0)", "INSERT IGNORE INTO p VALUES ($new, $old, $new, 0)",
		"INSERT IGNORE INTO c VALUES ($any, $new, $new, 0)", "UPDATE p SET v = $new WHERE id = $any", "UPDATE c SET v = $new WHERE p = $any"}
	const ifFree = " WHERE id = $old AND $any NOT IN (SELECT id FROM (SELECT id FROM p LIMIT 99) taken)"
	removals := []string{"DELETE FROM p WHERE id = $old", "UPDATE p SET id = $any" + ifFree, "UPDATE IGNORE p SET id = id + $old ORDER BY id DESC",
		"UPDATE p SET id = $any, u = $new" + ifFree, "DELETE FROM c WHERE p = $old", "UPDATE IGNORE c SET p = $any WHERE p = $old"}
	mistake := some(1, removals...) + some(1+rnd.IntN(3), slices.Concat(writes, removals)...)
	later := some(rnd.IntN(4), writes...)
	schema := fmt.Sprint("r", seed)
	defer s.drop(schema)
	use := "USE " + schema + ";"
	s.t.Logf("mistake: %s\nlater: %s", mistake, later)

	type row struct{ parent, value, rest string }
	after := func(statements string) map[string]row {
		rows := map[string]row{}
		for line := range strings.Lines(s.mysql(statements + use + `SELECT who, 0, v, CONCAT(id, '/', u) FROM p;
SELECT c.who, p.who, c.v, c.n FROM c LEFT JOIN p ON p.id = c.p`)) {
			f := strings.Fields(line)
			if _, twice := rows[f[0]]; twice {
				s.t.Errorf("row %s exists twice", f[0])
			}
			rows[f[0]] = row{f[1], f[2], f[3]}
		}
		return rows
	}
	s.both("CREATE DATABASE " + schema + ";" + use + `CREATE TABLE p (id INT PRIMARY KEY, u INT UNIQUE, who INT, v INT);
CREATE TABLE c (p INT, n INT, who INT, v INT, PRIMARY KEY (` + []string{"p, n", "n"}[seed%2] + "), " + cascading + `);
INSERT INTO p VALUES (1, 1, 1, 0), (2, 2, 2, 0), (3, 3, 3, 0); INSERT IGNORE INTO c VALUES (1, 1, 11, 0), (1, 2, 12, 0), (2, 1, 13, 0), (2, 3, 14, 0), (3, 4, 15, 0);`)
	original := after("")
	r, err := s.reverse(schema, "", reversal{mistake: mistake, logged: logOf(mistake, seed%3 == 0)})
	if coded.CodeOf(err) == coded.CodeNotReversible && strings.Contains(mistake, "id = id +") { // the values of u block each other
		s.refuses(r, err, "no row can be reversed")
		return
	}
	if coded.CodeOf(err) == coded.CodeNoTable { // no row changed
		return
	} else if err != nil {
		s.t.Fatal(err)
	}
	mistaken, live := after(""), after(use+later)
	listing := s.mysql(r.SQL)
	final := after("")
	for id, was := range live {
		now, exists := final[id]
		_, old := original[id]
		if !exists && (old || was != mistaken[id]) || exists && was.value != mistaken[id].value && now.value != was.value {
			s.t.Errorf("row %s or its later value is lost: was %v, is %v", id, was, now)
		}
	}
	for id, now := range final {
		if now.parent != original[id].parent && now.parent != live[id].parent {
			s.t.Errorf("row %s has the wrong parent %s", id, now.parent)
		}
	}
	for id, was := range original {
		if listing == "" && live[id] == mistaken[id] && final[id] != was {
			s.t.Errorf("row %s is neither reversed nor listed: was %v, is %v", id, was, final[id])
		}
	}
}
