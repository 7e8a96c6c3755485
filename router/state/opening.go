// This file keeps the statements that have opened a transaction, and repeats them on another server.

package state

import (
	"bytes"
	"cmp"
	"slices"

	"ha/router/sqlscan"
)

const startTransaction = "START TRANSACTION"

// opener is a SET TRANSACTION, BEGIN, SAVEPOINT or XA statement. It has no text if it is not to be repeated.
type opener struct {
	kind sqlscan.Kind
	text string
}

// xaKind is the kind of XA statements, which no other opener has.
const xaKind = sqlscan.Other

// opening holds the openers of a transaction in their order.
type opening []opener

func (o opening) has(kind sqlscan.Kind) bool {
	return slices.ContainsFunc(o, func(st opener) bool { return st.kind == kind })
}

func (o *opening) remove(kind sqlscan.Kind) {
	*o = slices.DeleteFunc(*o, func(st opener) bool { return st.kind == kind })
}

// mark notes a kind of statement that is not to be repeated.
func (o *opening) mark(kind sqlscan.Kind) {
	if !o.has(kind) {
		*o = append(*o, opener{kind: kind})
	}
}

// recordOpening notes what a statement that has succeeded opens or ends. It reports whether the statement can be repeated.
func (s *Session) recordOpening(e *sqlscan.Effects) (repeatable bool) {
	t := &s.transaction
	if endsTransaction(e) { // a chained transaction keeps the other openers
		s.pending = false
		t.opening.remove(sqlscan.Savepoint)
		t.opening.remove(xaKind)
	}
	if e.Has(sqlscan.XA) && !s.begun() {
		t.opening.remove(xaKind)
	}
	s.pending = s.pending || e.Has(sqlscan.SetsNextTransaction)

	announces := e.Has(sqlscan.SetsNextTransaction) && len(e.Assigns) <= 1
	opens := announces || e.Kind == sqlscan.Begin || e.Kind == sqlscan.Savepoint
	unused := t.is(idle, idleAfterError, announced, empty)
	switch {
	case opens && unused && e.Text != "" && len(t.opening) < maxReplayed:
		t.opening = append(t.opening, opener{e.Kind, e.Text})
		return !e.Has(sqlscan.TakesSnapshot)
	case announces && e.Text != "" && len(t.opening) < maxReplayed: // for a ROLLBACK AND CHAIN on the next server
		t.opening.remove(sqlscan.Begin)
		t.opening = append(t.opening, opener{sqlscan.Setting, e.Text})
	case e.Kind == sqlscan.Begin: // it can inherit a SET TRANSACTION
		t.opening = slices.DeleteFunc(t.opening, func(st opener) bool { return st.kind != sqlscan.Setting })
		t.opening = append(t.opening, opener{sqlscan.Begin, cmp.Or(e.Text, startTransaction)})
	case e.Kind == sqlscan.Savepoint:
		t.opening.mark(sqlscan.Savepoint)
	}
	return false
}

// noteCharacteristics takes the tracker's report, which is SQL. It shows whether a SET TRANSACTION has outlasted other work.
func (s *Session) noteCharacteristics(report []byte) {
	s.pending = len(report) > 0
	applies := bytes.Contains(report, []byte("ISOLATION")) || bytes.Contains(report, []byte("READ"))
	if !applies && !s.transaction.is(announced, empty) {
		s.transaction.opening.remove(sqlscan.Setting)
	}
}

// reopen returns the statements that take the place of the transaction on another server.
func (s *Session) reopen() (statements []string) {
	t := &s.transaction
	if !s.inTransaction() || t.is(aborted) {
		return nil
	}
	for _, st := range t.opening {
		if st.text != "" {
			statements = append(statements, st.text)
		}
	}
	if !t.is(announced, empty) && !t.opening.has(sqlscan.Begin) {
		statements = append(statements, startTransaction)
	}
	return statements
}

// moveEvent returns what a change of server would be for the transaction.
func (s *Session) moveEvent() event {
	t := &s.transaction
	switch {
	case s.pending && t.is(refusing, refusingImplicit, aborted):
		return onOther // a SET TRANSACTION may apply to the client's next attempt
	case !s.open():
		return onMove
	case s.autocommit(), t.opening.has(sqlscan.Begin), t.opening.has(sqlscan.Savepoint):
		return onMoveExplicit
	}
	return onMoveImplicit
}

// canMoveTransaction reports whether a change of server is a listed transition.
func (s *Session) canMoveTransaction() bool {
	return nextPhase[s.transaction.phase][s.moveEvent()] != unknown
}
