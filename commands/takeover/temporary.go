// This file refuses to restart a replica whose applier has temporary tables open.

package takeover

import (
	"context"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl"
)

const (
	// discardTemporary is the name with which --discard accepts the loss of the applier's temporary tables.
	discardTemporary = "temporary_tables"
	// temporaryTimeout is how long a takeover waits for a moment without temporary tables.
	temporaryTimeout = 5 * time.Second
)

// awaitNoTemporaryTables returns an error if the applier has temporary tables open for as long as timeout.
func awaitNoTemporaryTables(ctx context.Context, replica *mysqlctl.Replica, timeout time.Duration) error {
	for deadline := time.Now().Add(timeout); ; {
		open, err := replica.TemporaryTables(ctx)
		switch {
		case err != nil:
			return coded.Failed("count the replica's temporary tables: %w", err)
		case open == 0:
			return nil
		case !time.Now().Before(deadline) || !wait.Sleep(ctx, 50*time.Millisecond):
			return coded.Refused(coded.CodeNotReady,
				"this replica keeps temporary tables (%d) for sessions on its source: a restart would lose them and break replication", open).
				WithHint("nothing has changed: try again when those sessions have ended; binlog_format=ROW on the source prevents new ones. "+
					"If the tables are no longer used: ha takeover --discard %s", discardTemporary)
		}
	}
}

// withoutTemporaryTables calls shutDown once the applier has stopped with no temporary table open.
func withoutTemporaryTables(ctx context.Context, server mysqlctl.Config, shutDown func() error) error {
	s, err := mysqlctl.Inspect(ctx, server)
	if err != nil {
		return coded.Failed("log in to mysqld: %w", err)
	}
	defer s.Connections.Close()
	if err := awaitNoTemporaryTables(ctx, s.Replica, temporaryTimeout); err != nil {
		return err
	}
	return s.Replica.WithApplierStopped(ctx, func() error {
		if err := awaitNoTemporaryTables(ctx, s.Replica, 0); err != nil {
			return err
		}
		return shutDown()
	})
}
