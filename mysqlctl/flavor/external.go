package flavor

import (
	"context"

	"ha/mysqlctl/gtid"
)

// External works on a server that no agent manages, during a cutover or a hand-back. Such a server
// may have any settings and plugins, so these methods need only a flavor from [ForVersion].
type External interface {
	// HasGTIDs reports whether the server gives its transactions GTIDs.
	HasGTIDs(ctx context.Context, q Querier) (bool, error)
	// Committed returns everything that the server has committed.
	Committed(ctx context.Context, q Querier) (gtid.Set, error)
	// ActiveSources returns the sources that the server replicates from, as host:port.
	ActiveSources(ctx context.Context, q Querier) ([]string, error)
	// ReplicationError describes the last error of replication, and reports whether it has stopped.
	ReplicationError(ctx context.Context, q Querier) (text string, stopped bool)
	// RequiredAcks returns how many acknowledgements commits wait for, and how many replicas send them.
	// Both are 0 if commits do not wait.
	RequiredAcks(ctx context.Context, q Querier) (acks, replicas int, err error)
	// DisableAcks keeps the server from acknowledging as a replica.
	DisableAcks(ctx context.Context, q Querier, exec Execer) error
	// IsReadOnly reports whether the server refuses writes.
	IsReadOnly(ctx context.Context, q Querier) (bool, error)
	// MakeReadOnly closes the server to all writes. durable reports whether that survives a restart.
	MakeReadOnly(ctx context.Context, exec Execer) (durable bool, err error)
	// MakeWritable undoes MakeReadOnly, even one that failed halfway.
	MakeWritable(ctx context.Context, exec Execer) error
}
