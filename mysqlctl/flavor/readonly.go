package flavor

import (
	"context"
	"fmt"
	"time"
)

// ReadOnly makes a server read-only or writable.
type ReadOnly interface {
	// Fence returns the statement that makes the server read-only, for administrators too.
	Fence() string
	// OpenWrites returns the statement that lets clients write.
	OpenWrites() string
	// FenceQueued reports whether one of the given user's sessions is waiting for a lock to set super_read_only.
	FenceQueued(ctx context.Context, q Querier, user string) (bool, error)
	// Blockers returns the sessions that would delay setting super_read_only, longest-running first. It omits
	// the given user's sessions.
	Blockers(ctx context.Context, q Querier, user string) ([]Blocker, error)
	// ReadLockHolders returns the sessions that hold FLUSH TABLES WITH READ LOCK or LOCK TABLES ... READ,
	// except for the given user's sessions.
	ReadLockHolders(ctx context.Context, q Querier, user string) ([]uint64, error)
	// WriteLocally wraps statements so that they run on a read-only server and stay out of the binary log. This
	// turns super_read_only off, so the caller must run the Fence statement afterwards, even after a failure.
	WriteLocally(statements []string) string
	// WriteOffline is like WriteLocally, for a server that no client can reach. It ends by making the
	// server read-only again, unless a statement fails.
	WriteOffline(statements []string) string
}

// Blocker is a session that keeps the server from becoming read-only.
type Blocker struct {
	ID   uint64        `json:"id"`   // the connection ID
	User string        `json:"user"` // user@host
	What string        `json:"what"` // what the session is doing: BlockerTableLock, BlockerCommit or BlockerStatement
	For  time.Duration `json:"for"`
	// Statement is the start of the session's current or last statement, with each value replaced by a ?.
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

// MaxStatement is the longest Blocker.Statement, in characters.
const MaxStatement = 80
