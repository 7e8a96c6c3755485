package state

import (
	"strings"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/catalog"
	"ha/mysqlctl/flavor"
	"ha/router/protocol"
)

var testCatalog = catalog.Catalog{Objects: []catalog.Object{
	{Name: "triggered", OnWrite: catalog.LeavesState},
	{Name: "locking", OnRead: catalog.LeavesState | catalog.TakesLock},
	{Name: "myisam", OnWrite: catalog.Nontransactional},
	{Name: "writer", Routine: true, OnRead: catalog.Writes},
	{Name: "pack", Routine: true, OnRead: catalog.BindsToServer},
	{Name: "committer", Routine: true, OnRead: catalog.EndsTransaction},
}}

func justNow() time.Duration { return 0 }

// play records statements, separated by |. Marks before each describe its answer: ! is an error, + an open transaction, -
// no autocommit, and 0 or 1 a row.
func play(c catalog.Catalog, script string) *Session {
	s := New(&flavor.ClientSession{SoftKill: "KILL SOFT"}, "")
	s.status = mysql.SERVER_STATUS_AUTOCOMMIT
	s.Consult(new(Catalog).Append(c), justNow)
	for step := range strings.SplitSeq(script, "|") {
		sql := strings.TrimLeft(step, "!+-01")
		r := protocol.Reply{HasStatus: true, Status: mysql.SERVER_STATUS_AUTOCOMMIT}
		for _, mark := range strings.TrimSuffix(step, sql) {
			switch mark {
			case '!':
				r = protocol.Reply{Err: &protocol.Error{}}
			case '+':
				r.Status |= mysql.SERVER_STATUS_IN_TRANS
			case '-':
				r.Status &^= mysql.SERVER_STATUS_AUTOCOMMIT
			default:
				r.ResultSet, r.Peeked, r.One, r.Zero = true, true, mark == '1', mark == '0'
			}
		}
		s.RecordStatement(new(s.Scan([]byte(sql))), &r)
	}
	return s
}

// The answer is the same whether the catalog arrives before the statements or after them.
func eachOrder(script string, check func(*Session)) {
	check(play(testCatalog, script))
	late := play(catalog.Catalog{}, script)
	late.catalog.Append(testCatalog)
	late.Consult(nil, justNow)
	check(late)
}

func TestObstacleAfterRollback(t *testing.T) {
	for want, scripts := range map[Reason][]string{
		"": {"SELECT * FROM triggered", "CALL pure()", "CALL committer()", "ANALYZE TABLE t", "+BEGIN|+DELETE FROM t|!DELETE FROM t", "DELETE FROM myisam|+BEGIN|+DELETE FROM t",
			"LOCK TABLE t READ|+BEGIN", "!LOCK TABLE t READ", "0SELECT GET_LOCK(?, 0)", "1SELECT GET_LOCK(?, 0)|1SELECT RELEASE_LOCK(?)",
			"DO GET_LOCK(?, 0)|DO RELEASE_ALL_LOCKS()"},
		NotClean:    {"DELETE FROM triggered", "!DELETE FROM triggered", "TABLE locking", "!CALL committer()", "SET computed = RAND()", "DO GET_LOCK(?, 0)|DO RELEASE_LOCK(?)"},
		ServerBound: {"CALL pack.member"},
		TableLock:   {"LOCK TABLE t WRITE|TRUNCATE t|COMMIT", "LOCK TABLE t READ|/*!99999 UNLOCK TABLES */", "!LOCK TABLE t READ; nonsense"},
		NamedLock:   {"1SELECT GET_LOCK(?, 0)|0SELECT RELEASE_LOCK(?)", "DO GET_LOCK('a', 0)|DO RELEASE_LOCK('a')"},
		OpenTransaction: {"+BEGIN|+DELETE FROM myisam", "+BEGIN|+DELETE FROM t|!DROP TABLE t", "+XA START 'a'", "+BEGIN|!COMMIT",
			"+BEGIN|+CALL committer()", "SET TRANSACTION READ ONLY|DO 1"},
	} {
		for _, script := range scripts {
			eachOrder(script, func(s *Session) {
				if got := s.ObstacleAfterRollback(); got != want {
					t.Errorf("%s: got %q, want %q", script, got, want)
				}
			})
		}
	}
}

