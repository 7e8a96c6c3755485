package flavor

import (
	"context"
	"time"

	"ha/mysqlctl/gtid"
)

// GTIDs reads and changes the sets of transactions that a server holds.
type GTIDs interface {
	// Executed returns the executed set.
	Executed(ctx context.Context, q Querier) (gtid.Set, error)
	// History returns the executed set, and the part of it that is no longer in the binary log.
	History(ctx context.Context, q Querier) (executed, purged gtid.Set, err error)
	// Position reads the received set and then the executed set. It also counts the running receivers.
	Position(ctx context.Context, q Querier) (pos Position, receivers int, err error)
	// WaitExecuted returns when the set is executed or the timeout is over. A timeout is no error.
	WaitExecuted(ctx context.Context, q Querier, set gtid.Set, timeout time.Duration) error
	// AddExecuted marks transactions as executed without logging anything.
	AddExecuted(ctx context.Context, exec Execer, missing gtid.Set) error
	// CommitEmpty commits an empty transaction for each of the GTIDs.
	CommitEmpty(ctx context.Context, commit Execer, gtids []string) error
}

// Position is what a server has received and what it has executed.
type Position struct {
	Executed   gtid.Set `json:"executed"`
	Received   gtid.Set `json:"received"`
	ServerUUID string   `json:"server_uuid"`
}

// All returns everything that the server holds: executed and received.
func (p Position) All() gtid.Set { return p.Executed.Union(p.Received) }
