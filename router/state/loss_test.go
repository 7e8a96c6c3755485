package state

import (
	"testing"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
)

//ha:package mysql=test mariadb=ci mysql-9=release mariadb-11.8=release

func TestStatementsOfALostTransaction(t *testing.T) {
	for want, statements := range map[[2]bool][]string{ // before and after the first error
		{true, true}:   {"DELETE FROM t", "COMMIT", "SAVEPOINT s", "ROLLBACK TO s", "SELECT writer()", "CALL pure()", "DELETE FROM t; ROLLBACK"},
		{true, false}:  {"TABLE t", "SET @a = (TABLE t)", "BEGIN", "BEGIN; DO writer()", "SET autocommit = 0", "SET TRANSACTION READ ONLY"},
		{false, false}: {"SET a = 1", "SHOW WARNINGS", "ROLLBACK", "ROLLBACK AND NO CHAIN"},
	} {
		for _, sql := range statements {
			for refusals, refused := range want {
				s := play(testCatalog, "DO 0")
				s.transaction.phase = []phase{lost, refusing}[refusals]
				if s.belongsToLoss(new(s.Scan([]byte(sql)))) != refused {
					t.Errorf("%s, after %d errors: want refused to be %v", sql, refusals, refused)
				}
			}
		}
	}
}

func TestEndedTransactionIsNotReopened(t *testing.T) {
	s := play(testCatalog, "+BEGIN|!DELETE FROM t")
	s.RecordCommand(&protocol.Reply{HasStatus: true, Status: mysql.SERVER_STATUS_AUTOCOMMIT})
	if got := s.reopen(); len(got) > 0 {
		t.Errorf("a move would run %q", got)
	}
}

func TestFailedPrepareMayEndTheTransaction(t *testing.T) {
	for script, want := range map[string]Recovery{"+BEGIN|+DELETE FROM t": Resolve, "+BEGIN": Repeat, "+-DELETE FROM t": Repeat} {
		s := play(testCatalog, script)
		s.RecordCommand(&protocol.Reply{Err: &protocol.Error{}})
		e := s.Scan([]byte("DELETE FROM t"))
		if s.Interrupt(&e); s.Recovery(&e) != want {
			t.Errorf("%s: got %d, want %d", script, s.Recovery(&e), want)
		}
	}
}
