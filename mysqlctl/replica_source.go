// This file reads the source of an existing replica, and restores the channel that was used before ha.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"

	"ha/mysqlctl/external"
	"ha/mysqlctl/flavor"
)

// ErrNoGTIDs means that a replica's source does not assign GTIDs.
var ErrNoGTIDs = errors.New("the source does not assign GTIDs to its transactions")

// Origin reads this replica's source and replication credentials from the server's own tables.
func (s *Replica) Origin(ctx context.Context) (Source, error) {
	src, autoPosition, err := s.conn.flavor().SavedSource(ctx, s.conn.read)
	if err != nil || autoPosition { // auto-positioning requires GTIDs
		return src, err
	}
	return src, s.sourceHasGTIDs(ctx, src)
}

// sourceHasGTIDs returns ErrNoGTIDs if the source does not use GTIDs. If the source is unreachable, it
// is assumed to use them if this replica has executed a GTID of any other server.
func (s *Replica) sourceHasGTIDs(ctx context.Context, src Source) error {
	has := false
	f, err := external.Connect(ctx, src)
	if err == nil {
		defer f.Close()
		has, err = f.Flavor().HasGTIDs(ctx, f.Querier())
	} else {
		var st Status
		st, err = s.monitor.Status(ctx)
		has = !st.Executed.Minus(st.Executed.Only(st.ServerUUID)).IsEmpty()
	}
	switch {
	case err != nil:
		return fmt.Errorf("check whether the source uses GTIDs: %w", err)
	case !has:
		return ErrNoGTIDs
	}
	return nil
}

// Rejoin points the channel back at src, with the replication account that this server used before ha took it
// over. Replication resumes when mysqld next starts.
func (s *Replica) Rejoin(ctx context.Context, src Source) error {
	fl := s.conn.flavor()
	for _, statement := range []string{fl.StopReplica(flavor.BothThreads), fl.RestoreChannel(src)} {
		if err := s.conn.execUninterrupted(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}
