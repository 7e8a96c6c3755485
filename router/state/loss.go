// This file reports a transaction that has ended with its server as a deadlock.

package state

import (
	"fmt"
	"slices"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/router/protocol"
	"ha/router/sqlscan"
)

// ErrTransactionLost is what a client gets in place of a lost connection. Retry loops know its number and its first words.
var ErrTransactionLost = &protocol.Error{Code: mysql.ER_LOCK_DEADLOCK, State: "40001",
	Message: "Deadlock found when trying to get lock; try restarting transaction [" + protocol.RouterPrefix + "rolled back by a change of server]"}

const (
	// queueGap is the longest pause before a write that the driver had queued behind the statement that got the error.
	queueGap = 50 * time.Millisecond
	// maxRefusals ends a session that neither pauses nor rolls back.
	maxRefusals = 1000
)

// loss is how far the client has learned of it.
type loss struct {
	// due is true while an empty transaction is open in its place, because some drivers omit COMMIT if the status shows none.
	due bool
	// wrote is true if writes were lost.
	wrote bool
	// refusals counts the errors so far. refusedAt is the time of the last, if more of the transaction may follow.
	refusals  int
	refusedAt time.Time
}

// refuses reports whether a statement gets the error. A driver might swallow that of a SET or SHOW of its own.
func (l *loss) refuses(e *sqlscan.Effects) bool {
	switch {
	case !l.due && (l.refusedAt.IsZero() || time.Since(l.refusedAt) > queueGap), e.Kind == sqlscan.Rollback:
		return false
	case e.Has(sqlscan.SetsAutocommit | sqlscan.SetsNextTransaction):
		return l.due || e.Kind != sqlscan.Setting
	case e.Kind == sqlscan.Setting:
		return l.refusals == 0 && len(e.Refs) > 0
	case e.Kind == sqlscan.Read || e.Kind == sqlscan.Begin:
		return l.refusals == 0
	}
	return true
}

// reportLoss returns [ErrTransactionLost] for a statement of a lost transaction.
//
// Applications do not expect a deadlock at a read or a savepoint, and may ignore it. The transaction then stays lost, so that
// its next write or its COMMIT fails too. Writes that follow at once also fail, because they would be committed one by one.
func (s *Session) reportLoss(server Server, e *sqlscan.Effects) error {
	l, lost := &s.loss, ErrTransactionLost
	if !l.refuses(e) {
		return nil
	}
	if l.refusals == maxRefusals {
		return OpenTransaction
	}
	commands := [][]byte{ // for SHOW WARNINGS
		protocol.Query(fmt.Sprintf("SIGNAL SQLSTATE '%s' SET MYSQL_ERRNO=%d,MESSAGE_TEXT='%s'", lost.State, lost.Code, lost.Message))}
	unexpected := e.Kind == sqlscan.Read || e.Has(sqlscan.UsesSavepoint) || e.Kind == sqlscan.Setting && !e.Has(sqlscan.SetsAutocommit|sqlscan.SetsNextTransaction)
	stays := l.due && l.wrote && unexpected
	if !stays {
		commands = slices.Insert(commands, 0, protocol.Query("ROLLBACK AND NO CHAIN NO RELEASE"))
	}
	replies, err := server.Do(commands...)
	if len(replies) == 0 {
		return err
	}
	s.leftovers.record(&sqlscan.Effects{}, &replies[len(replies)-1], false)
	if l.refusals++; stays {
		return lost
	}
	s.track(&replies[0], "")
	if l.due, l.refusedAt = false, time.Now(); !s.autocommit() || e.Kind == sqlscan.Commit || s.transaction.single {
		*l = loss{}
	}
	s.transaction = transaction{}
	return lost
}