func TestRecovery(t *testing.T) {
	for want, scripts := range map[Recovery][]string{
		Repeat: {"DO 0>SET a = 1", "!DELETE FROM t>BEGIN", "+BEGIN>DELETE FROM t", "-DO 0>DELETE FROM t", "+BEGIN|+TABLE t>COMMIT",
			"+BEGIN|+DELETE FROM t>ROLLBACK", "-DO 0>CALL writer()", "-DO 0>SET autocommit = 1"},
		RepeatReadOnly: {"DO 0>SELECT pure() FROM myisam"},
		Resolve: {"DO 0>DELETE FROM t", "+BEGIN|+DELETE FROM t>COMMIT", "+BEGIN|+DO writer()>COMMIT", "+BEGIN|+DELETE FROM triggered>COMMIT",
			"+BEGIN|!DELETE FROM t>DELETE FROM t"}, // the error may have been a deadlock
		Impossible: {"DO 0>DROP TABLE t", "DO 0>CALL pure()", "DO 0>DO writer()", "DO 0>DELETE FROM myisam", "+BEGIN>DELETE FROM myisam",
			"+BEGIN|+DELETE FROM t>BEGIN", "+-DELETE FROM t>SET autocommit = 1", "+BEGIN|+DELETE FROM myisam>COMMIT",
			"+BEGIN>CALL writer()", "-DO 0>CALL committer()", "+BEGIN>DELETE FROM t; COMMIT", "SET sql_log_bin = 0>DELETE FROM t"},
	} {
		for _, script := range scripts {
			before, interrupted, _ := strings.Cut(script, ">")
			eachOrder(before, func(s *Session) {
				e := s.Scan([]byte(interrupted))
				if s.Interrupt(&e); s.Recovery(&e) != want {
					t.Errorf("%s: got %d, want %d", script, s.Recovery(&e), want)
				}
			})
		}
	}
}

func TestLastCommitIsUncertainWithoutAReport(t *testing.T) {
	for script, want := range map[string]bool{
		"TABLE t|+BEGIN|+TABLE t|COMMIT": true, "+BEGIN|!DELETE FROM t|ROLLBACK": true,
		"DELETE FROM t": false, "!CALL pure()": false, "1SELECT writer()": false, "+BEGIN|+DELETE FROM t|!DROP TABLE t": false,
	} {
		eachOrder(script, func(s *Session) {
			if _, got := s.LastCommit(); got != want {
				t.Errorf("%s: certain is %v", script, got)
			}
		})
	}
}

func TestObjectsThatAreGoneAgain(t *testing.T) {
	for name, c := range map[string]struct {
		between catalog.Catalog
		idle    time.Duration
		want    Reason
	}{
		"seen":              {testCatalog, time.Hour, NotClean},
		"missed":            {catalog.Catalog{Missed: time.Second}, 0, NotClean},
		"missed while idle": {catalog.Catalog{Missed: time.Second}, time.Hour, ""},
	} {
		s := play(catalog.Catalog{}, "DELETE FROM triggered")
		s.catalog.Append(c.between).Append(catalog.Catalog{})
		if s.Consult(nil, func() time.Duration { return c.idle }); s.Obstacle() != c.want {
			t.Errorf("%s: got %q, want %q", name, s.Obstacle(), c.want)
		}
	}
}

func TestRewrite(t *testing.T) {
	s := play(testCatalog, "DO 0")
	for sql, want := range map[string]string{
		"kill query 5": "KILL SOFT query 5", "DO 0; KILL HARD QUERY ID ?": "DO 0; KILL SOFT QUERY ID ?",
		"KILL 5": "", "CREATE PROCEDURE p() BEGIN DO 0; KILL QUERY 5; END": "",
		"SET a = 1, session_track_state_change = 0": "SET a = 1, session_track_schema=ON",
	} {
		if got := string(s.Rewrite([]byte(sql), new(s.Scan([]byte(sql))))); got != want {
			t.Errorf("%s: got %q, want %q", sql, got, want)
		}
	}
}

func TestLockDuring(t *testing.T) {
	for script, want := range map[string]bool{
		"DO 0>TABLE locking": true, "DO 0>DO GET_LOCK('a', 0); DO SLEEP(9)": true, "SET @s = 'DO get_lock(1, 0)'|PREPARE s FROM @s>EXECUTE s": true,
		"DO 0>SELECT GET_LOCK('a', 9)": false, "PREPARE s FROM @s>EXECUTE s": false,
	} {
		before, running, _ := strings.Cut(script, ">")
		s := play(testCatalog, before)
		e := s.Scan([]byte(running))
		during := s.LockDuring(&e).Named
		if s.Interrupt(&e); during != want || s.Lock().Named != want {
			t.Errorf("%s: got %v, and %v once it is interrupted", script, during, s.Lock().Named)
		}
	}
}
