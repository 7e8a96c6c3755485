// This file tracks what the last statement has left behind: warnings, row counts and LAST_INSERT_ID().

package state

import (
	"strconv"

	"ha/internal/catalog"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

// leftovers follows the values that a statement leaves for later ones, such as its warnings. Most cannot be recreated, and
// most are never read. So they do not prevent a move, but the session is closed if it goes on to read one that was lost.
type leftovers struct {
	// lost holds the flags of the statements that would read a wrong value.
	lost sqlscan.Flags
	// insertID is LAST_INSERT_ID(), unless insertIDChanged is true.
	insertID                 uint64
	insertIDChanged          bool
	usedSequence, ranProgram bool
	warned                   bool
	// calculated is true after SQL_CALC_FOUND_ROWS, and readsCounts once the session has read a row count.
	calculated, readsCounts bool
}

func (l *leftovers) record(e *sqlscan.Effects, r *protocol.Reply, keepsWarnings bool) {
	// The ID in an OK packet is not LAST_INSERT_ID(): it may be one that the statement supplied itself.
	mayHideID := e.Has(sqlscan.Inserts) && (r.Err != nil || r.ResultSet || r.Warned)
	if r.InsertID != 0 || e.Has(sqlscan.SetsInsertID|sqlscan.Opaque|sqlscan.Calls) || mayHideID {
		l.insertID = 0
		l.insertIDChanged = true
	}
	l.lost &^= sqlscan.ReadsRowCount
	if e.Has(sqlscan.Selects|sqlscan.Opaque|sqlscan.Calls) && r.ResultSet && r.Err == nil {
		l.lost &^= sqlscan.ReadsFoundRows
	}
	warned := r.Warned || r.Err != nil
	clearsWarnings := !e.Has(sqlscan.ReadsWarnings) && (!keepsWarnings || e.Has(sqlscan.UsesTables))
	if warned || clearsWarnings {
		l.warned = warned
		l.lost = l.lost &^ sqlscan.ReadsWarnings
	}
	if e.Has(sqlscan.ResetsCounters) && r.Err == nil {
		l.lost &^= sqlscan.ReadsCounters
	}
	l.usedSequence = l.usedSequence || e.Has(sqlscan.SetsLastValue)
	l.calculated = e.Has(sqlscan.CalculatesFoundRows)
	l.readsCounts = l.readsCounts || e.Has(sqlscan.ReadsRowCount|sqlscan.ReadsFoundRows)
}

// overwritten notes that the router has run statements of its own in the session.
func (l *leftovers) overwritten() {
	l.lost |= sqlscan.ReadsRowCount | sqlscan.ReadsFoundRows
	if l.warned {
		l.lost |= sqlscan.ReadsWarnings
	}
}

// moved notes that the session is on another server.
func (l *leftovers) moved() {
	l.overwritten()
	l.lost |= sqlscan.ReadsLastValue | sqlscan.ReadsCounters
	if l.insertIDChanged {
		l.lost = l.lost | sqlscan.ReadsInsertID
		l.insertID = 0
		l.insertIDChanged = false
	}
}

// setInsertID notes the server's LAST_INSERT_ID(). A lost value has been replaced if it is not 0.
func (l *leftovers) setInsertID(value string) {
	l.insertID, _ = strconv.ParseUint(value, 10, 64)
	l.insertIDChanged = false
	if l.insertID != 0 {
		l.lost &^= sqlscan.ReadsInsertID
	}
}

// readByPrograms returns the values that the triggers, views and routines of a statement may read. Code that is not in the
// catalog is assumed to read those that the client has set on purpose.
func (s *Session) readByPrograms(e *sqlscan.Effects) (reads sqlscan.Flags) {
	l := &s.leftovers
	unseen := e.Has(sqlscan.Opaque) || e.Has(sqlscan.Calls) && !s.catalog.known()
	if unseen || s.catalog.anyHas(e.Refs, catalog.ReadsInsertID) {
		reads |= sqlscan.ReadsInsertID
	}
	if s.catalog.anyHas(e.Refs, catalog.ReadsDiagnostics) {
		reads |= sqlscan.ReadsDiagnostics
	}
	if unseen && l.calculated {
		reads |= sqlscan.ReadsFoundRows
	}
	mayHaveValue := l.usedSequence || l.ranProgram
	if (l.usedSequence && unseen) || (mayHaveValue && s.catalog.anyHas(e.Refs, catalog.BindsToServer)) {
		reads |= sqlscan.ReadsLastValue
	}
	return reads
}

// ExpectsFollowUp reports whether the client's next statement is likely to read what the last one has left.
func (s *Session) ExpectsFollowUp() bool {
	return s.leftovers.warned || s.leftovers.calculated || s.leftovers.readsCounts
}

// Admit returns [ValueLost] if a statement would read a value that a move or an inspection has lost, and
// [ErrTransactionLost] if it belongs to a transaction that has ended with its server.
func (s *Session) Admit(server Server, e *sqlscan.Effects) error {
	if err := s.reportLoss(server, e); err != nil || s.leftovers.lost == 0 || e.Has(sqlscan.Defines) {
		return err
	}
	l, reads := &s.leftovers, e.Flags|s.readByPrograms(e)
	if (reads & l.lost).Has(sqlscan.ReadsInsertID) && l.insertIDChanged {
		replies, err := server.Do(selectBinary("LAST_INSERT_ID()"))
		row, err := onlyRow(replies, 0, err)
		if err != nil {
			return err
		}
		s.track(&replies[0])
		l.overwritten()
		l.setInsertID(string(row[0]))
	}
	if reads.Has(l.lost) {
		return ValueLost
	}
	return nil
}
