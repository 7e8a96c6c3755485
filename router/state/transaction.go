// This file turns statements and their answers into the events of transitions.go.

package state

import (
	"slices"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/catalog"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

type transaction struct {
	phase   phase // only Session.apply changes it
	opening opening
	// used has the objects of all its statements, and called those of the statements that may call a procedure.
	used, called usage
	refusals     refusals
}

func (t *transaction) is(phases ...phase) bool { return slices.Contains(phases, t.phase) }

// atomic reports whether all of the transaction's work is either committed at its end or undone.
func (t *transaction) atomic() bool { return !t.is(unknown, idleAfterError) }

// mayBeHidden reports whether a procedure that failed may have left a transaction open.
func (t *transaction) mayBeHidden() bool {
	return t.is(idleAfterError) && t.used.traits.Has(catalog.EndsTransaction)
}

func (t *transaction) mayHaveWritten() bool {
	return t.is(written...) || t.used.traits.Has(catalog.Writes)
}

func (t *transaction) forgetObjects() {
	t.used = usage{refs: t.used.refs[:0]}
	t.called = usage{refs: t.called.refs[:0]}
}

// apply makes a transition.
func (s *Session) apply(ev event) {
	t := &s.transaction
	next := nextPhase[t.phase][ev]
	if next == unknown && t.is(lossPhases...) { // its writes must still be refused
		s.Pin(OpenTransaction)
		return
	}
	if next == unknown && t.is(written...) {
		t.used.traits |= catalog.Writes
	}
	t.phase = next
	switch {
	case ev == onEnd, next == idle:
		t.opening = t.opening[:0]
		t.forgetObjects()
	case ev == onBegin, ev == onRestart, ev == onAnnounce, ev == onStillPending:
		t.forgetObjects()
	}
}

func (s *Session) begun() bool      { return s.status&mysql.SERVER_STATUS_IN_TRANS != 0 }
func (s *Session) autocommit() bool { return s.status&mysql.SERVER_STATUS_AUTOCOMMIT != 0 }

// open reports whether the server has a transaction. Its status shows neither a lone savepoint, nor an XA transaction that
// a deadlock has rolled back and that still needs its XA ROLLBACK.
func (s *Session) open() bool {
	opening := s.transaction.opening
	hasSavepoint := !s.autocommit() && opening.has(sqlscan.Savepoint)
	return s.begun() || hasSavepoint || opening.has(xaKind)
}

func (s *Session) inTransaction() bool { return s.open() || s.pending }

// characteristics returns the session's isolation level and access mode.
func (s *Session) characteristics() [2]variable {
	return [2]variable{s.variables.get(s.dialect.Isolation), s.variables.get("transaction_read_only", "tx_read_only")}
}

func mayWrite(e *sqlscan.Effects) bool { return e.Kind == sqlscan.Write || e.Kind == sqlscan.Batch }
func mayCall(e *sqlscan.Effects) bool  { return e.Kind == sqlscan.Batch && e.Has(sqlscan.Calls) }

func endsTransaction(e *sqlscan.Effects) bool {
	return e.Kind == sqlscan.Commit || e.Kind == sqlscan.Rollback
}

// noteSent notes a statement that has been sent, and returns whether it may commit.
func (s *Session) noteSent(e *sqlscan.Effects) bool {
	traits := s.use(e)
	if mayCall(e) {
		s.transaction.called.add(e.Refs, traits)
	}
	s.checkObjects()
	if e.Has(sqlscan.SetsLastValue) { // a sequence is logged apart from the transaction
		s.commits.doubtful = true
	}
	return s.mayCommit(e, traits)
}

// checkObjects notes if the transaction has used an object whose effects a rollback may not undo.
func (s *Session) checkObjects() {
	t := &s.transaction
	lasting := t.used.traits.Has(catalog.Nontransactional) || t.called.traits.Has(catalog.LeavesState|catalog.EndsTransaction)
	if lasting && t.atomic() {
		s.apply(onOther)
	}
}

// recordTransaction notes a statement whose status has been applied.
func (s *Session) recordTransaction(e *sqlscan.Effects, r *protocol.Reply) {
	if e.Has(sqlscan.XA) && r.HasStatus && s.begun() {
		s.transaction.opening.mark(xaKind)
	}
	if r.Err != nil {
		s.recordFailure(e, r)
		return
	}
	repeatable := s.recordOpening(e)
	switch {
	case !s.inTransaction():
		s.apply(onEnd)
	case !s.open() && repeatable && e.Kind == sqlscan.Setting:
		s.apply(onAnnounce)
	case !s.open():
		s.transaction.opening.remove(sqlscan.Savepoint)
		s.apply(onStillPending)
	case repeatable && e.Kind == sqlscan.Begin:
		s.apply(onBegin)
	case repeatable && e.Kind == sqlscan.Savepoint:
		s.apply(onSavepoint)
	case e.Kind == sqlscan.Begin, endsTransaction(e):
		s.apply(onRestart)
	default:
		s.apply(s.workEvent(e))
	}
}

// workEvent classifies a statement that has left a transaction open, and is not meant to begin or end one.
func (s *Session) workEvent(e *sqlscan.Effects) event {
	beganUnasked := s.autocommit() && s.transaction.is(outside...)
	mayHaveToggled := e.Has(sqlscan.MayEnableAutocommit) && !s.autocommit() // turning it on commits
	switch {
	case beganUnasked, mayHaveToggled:
		return onOther
	case mayWrite(e):
		return onWrite
	case e.Kind == sqlscan.Read, e.Kind == sqlscan.Setting, e.Kind == sqlscan.Savepoint:
		return onRead
	}
	return onOther
}

// recordFailure notes a statement whose answer has ended with an error, which has no status.
func (s *Session) recordFailure(e *sqlscan.Effects, r *protocol.Reply) {
	if !s.autocommit() {
		s.status |= mysql.SERVER_STATUS_IN_TRANS // the statement may have begun one
	}
	s.noteUnfinishedCall(e)
	controls := e.Kind == sqlscan.Other || e.Kind == sqlscan.Begin || endsTransaction(e) || e.Has(sqlscan.SetsAutocommit)
	switch {
	case controls:
		s.apply(onOther)
	case s.open():
		s.apply(s.workEvent(e))
	case s.transaction.is(announced):
		s.apply(onStillPending)
	case r.HasStatus && s.transaction.atomic(): // an earlier result has shown that none is open
		s.noteStatus()
	}
	s.noteError()
}

// noteError notes that a command has failed. Even a prepare can be the victim of a deadlock.
func (s *Session) noteError() {
	if s.inTransaction() {
		s.apply(onError)
	} else {
		s.apply(onErrorOutside)
	}
}

// noteStatus notes a status that came without a statement of the client. It may show what an earlier error has done.
func (s *Session) noteStatus() {
	t := &s.transaction
	switch {
	case !s.inTransaction():
		s.apply(onEnd)
	case !s.open() && !t.is(announced):
		s.apply(onStillPending)
	case s.open() && t.is(outside...):
		s.apply(s.workEvent(&sqlscan.Effects{Kind: sqlscan.Read}))
	}
}

// noteUnfinishedCall notes a statement without a final status. A procedure's handler can go on after a deadlock has ended the
// transaction, and its writes are then committed at once.
func (s *Session) noteUnfinishedCall(e *sqlscan.Effects) {
	if mayCall(e) && s.autocommit() {
		s.apply(onOther)
		s.commits.doubtful = true
	}
}
