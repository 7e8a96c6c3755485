package search

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/mysqlctl"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/binlog/summary"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/mysqltest"
)

//ha:package mysql=test mariadb=long mysql-9=release

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func filter(t *testing.T, q Query) *Filter {
	t.Helper()
	if q.Limit == 0 {
		q.Limit = 1000
	}
	f, err := q.Filter()
	must(t, err)
	return f
}

// brief formats the changes of transactions, separated by semicolons.
func brief(all []summary.Transaction) string {
	var out []string
	for _, t := range all {
		var changes []string
		for _, c := range t.Changes {
			text := fmt.Sprintf("%s %s.%s", c.Kind, c.Schema, c.Table)
			if c.Uncounted {
				text += " ?"
			} else if c.IsDML() {
				text += fmt.Sprint(" ", c.Rows)
			}
			changes = append(changes, text)
		}
		out = append(out, strings.Join(changes, ", "))
	}
	return strings.Join(out, "; ")
}

func searchDirs(t *testing.T, q Query, dirs ...string) Result {
	t.Helper()
	var all []Source
	for _, dir := range dirs {
		logs, err := archive.All(dir, "")
		must(t, err)
		index, err := new(archive.Indexer).Read(t.Context(), logs[0])
		must(t, err)
		all = append(all, Source{Logs: logs[0], Listed: index.Logs})
	}
	r, err := Archives(t.Context(), all, filter(t, q), func(Progress) {})
	must(t, err)
	return r
}

// server is a mysqld with one session.
type server struct {
	*mysqltest.Node
	dir string
	run func(statements ...string)
}

// find searches both the running server and its files, which must give the same transactions.
func (s server) find(t *testing.T, q Query) Result {
	t.Helper()
	live, err := Live(t.Context(), s.Binlogs, filter(t, q), func(Progress) {})
	must(t, err)
	files := searchDirs(t, q, s.dir)
	if !reflect.DeepEqual(live.Transactions, files.Transactions) || len(live.Damaged)+len(files.Damaged)+len(files.Warnings) > 0 {
		t.Fatalf("live: %+v\nfiles: %+v", live, files)
	}
	return live
}

func TestSearch(t *testing.T) {
	n := mysqltest.Primary(t, 0, mysqltest.Start(t, 1, func(c *mysqlctl.Config) { c.Options = append(c.Options, "--max-allowed-packet=64M") })...)
	session, err := n.Root.Conn(t.Context())
	must(t, err)
	defer session.Close()
	s := server{n, filepath.Dir(n.Value("SELECT @@log_bin_basename")), func(statements ...string) {
		for _, statement := range statements {
			if _, err := session.ExecContext(t.Context(), statement); err != nil {
				panic(fmt.Sprintf("%s: %v", statement, err))
			}
		}
	}}
	s.run("SET NAMES utf8mb4", "CREATE DATABASE shop", "USE shop")
	t.Run("events", s.testEvents)
	t.Run("filters", s.testFilters)
	t.Run("damage", s.testDamage)
	t.Run("memory", s.testMemory)
}

const allTypes = `CREATE TABLE o (id INT PRIMARY KEY, a TINYINT DEFAULT 1, b SMALLINT DEFAULT 2, c MEDIUMINT DEFAULT 3, d BIGINT DEFAULT 4,
 e FLOAT DEFAULT 1, f DOUBLE DEFAULT 2, g DECIMAL(31,7) DEFAULT 3, h BIT(11) DEFAULT 5, i DATE DEFAULT '2020-01-02', k TIME(3) DEFAULT '1:2:3',
 l DATETIME(6) DEFAULT NOW(6), m TIMESTAMP(1) DEFAULT NOW(1), n YEAR DEFAULT 2020, p CHAR(6) DEFAULT 'secret' COMMENT 'x', q CHAR(200) DEFAULT 'q',
 r VARCHAR(10) DEFAULT 'secret', s VARCHAR(500) DEFAULT 's', u ENUM('x','y') DEFAULT 'y', v SET('x','y') DEFAULT 'x,y', w TINYBLOB DEFAULT ('w'),
 x MEDIUMTEXT DEFAULT ('x'), y POINT DEFAULT (POINT(1,2)), z INT, j JSON DEFAULT (JSON_OBJECT('a', REPEAT('a', 200), 'n', 1, 'l', JSON_ARRAY(1, 2))),
 j2 JSON, virt INT AS (id + 1) /*!80000 , KEY ((CAST(j->'$.l' AS UNSIGNED ARRAY))) */
 /*M! , uu UUID DEFAULT UUID(), ip INET6 DEFAULT '::1', zt TEXT COMPRESSED DEFAULT (REPEAT('z', 500)), zv VARCHAR(255) COMPRESSED CHARSET latin1 DEFAULT 'z' */)`

