package state

import (
	"ha/router/protocol"
	"ha/router/sqlscan"
)

// leftovers follows the values that a statement leaves for later ones, such as its warnings. Most cannot be recreated, and
// most are never read. So they do not prevent a move, but the session is closed if it goes on to read one that was lost.
type leftovers struct {
	// lost holds the flags of the statements that would read a wrong value.
	lost sqlscan.Flags
	// insertID is LAST_INSERT_ID() at the last inspection, or "" for 0.
	insertID        string
	insertIDChanged bool
	warned          bool
	// calculated is true after SQL_CALC_FOUND_ROWS, and readsCounts once the session has read a row count.
	calculated, readsCounts bool
}

func (l *leftovers) record(e *sqlscan.Effects, r *protocol.Reply, keepsWarnings bool) {
	// The ID in an OK packet is not LAST_INSERT_ID(): it may be one that the statement supplied itself.
	if r.InsertID || e.Has(sqlscan.SetsInsertID|sqlscan.Opaque) || e.Has(sqlscan.Inserts) && (r.Err != nil || r.ResultSet || r.Warned) {
		l.insertIDChanged = true
	}
	l.lost &^= sqlscan.ReadsRowCount
	if e.Has(sqlscan.Selects|sqlscan.Opaque) && r.ResultSet && r.Err == nil {
		l.lost &^= sqlscan.ReadsFoundRows
	}
	if warned := r.Warned || r.Err != nil; warned || !e.Has(sqlscan.ReadsWarnings) && (!keepsWarnings || e.Has(sqlscan.UsesTables)) {
		l.warned, l.lost = warned, l.lost&^sqlscan.ReadsWarnings
	}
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
	if l.insertIDChanged {
		l.lost, l.insertID, l.insertIDChanged = l.lost|sqlscan.ReadsInsertID, "", false
	}
}

// setInsertID notes the server's LAST_INSERT_ID(). Where the value was lost, it is 0 until the session sets a new one.
func (l *leftovers) setInsertID(value string) {
	if l.insertID, l.insertIDChanged = "", false; value != "0" {
		l.insertID, l.lost = value, l.lost&^sqlscan.ReadsInsertID
	}
}

// ExpectsFollowUp reports whether the client's next statement is likely to read what the last one has left.
func (s *Session) ExpectsFollowUp() bool {
	return s.leftovers.warned || s.leftovers.calculated || s.leftovers.readsCounts
}

// Admit returns [ValueLost] if a statement would read a value that a move or an inspection has lost.
func (s *Session) Admit(server *protocol.Conn, e *sqlscan.Effects) error {
	l, reads := &s.leftovers, e.Flags
	if reads.Has(sqlscan.Opaque) {
		reads |= sqlscan.ReadsInsertID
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
