package flavor

import "context"

// RelayLog protects the relay log of a server that lacks the feature KeepsRelayLog. Such a server discards its
// relay log when a replication thread starts while both are stopped, and when its channel is changed. Both
// threads must be stopped to run the statements that these methods return. For a server with that feature, they
// return none.
type RelayLog interface {
	// ApplyRelayLog returns the statements after which a started applier executes the relay log from a position.
	// They leave the channel in the state ApplierStatus.ByPosition, in which the receiver must not be started.
	ApplyRelayLog(at RelayPosition) []string
	// ResumeByGTID returns the statements after which the receiver asks for the transactions that follow the
	// executed ones. They discard the relay log.
	ResumeByGTID(ctx context.Context, q Querier) ([]string, error)
	// ClearSkipCounter returns the statements after which a started applier skips no events. The receiver may run.
	ClearSkipCounter() []string
	// PositionTable returns the path in the data directory, without an extension, of the table that is truncated
	// whenever the replication position is set. It returns "" if that position cannot be set.
	PositionTable() string
}

// RelayPosition is the place in the relay log at which a transaction begins.
type RelayPosition struct {
	File   string
	Offset int64
	// SourceFile and SourceOffset give the same place in the source's binary log, if it is known.
	SourceFile   string
	SourceOffset int64
}
