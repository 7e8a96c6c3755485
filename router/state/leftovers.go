// This file tracks what the last statement has left behind: warnings, row counts and LAST_INSERT_ID().

package state

import (
	"cmp"
	"strconv"

	"ha/router/protocol"
	"ha/router/sqlscan"
)

// leftovers follows the values that a statement leaves for later ones, such as its warnings. Most cannot be recreated, and
// most are never read. So they do not prevent a move, but the session is closed if it goes on to read one that was lost.
type leftovers struct {
	// lost holds the flags of the statements that would read a wrong value.
	lost sqlscan.Flags
	// insertID is LAST_INSERT_ID(), or its most likely value if insertIDChanged is true. A move restores even that, for
	// triggers, whose reads the router cannot see. restoredID is the value that the last move restored.
	insertID, restoredID uint64
	insertIDChanged      bool
	usedSequence         bool
	warned               bool
	// calculated is true after SQL_CALC_FOUND_ROWS, and readsCounts once the session has read a row count.
	calculated, readsCounts bool
}

func (l *leftovers) record(e *sqlscan.Effects, r *protocol.Reply, keepsWarnings bool) {
	// The ID in an OK packet is not LAST_INSERT_ID(): it may be one that the statement supplied itself.
	if r.InsertID != 0 || e.Has(sqlscan.SetsInsertID|sqlscan.Opaque) || e.Has(sqlscan.Inserts) && (r.Err != nil || r.ResultSet || r.Warned) {
		l.insertID, l.insertIDChanged = cmp.Or(r.InsertID, l.insertID), true
	}
	l.lost &^= sqlscan.ReadsRowCount
	if e.Has(sqlscan.Selects|sqlscan.Opaque) && r.ResultSet && r.Err == nil {
		l.lost &^= sqlscan.ReadsFoundRows
	}
	if warned := r.Warned || r.Err != nil; warned || !e.Has(sqlscan.ReadsWarnings) && (!keepsWarnings || e.Has(sqlscan.UsesTables)) {
		l.warned, l.lost = warned, l.lost&^sqlscan.ReadsWarnings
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
	l.lost |= sqlscan.ReadsLastValue
	if l.restoredID = l.insertID; l.insertIDChanged {
		l.lost, l.insertIDChanged = l.lost|sqlscan.ReadsInsertID, false
	}
}

// setInsertID notes the server's LAST_INSERT_ID(). A lost value has been replaced if it is not the restored one.
func (l *leftovers) setInsertID(value string) {
	l.insertID, _ = strconv.ParseUint(value, 10, 64)
	if l.insertIDChanged = false; l.insertID != l.restoredID {
		l.lost &^= sqlscan.ReadsInsertID
	}
}

// readByPrograms returns the values that a stored program is assumed to read: those that the client has set on purpose.
func (l *leftovers) readByPrograms() sqlscan.Flags {
	reads := sqlscan.ReadsInsertID
	if l.calculated {
		reads |= sqlscan.ReadsFoundRows
	}
	if l.usedSequence {
		reads |= sqlscan.ReadsLastValue
	}
	return reads
}

// ExpectsFollowUp reports whether the client's next statement is likely to read what the last one has left.
func (s *Session) ExpectsFollowUp() bool {
	return s.leftovers.warned || s.leftovers.calculated || s.leftovers.readsCounts
}

// Admit returns [ValueLost] if a statement would read a value that a move or an inspection has lost.
func (s *Session) Admit(server *protocol.Conn, e *sqlscan.Effects) error {
	l, reads := &s.leftovers, e.Flags
	if reads.Has(sqlscan.Opaque) {
		reads |= l.readByPrograms()
	}
	if (reads & l.lost).Has(sqlscan.ReadsInsertID) && l.insertIDChanged {
		replies, err := server.Do(selectBinary("LAST_INSERT_ID()"))
		row, err := onlyRow(replies, 0, err)
		if err != nil {
			return err
		}
		s.track(&replies[0], "")
		l.overwritten()
		l.setInsertID(string(row[0]))
	}
	if reads.Has(l.lost) {
		return ValueLost
	}
	return nil
}
