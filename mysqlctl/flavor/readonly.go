package flavor

import (
	"context"
	"fmt"
	"time"
)

// ReadOnly closes a server to writes and opens it again.
type ReadOnly interface {
	// Fence returns the statement that makes the server read-only, for administrators too.
	Fence() string
	// OpenWrites returns the statement that lets clients write.
	OpenWrites() string
	// FenceQueued reports whether user's Fence statement is waiting for its lock.
	FenceQueued(ctx context.Context, q Querier, user string) (bool, error)
	// Blockers returns the sessions that Fence would wait for, longest first, except those of user.
	Blockers(ctx context.Context, q Querier, user string) ([]Blocker, error)
	// ReadLockHolders returns the sessions that hold FLUSH TABLES WITH READ LOCK or LOCK TABLES ... READ,
	// except those of user.
	ReadLockHolders(ctx context.Context, q Querier, user string) ([]uint64, error)
	// WriteLocally wraps statements so that they run on a read-only server and are not logged. The
	// caller must run Fence afterwards, whatever the outcome.
	WriteLocally(statements []string) string
	// WriteOffline is like WriteLocally, for a server that no client can reach. It ends by making the
	// server read-only again, unless a statement fails.
	WriteOffline(statements []string) string
}

// Blocker is a session that keeps the server from becoming read-only.
type Blocker struct {
	ID   uint64        `json:"id"`   // of the connection
	User string        `json:"user"` // user@host
	What string        `json:"what"` // one of the Blocker constants
	For  time.Duration `json:"for"`
	// Statement is the start of the digest of its current or last statement, with a ? for each value.
	Statement string `json:"statement,omitempty"`
}

func (b Blocker) String() string {
	text := fmt.Sprintf("session %d of %s: %s for %s", b.ID, b.User, b.What, b.For.Round(time.Second))
	if b.Statement != "" {
		text += " (" + b.Statement + ")"
	}
	return text
}

// The values of Blocker.What.
const (
	BlockerTableLock = "LOCK TABLES"
	BlockerCommit    = "commit that waits for its acknowledgement"
	BlockerStatement = "statement that runs"
)

// maxStatement is the longest Blocker.Statement, in characters.
const maxStatement = 80
