package flavor

import (
	"context"
	"time"
)

// SemiSync controls the source side of semi-synchronous replication.
type SemiSync interface {
	// SourceStatus returns the settings and whether commits wait. It omits the counters.
	SourceStatus(ctx context.Context, q Querier) (SourceStatus, error)
	// RequireAcks makes commits wait, without a timeout and before they become visible, for k
	// acknowledgements. With k = 0 they do not wait. It runs no statement if nothing has to change.
	RequireAcks(ctx context.Context, q Querier, exec Execer, k int) error
	// Poison keeps every commit, waiting or new, from being acknowledged, until RequireAcks undoes it.
	// It must not need a lock that a waiting commit holds.
	Poison(ctx context.Context, q Querier, exec Execer) error
	// TrackingSetup returns the first statement of a session that learns the GTID of each commit.
	TrackingSetup() string
	// CommitEvidence returns whether a GTID is executed, and how the server waits for acknowledgements.
	CommitEvidence(ctx context.Context, q Querier, gtid string) (CommitEvidence, error)
	// NewestDump returns the ID of the newest dump thread that started within the given time, or 0.
	NewestDump(ctx context.Context, q Querier, within time.Duration) (uint64, error)
	// DumpSessions returns the sessions of the replica with this UUID, and all sessions of account
	// unless that is empty.
	DumpSessions(ctx context.Context, q Querier, replicaUUID, account string) ([]uint64, error)
	// ReceivingAgents counts the sessions that have set [AcksFor].
	ReceivingAgents(ctx context.Context, q Querier) (int, error)
}

// AcksFor is the user variable in which an agent that receives the binary log names the server that
// it acknowledges for. The agent uses a UUID of its own, because a source accepts each only once.
const AcksFor = "ha_acks_for"

// SourceStatus is the source side of semi-sync.
type SourceStatus struct {
	Plugin       bool  `json:"plugin"`  // the plugin is loaded
	Enabled      bool  `json:"enabled"` // the system variable
	On           bool  `json:"on"`      // the status variable: commits do wait
	WaitForCount int   `json:"wait_for_count"`
	Clients      int   `json:"clients"` // lags by up to a second, unlike Status.DumpThreads
	NoTx         int64 `json:"no_tx"`   // commits that ended without acknowledgements since the start
	YesTx        int64 `json:"yes_tx"`
	WaitSessions int   `json:"wait_sessions"` // heads of the commit queue only, unlike Status.Waiting
	// Lenient means that a setting lets commits end, or become visible, without acknowledgements.
	Lenient bool `json:"lenient,omitempty"`
}

// Enforced reports whether no commit ends or becomes visible before it is acknowledged.
func (s SourceStatus) Enforced() bool { return s.On && !s.Lenient }

// CommitEvidence is read before and after a commit to prove that it was acknowledged.
type CommitEvidence struct {
	Executed  bool
	Enabled   bool  // commits are configured to wait
	On        bool  // they do wait
	Fallbacks int64 // how often the server has stopped waiting
	Acks      int   // how many acknowledgements a commit waits for
}
