// This file reports a transaction that has ended with its server as a deadlock.

package state

import (
	"fmt"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/catalog"
	"ha/router/protocol"
	"ha/router/sqlscan"
)

// ErrTransactionLost is what a client gets in place of a lost connection. Retry loops know its number and its first words.
var ErrTransactionLost = &protocol.Error{Code: mysql.ER_LOCK_DEADLOCK, State: "40001",
	Message: "Deadlock found when trying to get lock; try restarting transaction [" + protocol.RouterPrefix + "rolled back by a change of server]"}

// maxRefusals ends a session that goes on writing without a rollback.
const maxRefusals = 10

// loss is a lost transaction that its client has not ended yet. The client may ignore the error, or its driver may have
// queued more statements. So that no part of the transaction is committed, all of its writes get the error too.
type loss struct {
	open     bool
	refusals int
}

// belongsToLoss reports whether a statement gets the error.
func (s *Session) belongsToLoss(e *sqlscan.Effects) bool {
	first := s.loss.refusals == 0
	switch {
	case !s.loss.open, e.Has(sqlscan.RollsBack):
		return false
	case s.catalog.traitsOf(e.Refs).Has(catalog.Writes), e.Has(sqlscan.SetsAutocommit) && !s.autocommit():
		return true
	case e.Kind == sqlscan.Setting: // a driver may send these by itself
		return first && (len(e.Refs) > 0 || e.Has(sqlscan.SetsAutocommit|sqlscan.SetsNextTransaction))
	}
	return first || e.Kind != sqlscan.Read && !e.Has(sqlscan.Begins)
}

// reportLoss returns [ErrTransactionLost] for a statement of a lost transaction, and leaves the server as a deadlock would.
func (s *Session) reportLoss(server Server, e *sqlscan.Effects) error {
	if !s.belongsToLoss(e) {
		return nil
	}
	if s.loss.refusals == maxRefusals {
		return OpenTransaction
	}
	lost := ErrTransactionLost
	replies, err := server.Do(protocol.Query("ROLLBACK AND NO CHAIN NO RELEASE"), // the second is for SHOW WARNINGS
		protocol.Query(fmt.Sprintf("SIGNAL SQLSTATE '%s' SET MYSQL_ERRNO=%d,MESSAGE_TEXT='%s'", lost.State, lost.Code, lost.Message)))
	if len(replies) == 0 || replies[0].Err != nil {
		return err
	}
	s.track(&replies[0], "")
	s.leftovers.record(&sqlscan.Effects{}, &replies[1], false)
	// Without autocommit, a client may repeat its writes without a rollback, and none is committed before it says so.
	if s.loss.refusals++; e.Kind == sqlscan.Commit || e.Kind == sqlscan.Write && (s.transaction.single || !s.autocommit()) {
		s.loss = loss{}
	}
	s.transaction = transaction{}
	return lost
}

// endsLoss reports whether a statement that was admitted shows that the client has left the transaction.
func endsLoss(e *sqlscan.Effects) bool {
	return e.Has(sqlscan.RollsBack | sqlscan.Begins | sqlscan.SetsAutocommit)
}
