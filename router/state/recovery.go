// This file decides what can be done for a command or a transaction whose server has failed.

package state

import (
	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
	"ha/router/sqlscan"
)

// Recovery is a way to answer a command that the server has not answered.
type Recovery int

// The ways to recover.
const (
	// Impossible means that the client must see a lost connection.
	Impossible Recovery = iota
	// Repeat means that the command had no effect. If its transaction had done any work, it gets [ErrTransactionLost] instead.
	Repeat
	// RepeatReadOnly is like Repeat, if the command succeeds in a read-only transaction.
	RepeatReadOnly
	// Resolve means that the command has committed either the whole transaction or nothing.
	Resolve
)

// Interrupt notes a command that was sent and not answered.
func (s *Session) Interrupt(e *sqlscan.Effects) {
	s.dismissLoss(e, false)
	s.noteSent(e)
	if e.Kind == sqlscan.Batch && s.defersCommit() { // it is never repeated
		s.status |= mysql.SERVER_STATUS_IN_TRANS
		s.apply(onWrite)
	}
	s.noteUnfinishedCall(e)
	s.locks.inexact = s.locks.inexact || s.takesLockEarly(e)
}

// Recovery returns how to answer the interrupted command. The answer is final once the next primary's catalog has been
// consulted and [Session.Explained] is true.
func (s *Session) Recovery(e *sqlscan.Effects) Recovery {
	t := &s.transaction
	commits := s.mayCommit(e, t.used.traits)
	switch {
	case commits && (e.Kind == sqlscan.Commit || e.Kind == sqlscan.Write) && t.atomic() && s.logsNormally():
		return Resolve
	case commits:
		return Impossible
	case e.Kind == sqlscan.Read && !s.defersCommit() && len(e.Refs) > 0:
		return RepeatReadOnly
	}
	return Repeat
}

// MayHaveCommitted reports whether the interrupted command may have committed rows.
func (s *Session) MayHaveCommitted(e *sqlscan.Effects) bool {
	t := &s.transaction
	hasRows := t.mayHaveWritten() || mayWrite(e) || e.Kind == sqlscan.Commit
	return hasRows && s.mayCommit(e, t.used.traits)
}

// Resolved notes the outcome of an interrupted commit. What is left is an empty transaction for the COMMIT to end, or a
// lost one.
func (s *Session) Resolved(committed bool) {
	if committed {
		s.apply(onCommitted)
	} else {
		s.apply(onRolledBack)
	}
	s.transaction.forgetObjects()
	s.pending = false
	s.status |= mysql.SERVER_STATUS_IN_TRANS
}

// EndCommitted commits that empty transaction, which leaves the session as its own COMMIT would have.
func (s *Session) EndCommitted(server Server) error {
	replies, err := server.Do(protocol.Query("COMMIT"))
	if err == nil {
		s.RecordStatement(&sqlscan.Effects{Kind: sqlscan.Commit}, &replies[0])
	}
	return err
}

// ObstacleAfterRollback is like [Session.Obstacle], if the open transaction may be given up.
func (s *Session) ObstacleAfterRollback() Reason {
	if !s.canMoveTransaction() {
		return s.Obstacle()
	}
	return s.obstacle(s.resources())
}

// noteOwnEnd notes the answer to a COMMIT or ROLLBACK of the router's own.
func (s *Session) noteOwnEnd(r *protocol.Reply) {
	s.pending = false
	s.transaction.opening = nil
	s.track(r)
}

// EndReadOnly ends the transaction in which a read was repeated, after the read has been recorded.
func (s *Session) EndReadOnly(server Server) error {
	replies, err := server.Do(protocol.Query("COMMIT AND NO CHAIN NO RELEASE"))
	if err != nil {
		return err
	}
	s.noteOwnEnd(&replies[0])
	s.leftovers.lost |= sqlscan.ReadsRowCount
	if s.leftovers.warned && !s.dialect.KeepsWarnings {
		s.leftovers.lost |= sqlscan.ReadsWarnings
	}
	return nil
}