// compress turns the compression of the log on or off.
func compress(value string) string {
	return "SET /*!80000 binlog_transaction_compression */ /*M! GLOBAL log_bin_compress_min_len = 10, GLOBAL log_bin_compress */ = " + value
}

func (s server) testEvents(t *testing.T) {
	const three = "INSERT INTO o (id) VALUES (1), (2), (3)"
	changeAll := []string{"BEGIN", three, "UPDATE o SET j = JSON_SET(j, '$.n', 2) WHERE id < 3", "DELETE FROM o", "COMMIT"}
	const changedAll = "insert shop.o 3, update shop.o 2, delete shop.o 3"
	type step struct {
		statements []string
		want       string
	}
	steps := []step{
		{[]string{allTypes, compress("OFF")}, "create shop.o"},
		{changeAll, changedAll},
		{append([]string{"SET /*!80000 binlog_row_value_options = PARTIAL_JSON */ /*M! binlog_annotate_row_events = OFF */"}, changeAll...), changedAll},
		{append([]string{"SET binlog_row_image = MINIMAL", "SET /*!80000 binlog_rows_query_log_events */ /*M! binlog_annotate_row_events */ = ON"}, changeAll...), changedAll},
		{append([]string{compress("ON"), "FLUSH BINARY LOGS"}, changeAll...), changedAll},
		{[]string{"XA START 'x'", three, "XA END 'x'", "XA PREPARE 'x'", "XA COMMIT 'x'"}, "insert shop.o 3; xa ."},
		{[]string{"SET binlog_format = STATEMENT", "DELETE FROM o WHERE r = 'secret'", "SET binlog_format = ROW"}, "delete shop.o ?"},
		{[]string{"CREATE TABLE `größe.1` (i INT PRIMARY KEY)", "INSERT INTO `größe.1` VALUES (1)", "RENAME TABLE `größe.1` TO app.g"},
			"create shop.größe.1; insert shop.größe.1 1; rename shop.größe.1, rename app.g"},
		{[]string{"SET NAMES latin1", "CREATE TABLE caf\xe9 (i INT PRIMARY KEY)", "SET NAMES utf8mb4"}, "create shop.café"},
		{[]string{"SET sql_mode = ANSI_QUOTES", `TRUNCATE "o"`, "SET sql_mode = DEFAULT"}, "truncate shop.o"},
		{[]string{"CREATE USER u IDENTIFIED BY 'secret'"}, "account ."},
		{[]string{"CREATE TABLE plain (i INT PRIMARY KEY) ENGINE = MyISAM", "INSERT INTO plain VALUES (1), (2)", "DROP TABLE plain"},
			"create shop.plain; insert shop.plain 2; drop shop.plain"},
		{[]string{"DROP TABLE café, app.g", "DROP DATABASE shop"}, "drop shop.café, drop app.g; drop shop."},
	}
	tags := mysqltest.AtLeast(s.Version(), 8, 3, 0)
	if tags {
		steps = append(steps, step{[]string{"SET gtid_next = 'AUTOMATIC:fix'", "INSERT INTO app.t (v) VALUES ('secret')", "SET gtid_next = AUTOMATIC"}, "insert app.t 1"})
	}
	for _, step := range steps {
		since := mysqltest.Moment(t)
		s.run(step.statements...)
		found := s.find(t, Query{Since: since}).Transactions
		if got := brief(found); got != step.want {
			t.Fatalf("%q: got %s, want %s", step.statements, got, step.want)
		}
		if text := fmt.Sprint(found); strings.Contains(text, "secret") || strings.Contains(text, "$A$") {
			t.Errorf("a value is shown: %s", text)
		}
		if !s.MustStatus().Executed.Contains(gtid.MustParse(found[0].GTID)) {
			t.Errorf("%s is not executed", found[0].GTID)
		}
	}
	if last := s.find(t, Query{Limit: 1}).Transactions[0]; tags && !strings.HasSuffix(last.GTID, ":fix:1") {
		t.Errorf("the tagged GTID is %s", last.GTID)
	}
}

