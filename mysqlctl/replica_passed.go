// This file logs the GTID of a last transaction that changed nothing on the replica, before a promotion or a change of
// source.

package mysqlctl

import (
	"context"
	"fmt"
	"time"
)

// logPassedTimeout limits LogPassed, which a client's read lock could block.
const logPassedTimeout = time.Second

// LogPassed makes sure that the binary log has the GTID of the last transaction that the applier has passed. MariaDB
// does not log a transaction that changes nothing on a replica, and forgets its GTID with the next one. If that comes
// from another primary, the server would lack the GTID forever. The server must be sealed and drained.
func (s *Replica) LogPassed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, logPassedTimeout)
	defer cancel()
	statements, err := s.conn.flavor().LogPassed(ctx, s.conn.read)
	if err == nil && len(statements) > 0 {
		err = s.disableSemiSyncSource(ctx)
	}
	for _, statement := range statements {
		if err == nil {
			err = s.conn.exec(ctx, statement)
		}
	}
	if err != nil {
		return fmt.Errorf("log the GTID of the last transaction that was applied: %w", err)
	}
	return nil
}
