// This file keeps the agent's log from getting ahead of mysqld within a change to a nontransactional table.

package acks

import (
	"context"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// maxReceivedPoll is the longest delay between two queries of awaitReceived.
const maxReceivedPoll = 100 * time.Millisecond

// awaitReceived waits until mysqld has received a transaction, or the agent stops receiving. It returns all that mysqld has.
//
// mysqld applies a transaction while it arrives, and cannot roll back a part of a MyISAM statement. If it then fetched that
// statement from the agent's log, MariaDB would apply the part twice, and MySQL would skip the rest.
func (s *Server) awaitReceived(ctx context.Context, tx *binlog.TxHeader) (gtid.Set, error) {
	want, err := gtid.Parse(tx.String())
	for began := time.Now(); err == nil; {
		if pos, err := s.md.Replica.Position(ctx); err == nil && want.Ahead(pos.All()).IsEmpty() {
			return pos.All(), nil
		}
		err = wait.For(ctx, min(catchUpPoll+time.Since(began)/10, maxReceivedPoll))
	}
	return gtid.Set{}, err
}
