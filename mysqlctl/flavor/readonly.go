package flavor

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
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
	// GlobalLockers returns the sessions that hold or have requested a lock that stops all commits, such as that of
	// FLUSH TABLES WITH READ LOCK, if other clients are waiting for it. It omits the given user's sessions.
	GlobalLockers(ctx context.Context, q Querier, user string) ([]Locker, error)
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

// Locker is a session that holds or has requested a lock. The zero value is a session that cannot be identified.
type Locker struct {
	ID   uint64 // the connection ID
	User string // user@host
}

func (l Locker) String() string {
	if l.ID == 0 {
		return "an unknown session (" + ErrLocksHidden.Error() + ")"
	}
	return fmt.Sprintf("session %d of %s", l.ID, l.User)
}

// AwaitedLockers implements [ReadOnly.GlobalLockers]. The query waiters selects the IDs of the sessions that wait for
// the lock. Only if there are any does it run lockers, which selects an ID and a user. Both take user as their argument.
func AwaitedLockers(ctx context.Context, q Querier, waiters, lockers, user string) ([]Locker, error) {
	waiting, err := q.IDs(ctx, waiters, user)
	if err != nil || len(waiting) == 0 {
		return nil, err
	}
	found, err := Collect(ctx, q, func(rows *sql.Rows, l *Locker) error { return rows.Scan(&l.ID, &l.User) }, lockers, user)
	for _, l := range found { // a session that has requested the lock waits too
		waiting = slices.DeleteFunc(waiting, func(id uint64) bool { return id == l.ID })
	}
	if err != nil || len(waiting) == 0 {
		return nil, err
	}
	if len(found) == 0 && errors.Is(checkLocksVisible(ctx, q), ErrLocksHidden) {
		return []Locker{{}}, nil
	}
	return found, nil
}