// precision returns the unit of the times in the log.
func precision(t *testing.T) time.Duration {
	if mysqltest.OnMariaDB(t) {
		return time.Second
	}
	return time.Microsecond
}

func (s server) testFilters(t *testing.T) {
	s.run("CREATE DATABASE f", "USE f", "CREATE TABLE a (i INT PRIMARY KEY)", "FLUSH BINARY LOGS", "INSERT INTO a VALUES (1), (2), (3)")
	middle := mysqltest.Moment(t).Truncate(precision(t))
	s.run("DELETE FROM a WHERE i = 1", "FLUSH BINARY LOGS", "DELETE FROM a", "DROP DATABASE f", "CREATE TABLE ha.first_start (i INT PRIMARY KEY)")
	a := []string{"f.a"}
	for _, c := range []struct {
		q    Query
		want string
	}{
		{Query{Tables: a}, "create f.a; insert f.a 3; delete f.a 1; delete f.a 2; drop f."},
		{Query{Tables: []string{"x.y", "F.?"}, Kinds: []string{"ddl"}}, "create f.a; drop f."},
		{Query{Tables: []string{"*.`größe.1`"}, Kinds: []string{"insert,rename"}}, "insert shop.größe.1 1; rename shop.größe.1, rename app.g"},
		{Query{Tables: a, MinRows: 2}, "insert f.a 3; delete f.a 2"},
		{Query{Tables: a, MinBytes: 1 << 20}, ""},
		{Query{Tables: a, Until: middle}, "create f.a; insert f.a 3"},
		{Query{Until: middle.Add(-time.Hour)}, ""},
		{Query{Limit: 3}, "delete f.a 1; delete f.a 2; drop f."},
		{Query{Limit: 1, All: true}, "create ha.first_start"},
		{Query{Tables: []string{"ha.first_start"}}, "create ha.first_start"},
	} {
		if r := s.find(t, c.q); brief(r.Transactions) != c.want || r.Limited != (c.q.Limit > 0) {
			t.Errorf("%+v: got %s (limited: %v), want %s", c.q, brief(r.Transactions), r.Limited, c.want)
		}
	}
}

// counted counts how often files are opened.
type counted struct {
	archive.Logs
	opened int
}

func (c *counted) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	c.opened++
	return c.Logs.Open(ctx, name)
}

