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
	// ReadOnlyRules describes what MakeReadOnly needs and does, for an operator.
	ReadOnlyRules() ReadOnlyRules
	// ExemptAccounts returns the accounts that could still write after MakeReadOnly, as 'user'@'host'. It leaves
	// out the session's own account, locked accounts and the administrators of the server's own host.
	ExemptAccounts(ctx context.Context, q Querier) ([]string, error)
	// MakeReadOnly makes the server refuse all writes. When it returns, no write is in progress.
	MakeReadOnly(ctx context.Context, q Querier, exec Execer) error
	// MakeWritable undoes MakeReadOnly, even if MakeReadOnly failed halfway.
	MakeWritable(ctx context.Context, q Querier, exec Execer) error
	// CountsApplied reports whether Committed includes the transactions that the server applies as a replica.
	CountsApplied(ctx context.Context, q Querier) (bool, error)
	// StartFollowing runs statements that create and start a channel, after MakeReadOnly. Replication begins
	// after the server's last transaction.
	StartFollowing(ctx context.Context, q Querier, exec Execer, statements ...string) error

	// ShowsChanges reports whether ChangedVariables and VolatileState work on a server with these global variables.
	ShowsChanges(variables map[string]string) bool
	// ValidationOptions returns the options with which mysqld checks its other options and exits, or nil if it cannot.
	ValidationOptions() []string
	// Applied returns what a replica has recorded about the transactions that it has applied. It returns
	// nil if Committed always holds them all.
	Applied(ctx context.Context, q Querier) (*Applied, error)
	// PositionAt returns the latest transaction of each domain at a place in the server's binary log.
	PositionAt(ctx context.Context, q Querier, file string, offset int64) (gtid.Set, error)
	// RecordApplied returns the statements that make a stopped replica continue by GTID after the transactions
	// in all. If restartLog is true, they also replace the binary log with an empty one that begins after all.
	RecordApplied(all gtid.Set, restartLog bool) []string
}

// ReadOnlyRules describes how a server that no agent manages is made read-only.
type ReadOnlyRules struct {
	// Variable is the variable that makes the server read-only, and Durable reports whether it survives a restart.
	Variable string
	Durable  bool
	// EndsSessions reports whether all clients are disconnected.
	EndsSessions bool
	// Privileges lists the global privileges without which the server would only seem to be read-only.
	Privileges []string
	// Undo holds the statements with which an operator makes the server writable.
	Undo string
}

// Applied is a replica's own record of the transactions that it has applied.
type Applied struct {
	// Logged is the result of Committed. Logs reports whether it grows with each applied transaction.
	Logged gtid.Set
	Logs   bool
	// Latest holds the last applied transaction of each domain. It is not reliable if File is set.
	Latest gtid.Set
	// File and Offset are the place in the source's binary log, if the replica does not replicate by GTID.
	File   string
	Offset int64
	// Channels lists the names of the channels other than the default one.
	Channels []string
}
