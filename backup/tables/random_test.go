package tables

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ha/internal/coded"
	"ha/mysqlctl/mysqltest"
)

var (
	firstSeed = flag.Uint64("undo.seed", 1, "the first seed of TestRandomTables")
	seedCount = flag.Uint64("undo.seeds", 30, "the number of its seeds")
)

// timedEvery says which seeds also restore their table to a time.
const timedEvery = 4

// lenient lets a session store every odd value.
const lenient = "SET sql_mode = 'ALLOW_INVALID_DATES', time_zone = '+00:00'; "

// randomTable is a table t. Its column n divides the rows into thirds, and no mistake changes it.
type randomTable struct {
	rnd     *rand.Rand
	columns []columnType // c0, c1 and so on
	keyed   int          // the number of leading columns in the key
	create  string
	dump    string // selects the exact values
}

func pick[T any](rnd *rand.Rand, all ...T) T { return all[rnd.IntN(len(all))] }

// newRandomTable lets the seeds take turns through all types for the first column, which is usually in the key.
func newRandomTable(seed uint64, families [][]columnType, collations []string) *randomTable {
	rnd := rand.New(rand.NewPCG(seed, 2))
	family := families[seed%uint64(len(families))]
	t := &randomTable{rnd: rnd, columns: []columnType{family[seed/uint64(len(families))%uint64(len(family))]}}
	for range 1 + rnd.IntN(4) {
		t.columns = append(t.columns, pick(rnd, pick(rnd, families...)...))
	}
	for want := pick(rnd, 0, 1, 1, 2); t.keyed < want && !t.columns[t.keyed].noKey; {
		t.keyed++
	}
	definitions, shown := []string{"n INT NOT NULL"}, []string{"n"}
	var key []string
	for i, c := range t.columns {
		name, options := fmt.Sprint("c", i), pick(rnd, " NULL", " NULL", " NULL INVISIBLE")
		if i < t.keyed {
			key, options = append(key, name+c.prefix), " NOT NULL"
		}
		collation := "COLLATE `" + pick(rnd, collations...) + "`"
		definitions = append(definitions, name+" "+strings.ReplaceAll(c.sql, "$collation", collation)+options)
		shown = append(shown, "LEFT(HEX(CAST("+name+" AS BINARY)), 40)", "LEFT(SHA2(CAST("+name+" AS BINARY), 256), 12)")
		if strings.HasPrefix(c.sql, "FLOAT") || strings.HasPrefix(c.sql, "ENUM") {
			shown = append(shown, name+" * 1e0")
		}
	}
	if storage := pick(rnd, "", "", "STORED", "VIRTUAL"); storage != "" {
		expression := "n + (c1 IS NULL)"
		// MariaDB stores nothing that depends on padding, and MySQL generates nothing from a vector.
		if from := t.columns[1].sql; strings.Contains(from, "CHAR(") || strings.HasPrefix(from, "VECTOR") {
			expression = "n + 1"
		}
		definitions = append(definitions, "g INT AS ("+expression+") "+storage)
		shown = append(shown, "g")
	}
	if len(key) > 0 {
		definitions = append(definitions, pick(rnd, "PRIMARY", "PRIMARY", "UNIQUE")+" KEY ("+strings.Join(key, ", ")+")")
	}
	t.create = "CREATE TABLE t (" + strings.Join(definitions, ", ") + ");\n"
	for n := range 9 {
		t.create += strings.Repeat(t.insert(n%3), pick(rnd, 1, 1, 1, 2))
	}
	t.dump = "SELECT " + strings.Join(shown, ", ") + " FROM t"
	return t
}

func (t *randomTable) assignment(i int) string {
	if i >= t.keyed && t.rnd.IntN(8) == 0 {
		return fmt.Sprintf("c%d = NULL", i)
	}
	return fmt.Sprintf("c%d = %s", i, pick(t.rnd, t.columns[i].values...))
}

func (t *randomTable) insert(n int) string {
	text := fmt.Sprint("INSERT IGNORE INTO t SET n = ", n)
	for i := range t.columns {
		text += ", " + t.assignment(i)
	}
	return text + ";\n"
}

// mistake returns a mistake with its later writes, and the condition for the rows that must be there in the end.
func (t *randomTable) mistake() (c reversal, remaining string) {
	update := "UPDATE IGNORE t SET " + t.assignment(len(t.columns)-1)
	wider := update + ", " + t.assignment(t.rnd.IntN(len(t.columns)-1))
	switch t.rnd.IntN(9) {
	case 0:
		return reversal{mistake: "DROP TABLE t", logged: dropLogged}, ""
	case 1:
		return reversal{mistake: "TRUNCATE t", logged: truncateLogged}, ""
	case 2:
		c.mistake = deleteAll
	case 3:
		c.mistake, c.since, remaining = "DELETE FROM t WHERE n < 2", deleteAll, " WHERE n < 2"
	case 4:
		c.mistake, c.since, remaining = update, "DELETE FROM t WHERE n = 2", " WHERE n < 2"
	case 5:
		c.mistake = "DELETE FROM t WHERE n = 0; " + wider + " WHERE n = 1; " + t.insert(3)
	default:
		c.mistake = wider
	}
	c.logged = logOf(c.mistake, t.rnd.IntN(3) == 0)
	c.mistake = lenient + c.mistake
	return c, remaining
}

