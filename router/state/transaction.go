// This file follows a session's transaction, and what it has committed.

package state

import (
	"cmp"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/catalog"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

type transaction struct {
	// pending is true from SET TRANSACTION until the end of the transaction that it applies to.
	pending bool
	// opening holds the statements that have begun the transaction. They recreate it until it is active.
	opening []string
	// savepoint is true after SAVEPOINT without autocommit, which the server's status does not count as a transaction.
	savepoint bool
	// explicit is true if opening has a BEGIN.
	explicit bool
	// active is true once it has run anything else.
	active, wrote, called bool
	used                  usage
	// uncertain is true after an error, which has no status and may have ended the transaction.
	uncertain bool
	// unexplained is true after a statement that may have committed a part of it, or begun an XA transaction.
	unexplained bool
	// single is true if it was one write in autocommit.
	single bool
}

// commits is what the server has reported of a connection's commits.
type commits struct {
	last string // a GTID
	// doubtful is true if the connection may have committed something after last.
	doubtful bool
}

func (t *transaction) reset() {
	*t = transaction{pending: t.pending, used: usage{refs: t.used.refs[:0]}}
}

// atomic reports whether all of the transaction's work is either committed at its end or undone.
func (t *transaction) atomic() bool {
	return !t.unexplained && !t.used.traits.Has(catalog.Nontransactional) && (!t.called || !t.used.traits.Has(catalog.LeavesState|catalog.EndsTransaction))
}

// mayBeHidden reports whether a procedure that failed may have left a transaction open.
func (t *transaction) mayBeHidden() bool {
	return t.uncertain && t.used.traits.Has(catalog.EndsTransaction)
}

func (t *transaction) mayHaveWritten() bool { return t.wrote || t.used.traits.Has(catalog.Writes) }

func (s *Session) begun() bool      { return s.status&mysql.SERVER_STATUS_IN_TRANS != 0 }
func (s *Session) autocommit() bool { return s.status&mysql.SERVER_STATUS_AUTOCOMMIT != 0 }

func (s *Session) inTransaction() bool {
	return s.begun() || s.transaction.pending || s.transaction.savepoint
}

// characteristics returns the session's isolation level and access mode.
func (s *Session) characteristics() [2]variable {
	return [2]variable{s.variables.get(s.dialect.Isolation), s.variables.get("transaction_read_only", "tx_read_only")}
}

// defersCommit reports whether a write would certainly not be committed at its end.
func (s *Session) defersCommit() bool {
	return !s.autocommit() || s.begun() && !s.transaction.uncertain
}

// mayCommit reports whether a statement that is about to run can add a transaction to the binary log.
func (s *Session) mayCommit(e *sqlscan.Effects, traits catalog.Traits) bool {
	t := &s.transaction
	switch {
	case e.Kind == sqlscan.Other || !t.atomic():
		return true
	case e.Kind == sqlscan.Commit || e.Kind == sqlscan.Begin || e.Has(sqlscan.SetsAutocommit):
		return t.mayHaveWritten()
	}
	return !s.defersCommit() && (e.Kind == sqlscan.Write || e.Kind == sqlscan.Batch || traits.Has(catalog.Writes))
}

// begin notes a statement that has been sent, and returns whether it may commit.
func (s *Session) begin(e *sqlscan.Effects) bool {
	t := &s.transaction
	t.wrote = t.wrote || e.Kind == sqlscan.Write || e.Kind == sqlscan.Batch
	t.called = t.called || e.Kind == sqlscan.Batch && e.Has(sqlscan.Calls)
	traits := s.use(e)
	if e.Has(sqlscan.SetsLastValue) { // a sequence is logged apart from the transaction
		s.commits.doubtful = true
	}
	return s.mayCommit(e, traits)
}

// recordTransaction notes a statement whose status has been applied.
func (s *Session) recordTransaction(e *sqlscan.Effects, r *protocol.Reply) {
	t := &s.transaction
	ends := e.Kind == sqlscan.Commit || e.Kind == sqlscan.Rollback
	if r.Err != nil {
		if !s.autocommit() {
			s.status |= mysql.SERVER_STATUS_IN_TRANS // the statement may have begun one
		}
		s.noteUnfinishedCall(e)
		t.active, t.uncertain = s.inTransaction(), true
		t.unexplained = t.unexplained || ends || e.Kind == sqlscan.Other || e.Kind == sqlscan.Begin || e.Has(sqlscan.SetsAutocommit)
		if !t.active && t.atomic() {
			t.reset()
		}
		return
	}
	t.uncertain = false
	t.pending = e.Has(sqlscan.SetsNextTransaction) || t.pending && !ends
	t.savepoint = !s.autocommit() && !ends && (t.savepoint || e.Kind == sqlscan.Savepoint)
	opens := e.Kind == sqlscan.Begin || e.Kind == sqlscan.Savepoint || e.Has(sqlscan.SetsNextTransaction) && len(e.Assigns) <= 1
	switch {
	case !s.inTransaction():
		t.reset()
	case opens && !t.active && e.Text != "" && len(t.opening) < maxReplayed:
		opening := append(t.opening, e.Text)
		if e.Kind == sqlscan.Begin {
			t.reset()
			t.explicit, t.active = true, e.Has(sqlscan.TakesSnapshot)
		}
		t.opening = opening
	case ends: // the next one has begun, with the same characteristics
		*t = transaction{pending: t.pending, opening: t.opening, explicit: t.explicit, active: true}
	case e.Kind == sqlscan.Begin:
		*t = transaction{pending: t.pending, opening: []string{cmp.Or(e.Text, "START TRANSACTION")}, explicit: true, active: true}
	default:
		t.active, t.unexplained = true, t.unexplained || e.Kind == sqlscan.Other
	}
}

// noteUnfinishedCall notes a statement without a final status. A procedure's handler can go on after a deadlock has ended the
// transaction, and its writes are then committed at once.
func (s *Session) noteUnfinishedCall(e *sqlscan.Effects) {
	if e.Kind == sqlscan.Batch && e.Has(sqlscan.Calls) && s.autocommit() {
		s.transaction.unexplained, s.commits.doubtful = true, true
	}
}

// recordCommit notes the answer to a statement that may have committed. It returns its GTID if that is certain.
func (s *Session) recordCommit(e *sqlscan.Effects, r *protocol.Reply, gtid string) string {
	plain := (e.Kind == sqlscan.Commit || e.Kind == sqlscan.Write) && r.Err == nil && !r.ResultSet && s.transaction.atomic()
	if s.commits.doubtful = !plain || gtid == "" || !s.logsNormally(); s.commits.doubtful {
		return ""
	}
	s.commits.last = gtid
	return gtid
}

// logsNormally reports whether the session's commits reach the replicas, with its connection ID and the next GTID.
func (s *Session) logsNormally() bool {
	vs := &s.variables
	return s.pinned == "" && vs.obstacle() == "" && vs.get("gtid_domain_id", "skip_replication").name == "" && vs.get(gtidTracker).value != "ALL_GTIDS"
}

// LastCommit returns the last GTID that the server has reported to the connection, or "". certain is false if the
// connection may have committed something since.
func (s *Session) LastCommit() (gtid string, certain bool) {
	return s.commits.last, !s.commits.doubtful
}

// Inherit notes that the session continues on the connection of another.
func (s *Session) Inherit(former *Session) { s.commits = former.commits }
