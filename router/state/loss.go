// This file reports a transaction that has ended with its server as a deadlock.

package state

import (
	"fmt"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/catalog"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

// ErrTransactionLost is what a client gets in place of a lost connection. Retry loops know its number and its first words.
var ErrTransactionLost = &protocol.Error{Code: mysql.ER_LOCK_DEADLOCK, State: "40001",
	Message: "Deadlock found when trying to get lock; try restarting transaction [" + protocol.RouterPrefix + "rolled back by a change of server]"}

// A session that goes on writing without a rollback is closed once it has exceeded both limits.
const (
	maxRefusals = 10
	maxRefusing = 2 * time.Second
)

var errNotRolledBack = protocol.Errorf(mysql.ER_ABORTING_CONNECTION,
	"the session was closed because it went on after error 1213 without a ROLLBACK; this statement was not run")

// refusals counts the errors that a lost transaction has got.
type refusals struct {
	count int
	since time.Time // of the first
}

// awaitsRollback reports whether the client has yet to end a lost transaction.
func (t *transaction) awaitsRollback() bool { return t.is(lossPhases...) && !t.is(aborted) }

// belongsToLoss reports whether a statement gets the error. The client may ignore the first one, or its driver may have
// queued more statements. So that no part of the transaction is committed, all of its writes get the error too.
func (s *Session) belongsToLoss(e *sqlscan.Effects) bool {
	t := &s.transaction
	told := t.is(refusing, refusingImplicit)
	switch {
	case !t.awaitsRollback():
		return t.is(aborted) && e.Has(sqlscan.Commits)
	case e.Has(sqlscan.RollsBack), e.Has(sqlscan.Begins) && told:
		return false
	case s.catalog.anyHas(e.Refs, catalog.Writes), s.enablesAutocommit(e):
		return true
	case told:
		return e.Kind != sqlscan.Read && e.Kind != sqlscan.Setting
	case e.Kind == sqlscan.Setting: // a driver may send these by itself
		return len(e.Refs) > 0 || e.Has(sqlscan.SetsAutocommit|sqlscan.SetsNextTransaction)
	}
	return true
}

func (s *Session) enablesAutocommit(e *sqlscan.Effects) bool {
	return !s.autocommit() && e.Has(sqlscan.MayEnableAutocommit)
}

// reportLoss returns [ErrTransactionLost] for a statement of a lost transaction, and leaves the server as a deadlock would.
func (s *Session) reportLoss(server Server, e *sqlscan.Effects) error {
	if !s.belongsToLoss(e) {
		return nil
	}
	t := &s.transaction
	if t.is(lost, lostImplicit, lostWrite) {
		t.refusals = refusals{since: time.Now()}
	}
	if s.enablesAutocommit(e) {
		return OpenTransaction // a client that ignored a failed SET would never commit its later writes
	}
	if t.refusals.count >= maxRefusals && time.Since(t.refusals.since) > maxRefusing {
		return errNotRolledBack
	}
	answer := ErrTransactionLost
	replies, err := server.Do(protocol.Query("ROLLBACK AND NO CHAIN NO RELEASE"), // the second is for SHOW WARNINGS
		protocol.Query(fmt.Sprintf("SIGNAL SQLSTATE '%s' SET MYSQL_ERRNO=%d,MESSAGE_TEXT='%s'", answer.State, answer.Code, answer.Message)))
	if len(replies) == 0 || replies[0].Err != nil {
		return err
	}
	s.noteOwnEnd(&replies[0])
	s.leftovers.record(&sqlscan.Effects{}, &replies[1], false)
	t.refusals.count++
	s.apply(s.refusalEvent(e))
	return answer
}

func (s *Session) refusalEvent(e *sqlscan.Effects) event {
	switch {
	case e.Has(sqlscan.Begins), e.Kind == sqlscan.Savepoint:
		return onRefusedBegin
	case e.Kind == sqlscan.Commit:
		return onRefusedCommit
	case e.Kind == sqlscan.Write, e.Kind == sqlscan.Batch && s.catalog.anyHas(e.Refs, catalog.Writes):
		return onRefusedWrite
	}
	return onRefusedOther
}

// endsLoss reports whether a statement that was admitted shows that the client has left a lost transaction.
func (s *Session) endsLoss(e *sqlscan.Effects) bool {
	t := &s.transaction
	disablesAutocommit := s.autocommit() && e.Has(sqlscan.SetsAutocommit) && !e.Has(sqlscan.MayEnableAutocommit)
	if disablesAutocommit || e.Has(sqlscan.RollsBack|sqlscan.Begins) {
		return t.is(lossPhases...)
	}
	works := e.Kind != sqlscan.Setting || len(e.Refs) > 0
	return works && t.is(aborted)
}

// dismissLoss ends a lost transaction if a statement does. ran is false if the statement has failed or was not answered.
func (s *Session) dismissLoss(e *sqlscan.Effects, ran bool) {
	counts := ran || s.transaction.is(aborted)
	if counts && s.endsLoss(e) {
		s.apply(onDismiss)
		s.noteStatus()
	}
}
