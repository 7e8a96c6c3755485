// Package proxy forwards MySQL sessions to a server, and moves them when that server is replaced. It knows nothing
// about agents: its owner supplies the [Routes] and announces switchovers.
//
// Start at session.go and command.go. switchover.go holds new transactions, locks.go waits for locks, move.go moves
// one session, and recover.go answers what a crash has interrupted.
// Whether a session can be moved is decided in router/state.
package proxy

import (
	"context"
	"crypto/tls"
	"log/slog"
	"time"

	"ha/api"
	messages "ha/api/routing"
	"ha/internal/hostnames"
)

// Config configures a [Proxy]. Survey, Resolve and Names are optional.
type Config struct {
	// Wait is how long a login or a statement waits for a server before it gets an error.
	Wait           time.Duration
	MaxConnections int
	// MaxPacket is the size in bytes of the largest command that a client may send.
	MaxPacket int
	// ReadFallback sends the read port's sessions to the primary while there is no replica.
	ReadFallback bool
	// ClientTLS is offered to clients.
	ClientTLS *tls.Config
	// ClientsFile, if set, remembers which drivers send their password.
	ClientsFile string
	// Survey asks the named server, as an administrator, for the state that the given sessions cannot see themselves. The
	// result is keyed by connection ID and omits sessions without such state. Survey must fail rather than return an
	// incomplete result. It is not called for servers whose sessions can list their own user variables.
	Survey func(ctx context.Context, server string, sessions []uint32) (map[uint32]HiddenState, error)
	// HideCrashes repeats the statements that a crash has left without effect, and reports a lost transaction as a deadlock.
	HideCrashes bool
	// Resolve asks the named primary what became of a commit on its predecessor. If it is nil, such sessions are closed.
	Resolve func(ctx context.Context, primary string, commit messages.Commit) (messages.Outcome, error)
	// Names has the IP addresses of the servers. It may be nil.
	Names *hostnames.Book
	Log   *slog.Logger
}

// HiddenState is what only an administrator can see of a session.
type HiddenState struct {
	// Locks is true if the session holds any metadata lock, such as a named lock or that of an open HANDLER.
	Locks bool
	// Variables lists the names of the session's user variables.
	Variables []string
}

// Port selects the servers for the clients of a listener.
type Port string

// The kinds of listeners.
const (
	Write Port = "write"
	Read  Port = "read"
)

// Server is a mysqld that sessions can be sent to.
type Server struct {
	Name    string
	Address string // host:port
	// TLS verifies the server. If it is nil, the connection is not encrypted.
	TLS *tls.Config
}

// Routes lists the servers that sessions are sent to.
type Routes struct {
	// Cluster changes when a restored cluster replaces a lost one. Epochs then start again, and all sessions are closed.
	Cluster string
	// Epoch changes with every promotion.
	Epoch uint64
	// Primary is the server that accepts writes, or nil.
	Primary *Server
	// Why explains to clients why Primary is nil.
	Why string
	// Replicas are the servers for the read port.
	Replicas []Server
}

// Stats describes a proxy's sessions. The keys of the Closed maps are short phrases from a fixed list, such as
// "temporary table".
type Stats struct {
	Sessions map[Port]int
	// Waiting counts the sessions that wait for a server or for a switchover.
	Waiting int
	// WithoutPassword counts the sessions that cannot be moved because the router cannot repeat their login.
	WithoutPassword int
	// LockHolders lists the first of the sessions that a switchover would wait for.
	LockHolders []api.LockHolder

	// These count from the start of the proxy.
	Accepted     uint64
	Refused      uint64 // over the connection limit, or no server in time
	FailedLogins uint64
	Moved        uint64
	Closed       map[string]uint64 // sessions that could not be moved, by reason
	Commits      Commits

	// LastChange is the outcome of the latest change of the primary.
	LastChange Change
}

// Commits counts the commits that the failure of a primary has interrupted, by their outcome.
type Commits struct{ Committed, RolledBack, Unknown uint64 }

// Change is what happened to the sessions of a primary that was replaced.
type Change struct {
	// Epoch is the epoch of the new primary, or 0 if the proxy has seen no change.
	Epoch  uint64
	Moved  int
	Closed map[string]int
	// Pending counts the sessions that are neither moved nor closed yet.
	Pending int
}
