// Package raftnode runs one member of the Raft group: hashicorp/raft with a store, a transport over the agent's port,
// and watchdogs. The caller decides which members to add, promote or remove. It also handles a full, hung, damaged or
// restored Raft store, and rewrites the store after a lost quorum. Start at node.go.
//
// The contents of the replicated state, and all decisions about MySQL, are in raftfsm.
package raftnode

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/raft"
)

var (
	// ErrNotLeader means that this node is not the leader and nothing was written. See [Node.Leader].
	ErrNotLeader = errors.New("not the Raft leader")
	// ErrOutcomeUnknown means that the command may or may not commit: leadership was lost or is
	// being transferred, or the call timed out. Check the state before retrying.
	ErrOutcomeUnknown = errors.New("outcome unknown")
	// ErrLocked means that another process has the store open.
	ErrLocked = errors.New("the Raft store is in use by another process")
	// ErrIncomplete means that parts of the Raft directory are missing.
	ErrIncomplete = errors.New("the Raft directory is incomplete")
)

// Timing holds Raft's timeouts. A zero field takes the default. The defaults tolerate a 300 ms round
// trip, and a lost packet on a busy CPU. They favor a stable leader over a fast election, because the
// leader is kept off the primary's host, so MySQL clients seldom have to wait for an election.
type Timing struct {
	Heartbeat time.Duration // a follower starts an election after 1 to 2 times this long without contact; default 600 ms
	Election  time.Duration // a candidate that did not win tries again after 1 to 2 times this long; default 600 ms, at least Heartbeat
	Lease     time.Duration // a leader that reaches no majority for this long steps down; default 600 ms, at most Heartbeat
	Commit    time.Duration // followers learn of a commit within 1 to 2 times this long; default 400 ms, as agents get their orders directly
	RPC       time.Duration // an unresponsive peer is redialed after this long; default 1 s
	DiskCheck time.Duration // a leader tests its disk with a write about this often; default 600 ms
	DiskMute  time.Duration // if the disk test takes longer, the leader stops sending, to force an election; default 2 s
	DiskBound time.Duration // if the disk test takes longer, the process exits; default 5 s, because a busy shared disk can stall for 2 s
}

func (t Timing) withDefaults() Timing {
	return Timing{
		Heartbeat: cmp.Or(t.Heartbeat, 600*time.Millisecond),
		Election:  cmp.Or(t.Election, 600*time.Millisecond),
		Lease:     cmp.Or(t.Lease, 600*time.Millisecond),
		Commit:    cmp.Or(t.Commit, 400*time.Millisecond),
		RPC:       cmp.Or(t.RPC, time.Second),
		DiskCheck: cmp.Or(t.DiskCheck, 600*time.Millisecond),
		DiskMute:  cmp.Or(t.DiskMute, 2*time.Second),
		DiskBound: cmp.Or(t.DiskBound, 5*time.Second),
	}
}

// Config configures [Open]. All fields are required unless noted.
type Config struct {
	// Dir holds raft.db, the snapshots and the node id ([LoadOrCreateID]).
	Dir string
	// ID is the node id from Dir.
	ID string
	// Addr is the host:port by which peers reach this node.
	Addr string
	// FSM is the replicated state. [Open] may call Apply and Restore on it.
	FSM raft.FSM
	// Listener accepts connections from peers. [Node.Shutdown] closes it.
	Listener net.Listener
	// Dial opens a connection to a peer (host:port).
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Resolve returns a node's current address. If it is nil or does not know the node, the address
	// in the Raft configuration is used.
	Resolve func(id string) (addr string, ok bool)
	// Fatal is called at most once, in its own goroutine, when the process must exit because this
	// node would block the Raft group, for example if the leader's disk hangs or the store cannot be written.
	Fatal func(reason error)
	// Marks are files outside Dir, ideally on other file systems, that record the store's term and last index.
	// If one of them is ahead of the store, the store was restored from a copy, and [Open] returns [ErrOldStore].
	Marks []MarkFile
	// Logger receives Raft's log. Each warning is logged at most once a minute, and other messages at debug level. May be nil.
	Logger *slog.Logger
	// Timing overrides the default timeouts.
	Timing Timing
	// ProbeDisk, for tests, replaces the disk probe: a write and fdatasync of a scratch file in Dir.
	ProbeDisk func() error
}

const (
	// Take a snapshot every 1024 entries, which is cheap because the state is small. Keep 1024 older entries, so
	// that a lagging follower can catch up without a snapshot.
	snapshotThreshold = 1024
	trailingLogs      = 1024
	snapshotsKept     = 2
)

func (c Config) raftConfig() *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(c.ID)
	rc.HeartbeatTimeout = c.Timing.Heartbeat
	rc.ElectionTimeout = c.Timing.Election
	rc.LeaderLeaseTimeout = c.Timing.Lease
	rc.CommitTimeout = c.Timing.Commit
	rc.SnapshotThreshold = snapshotThreshold
	rc.TrailingLogs = trailingLogs
	rc.ShutdownOnRemove = false // Raft would shut down only a removed leader, so the caller handles the removal of any node
	rc.NoLegacyTelemetry = true
	// Open has already restored the snapshot and the committed entries; see replay.
	rc.NoSnapshotRestoreOnStart = true
	rc.Logger = newLogger(c.Logger, slog.LevelWarn)
	return rc
}

func (c Config) withDefaults() Config {
	c.Timing = c.Timing.withDefaults()
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Fatal == nil {
		c.Fatal = func(error) {}
	}
	return c
}