// checkRandomTable returns the outcome of one seed.
func (s *server) checkRandomTable(t *randomTable) string {
	const use = anyTable + "USE random; " + lenient
	defer s.drop("random")
	c, remaining := t.mistake()
	defer func() {
		if s.t.Failed() {
			s.t.Logf("%smistake: %s\nlater: %s", t.create, c.mistake, c.since)
		}
	}()
	dump := func(where string) string { return s.sorted(use + t.dump + where) }
	s.both("CREATE DATABASE random CHARSET utf8mb4; " + use + t.create)
	want := dump(remaining)
	r, err := s.reverse("random", "t", c)
	outcome := "exact"
	switch {
	case coded.CodeOf(err) == coded.CodeNotReversible && r.SQL == "":
		definition, _, _ := strings.Cut(t.create, "\n")
		s.t.Logf("%v\n%s\n%s", err, definition, strings.TrimPrefix(c.mistake, lenient))
		return "refused"
	case coded.CodeOf(err) == coded.CodeNoTable:
		outcome = "unchanged"
	case err != nil || !r.Tested:
		s.t.Fatalf("%v\n%s", err, r.Text())
	}
	listing := s.mysql(r.SQL)
	if got := dump(""); got != want {
		s.t.Fatalf("got:\n%swant:\n%s%s%s", got, want, r.Text(), listing)
	}
	for _, table := range r.Tables {
		if v := table.Reversal; v != nil && int64(strings.Count(listing, "\n")) != v.Skipped+v.LeftOut {
			s.t.Fatalf("the report and the listing disagree:\n%s%s", r.Text(), listing)
		}
	}
	return outcome
}

// checkRandomTime checks the SQL for a time. It may be refused or come with a warning, but not be silently wrong.
func (s *server) checkRandomTime(t *randomTable) string {
	defer s.both("DROP DATABASE IF EXISTS timed; DROP DATABASE IF EXISTS timed_restored")
	const use = "USE timed; " + lenient
	var want string
	r, err := s.restore(s.t.Context(), "timed", lenient+t.create, func() {
		want = s.sorted(use + t.dump + "; DELETE FROM t WHERE n < 2")
	})
	if coded.CodeOf(err) == coded.CodeNotReversible && r.SQL == "" {
		s.t.Logf("%v", err)
		return "reported"
	}
	if err != nil {
		s.t.Fatalf("%v\n%s", err, t.create)
	}
	out, err := s.client(r.SQL)
	if err != nil || r.Tables[0].InexactJSON > 0 {
		s.t.Logf("%s%s", r.Text(), out)
		return "reported"
	}
	if got := s.sorted(use + t.dump); got != want {
		s.t.Fatalf("got:\n%swant:\n%s%s%s", got, want, r.Text(), t.create)
	}
	return "exact"
}

func (s *server) sorted(query string) string {
	return strings.Join(slices.Sorted(strings.Lines(s.mysql(query))), "")
}

// An undo is exact or refused. The test runs the SQL with the server's own client, and compares the rows itself.
//
//ha:run mysql=long mariadb=long mysql-9=release
//ha:run mysql=release mariadb=release -undo.seed=31 -undo.seeds=200
func TestRandomTables(t *testing.T) {
	run := startPair(t)
	var families [][]columnType
	var collations []string
	outcomes, timed := map[string]uint64{}, map[string]uint64{}
	for seed := *firstSeed; seed < *firstSeed+*seedCount; seed++ {
		run(fmt.Sprint("seed ", seed), func(s *server) {
			if families == nil {
				_, err := s.client("CREATE TEMPORARY TABLE mysql.v (id INT PRIMARY KEY, v VECTOR(2))")
				families = typeFamilies(mysqltest.OnMariaDB(t), err == nil)
				collations = strings.Fields(s.mysql(`SELECT COLLATION_NAME FROM information_schema.COLLATIONS
WHERE IS_DEFAULT = 'Yes' OR COLLATION_NAME RLIKE '_bin$|^utf.*(german2|turkish)' ORDER BY 1`))
			}
			outcomes[s.checkRandomTable(newRandomTable(seed, families, collations))]++
			if seed%timedEvery == 0 {
				timed[s.checkRandomTime(newRandomTable(seed, families, collations))]++
			}
		})
	}
	exact, refused := outcomes["exact"], outcomes["refused"]
	t.Logf("%d exact, %d refused (%.1f %%), %d mistakes changed no row",
		exact, refused, 100*float64(refused)/float64(max(exact+refused, 1)), outcomes["unchanged"])
	t.Logf("to a time: %d exact, %d refused or with a warning", timed["exact"], timed["reported"])
	if exact+refused >= 20 && refused > exact/3 {
		t.Error("more than a quarter of the mistakes were refused")
	}
}
