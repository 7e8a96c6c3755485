package flavor

import (
	"context"
	"time"

	"ha/mysqlctl/gtid"
)

// GTIDs reads and changes the sets of transactions that a server holds.
type GTIDs interface {
	// Executed returns the server's gtid_executed.
	Executed(ctx context.Context, q Querier) (gtid.Set, error)
	// Committing returns gtid_executed, and the part of it that the applier has logged but not yet committed.
	Committing(ctx context.Context, q Querier) (executed, committing gtid.Set, err error)
	// Interrupted returns the last transactions that a stopped applier has logged, if it has not recorded them as applied.
	Interrupted(ctx context.Context, q Querier) (gtid.Set, error)
	// LogPassed returns the statements that add to the binary log of a sealed and drained replica the GTIDs that
	// it has executed without logging them, and would forget.
	LogPassed(ctx context.Context, q Querier) ([]string, error)
	// History returns gtid_executed and gtid_purged, the transactions that are no longer in the binary log.
	History(ctx context.Context, q Querier) (executed, purged gtid.Set, err error)
	// Position returns the received and executed GTID sets, read in that order, and the number of running receivers.
	Position(ctx context.Context, q Querier) (pos Position, receivers int, err error)
	// WaitExecuted waits until the server has executed set, or until the timeout. A timeout is not an error.
	WaitExecuted(ctx context.Context, q Querier, set gtid.Set, timeout time.Duration) error
	// AddExecuted adds the missing GTIDs to gtid_executed without writing to the binary log.
	AddExecuted(ctx context.Context, exec Execer, missing gtid.Set) error
	// CommitEmpty commits an empty transaction for each of the GTIDs.
	CommitEmpty(ctx context.Context, commit Execer, gtids []string) error
}

// Position holds the GTID sets that a server has received and executed.
type Position struct {
	Executed   gtid.Set `json:"executed"`
	Received   gtid.Set `json:"received"`
	ServerUUID string   `json:"server_uuid"`
	// Partial means that the relay log may hold more than Received. It is never set while the receiver runs.
	Partial bool `json:"-"`
}

// All returns the GTIDs of all transactions that the server has executed or received.
func (p Position) All() gtid.Set { return p.Executed.Union(p.Received) }

// ReadSet returns the GTID set that a query selects.
func ReadSet(ctx context.Context, q Querier, query string) (gtid.Set, error) {
	var text string
	if err := q.One(ctx, []any{&text}, query); err != nil {
		return gtid.Set{}, err
	}
	return gtid.Parse(text)
}