func (s server) testDamage(t *testing.T) {
	files, err := s.Binlogs.List()
	must(t, err)
	last := len(files) - 1
	// copyLogs copies the logs under another base name. edit changes the file with the given index, or removes it by returning nil.
	copyLogs := func(index int, compress bool, edit func([]byte) []byte) string {
		dir := t.TempDir()
		for i, f := range files {
			name := filepath.Join(dir, fmt.Sprintf("mysql-bin.%06d", i))
			data, err := os.ReadFile(filepath.Join(s.dir, f.Name))
			must(t, err)
			if compress {
				must(t, os.WriteFile(name, data, 0o600))
				must(t, binlog.Compress(name))
				must(t, os.Remove(name))
				name += binlog.CompressedSuffix
				data, err = os.ReadFile(name)
				must(t, err)
				must(t, os.Remove(name))
			}
			if i == index {
				data = edit(data)
			}
			if data != nil {
				must(t, os.WriteFile(name, data, 0o600))
			}
		}
		return dir
	}
	cut := func(b []byte) []byte { return b[:len(b)-60] }
	for name, c := range map[string]struct {
		dir               string
		damaged, warnings int
	}{
		"compressed":          {copyLogs(-1, true, nil), 0, 0},
		"torn end":            {copyLogs(last, false, cut), 0, 1},
		"zeros at the end":    {copyLogs(last, false, func(b []byte) []byte { return append(b, make([]byte, 500)...) }), 0, 1},
		"missing file":        {copyLogs(last-1, false, func([]byte) []byte { return nil }), 0, 1},
		"truncated":           {copyLogs(last-1, false, cut), 1, 0},
		"truncated zstd data": {copyLogs(last-1, true, cut), 1, 0},
		"flipped bit":         {copyLogs(last-1, false, func(b []byte) []byte { b[len(b)-70] ^= 1; return b }), 1, 0},
	} {
		r := searchDirs(t, Query{Tables: []string{"f.a"}, Kinds: []string{"ddl"}}, c.dir)
		if len(r.Damaged) != c.damaged || len(r.Warnings) != c.warnings || brief(r.Transactions) != "create f.a; drop f." ||
			c.damaged > 0 && !strings.Contains(r.Damaged[0], fmt.Sprintf("mysql-bin.%06d", last-1)) {
			t.Errorf("%s: %+v", name, r)
		}
	}

	// No changed bit goes unnoticed, or gives a wrong answer.
	data, err := os.ReadFile(filepath.Join(s.dir, files[last-1].Name))
	must(t, err)
	format, err := binlog.ReadFormat(filepath.Join(s.dir, files[last-1].Name))
	must(t, err)
	for i := 4 + len(format); i < len(data); i++ { // the Format_description event records whether there are checksums at all
		changed := slices.Clone(data)
		changed[i] ^= 1 << (i % 8)
		if _, err := newSearcher(filter(t, Query{}), func(Progress) {}).scan(t.Context(), strings.NewReader(string(changed)), nil); err == nil {
			t.Errorf("a flipped bit at %d is not noticed", i)
		}
	}

	// A second archive adds the older transactions, and repeats none.
	recent := t.TempDir()
	must(t, os.Symlink(filepath.Join(s.dir, files[last].Name), filepath.Join(recent, "binlog.000001")))
	if got, want := brief(searchDirs(t, Query{}, recent, s.dir).Transactions), brief(searchDirs(t, Query{}, s.dir).Transactions); got != want {
		t.Errorf("two archives: got %s, want %s", got, want)
	}

	dir, err := archive.All(s.dir, "")
	must(t, err)
	index, err := new(archive.Indexer).Read(t.Context(), dir[0])
	must(t, err)
	logs := &counted{Logs: dir[0]}
	_, err = Archives(t.Context(), []Source{{Logs: logs, Listed: index.Logs}}, filter(t, Query{Since: time.Now().Add(time.Hour)}), func(Progress) {})
	if must(t, err); logs.opened != 1 {
		t.Errorf("opened %d of %d files that are too old", logs.opened, len(files))
	}
}

func (s server) testMemory(t *testing.T) {
	s.run("FLUSH BINARY LOGS", "CREATE TABLE app.big (i INT PRIMARY KEY, b LONGBLOB)",
		"INSERT INTO app.big VALUES (1, REPEAT('x', 40e6))", compress("OFF"), "INSERT INTO app.big VALUES (2, REPEAT('x', 40e6))")
	q := Query{Tables: []string{"app.big"}, Limit: 2}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	searchDirs(t, q, s.dir)
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > 20<<20 {
		t.Errorf("allocated %d bytes for rows of 40 MB", used)
	}
	if got := brief(s.find(t, q).Transactions); got != "insert app.big 1; insert app.big 1" {
		t.Errorf("got %s", got)
	}
}

func TestInvalidQuery(t *testing.T) {
	now := time.Now()
	for _, q := range []Query{
		{}, {Limit: 1, MinRows: -1}, {Limit: 1, Since: now, Until: now}, {Limit: 1, Kinds: []string{"remove"}},
		{Limit: 1, Tables: []string{"orders"}}, {Limit: 1, Tables: []string{"a.b.c"}}, {Limit: 1, Tables: []string{"a.`b"}},
	} {
		if _, err := q.Filter(); coded.ExitCode(err) != coded.ExitUsage {
			t.Errorf("%+v: %v", q, err)
		}
	}
}

func TestUserObjectsInOwnSchema(t *testing.T) {
	for table, want := range map[string]int{"": 0, "barrier": 0, "notes": 1} {
		created := summary.Transaction{Changes: []summary.Change{{Schema: "ha", Table: table, Kind: summary.Create}}}
		if got := filter(t, Query{}).Selected(created); len(got) != want {
			t.Errorf("ha.%s: selected %v", table, got)
		}
	}
}
