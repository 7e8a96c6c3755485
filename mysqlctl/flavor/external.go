package flavor

import (
	"context"

	"ha/mysqlctl/gtid"
)

// External operates on a server that no agent manages, while data are migrated into or out of the cluster.
// Such a server may have any settings and plugins, so these methods need only the server's version.
type External interface {
	// HasGTIDs reports whether the server gives its transactions GTIDs.
	HasGTIDs(ctx context.Context, q Querier) (bool, error)
	// Committed returns the GTID set of all transactions that the server has committed.
	Committed(ctx context.Context, q Querier) (gtid.Set, error)
	// ActiveSources returns the sources that the server replicates from, as host:port.
	ActiveSources(ctx context.Context, q Querier) ([]string, error)
	// ReplicationError returns the last replication error, and reports whether replication has stopped.
	ReplicationError(ctx context.Context, q Querier) (text string, stopped bool)
	// RequiredAcks returns how many acknowledgements commits wait for, and how many replicas send them.
	// Both are 0 if commits do not wait.
	RequiredAcks(ctx context.Context, q Querier) (acks, replicas int, err error)
	// DisableAcks stops the server from sending semi-sync acknowledgements to its source.
	DisableAcks(ctx context.Context, q Querier, exec Execer) error
	// IsReadOnly reports whether the server refuses writes.
	IsReadOnly(ctx context.Context, q Querier) (bool, error)
	// MakeReadOnly makes the server refuse all writes. durable reports whether the setting survives a restart.
	MakeReadOnly(ctx context.Context, exec Execer) (durable bool, err error)
	// MakeWritable undoes MakeReadOnly, even if MakeReadOnly failed halfway.
	MakeWritable(ctx context.Context, exec Execer) error
}
