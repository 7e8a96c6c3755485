package flavor

import (
	"context"
	"time"

	"ha/mysqlctl/gtid"
)

// SemiSync controls the source side of semi-synchronous replication.
type SemiSync interface {
	// SourceStatus returns the semi-sync settings, and whether commits wait for acknowledgements. It omits the counters.
	SourceStatus(ctx context.Context, q Querier) (SourceStatus, error)
	// RequireAcks makes each commit wait for k acknowledgements before it becomes visible, with no timeout.
	// With k = 0, commits do not wait. It runs no statement if the settings are already correct.
	RequireAcks(ctx context.Context, q Querier, exec Execer, k int) error
	// Poison blocks all waiting and new commits by requiring more acknowledgements than can arrive, until
	// RequireAcks is called. An implementation must not need any lock that a waiting commit holds.
	Poison(ctx context.Context, q Querier, exec Execer) error
	// TrackingSetup returns the setup statement for a session to which the server reports the GTID of each commit.
	TrackingSetup() string
	// CommitEvidence returns the server's semi-sync state, and whether the server has executed the given GTID.
	CommitEvidence(ctx context.Context, q Querier, gtid string) (CommitEvidence, error)
	// HeldByReplica reports whether a semi-sync replica had the server's whole binary log when it connected. setup is
	// the statement that makes a session a semi-sync replica. A server with the feature LogsBehindWaiters reports false.
	HeldByReplica(ctx context.Context, q Querier) (setup string, held bool, err error)
	// NewestDump returns the connection ID of the newest binlog dump thread that started within the given time, or 0.
	NewestDump(ctx context.Context, q Querier, within time.Duration) (uint64, error)
	// DumpSessions returns the sessions through which the replica with this UUID reads the binary log. If
	// account is not empty, it also returns all sessions of that account.
	DumpSessions(ctx context.Context, q Querier, replicaUUID, account string) ([]uint64, error)
	// ReceivingAgents counts the agents that are connected to receive the binary log.
	ReceivingAgents(ctx context.Context, q Querier) (int, error)
	// DescribeSource returns what an agent must know before it receives a server's binary log. row runs a query, which
	// needs no privilege, and returns the values of its only row.
	DescribeSource(row func(query string) ([]string, error)) (SourceInfo, error)
}

// SourceInfo describes a server to an agent that is about to receive its binary log.
type SourceInfo struct {
	UUID      string
	Executed  gtid.Set
	Purged    gtid.Set // empty without the feature ReportsPurged
	Encrypted bool     // the server encrypts its binary log, although it sends it in clear
}

// On MariaDB, an agent registers as a replica whose host name is the UUID for which it receives, with one of these
// suffixes. User variables cannot serve for that, because a server without performance_schema does not show them.
const (
	AckingAgentSuffix  = ".acks.ha.invalid"
	ReadingAgentSuffix = ".reads.ha.invalid"
)

// AcksFor is a MySQL user variable that an agent sets to its server's UUID when it receives the binary log on behalf
// of that server. The agent cannot connect under that UUID, because a source allows only one connection per UUID.
const AcksFor = "ha_acks_for"

// LastGTID is the session variable through which a server reports the GTID of a commit, if it has no tracker for GTIDs.
const LastGTID = "last_gtid"

// SourceStatus holds a server's settings and counters as a semi-sync source.
type SourceStatus struct {
	Plugin       bool  `json:"plugin"`  // the plugin is loaded
	Enabled      bool  `json:"enabled"` // the system variable rpl_semi_sync_source_enabled is ON
	On           bool  `json:"on"`      // the status variable is ON, so commits really wait for acknowledgements
	WaitForCount int   `json:"wait_for_count"`
	Clients      int   `json:"clients"` // the number of semi-sync replicas; unlike Status.DumpThreads, it can be a second out of date
	NoTx         int64 `json:"no_tx"`   // commits that finished without an acknowledgement since mysqld started
	YesTx        int64 `json:"yes_tx"`
	WaitSessions int   `json:"wait_sessions"` // unlike Status.Waiting, this omits commits that are queued behind a waiting commit
	// Waits counts the finished waits for an acknowledgement, and Waited is their total time. A group of commits
	// waits together, and one group at a time.
	Waits  int64         `json:"-"`
	Waited time.Duration `json:"-"`
	// Lenient means that the semi-sync settings let a commit return or become visible without an acknowledgement.
	Lenient bool `json:"lenient,omitempty"`
}

// Enforced reports whether every commit must be acknowledged before it returns or becomes visible.
func (s SourceStatus) Enforced() bool { return s.On && !s.Lenient }

// CommitEvidence is the semi-sync state that is read before and after a commit, to prove that a replica
// acknowledged the commit.
type CommitEvidence struct {
	Executed  bool
	Enabled   bool  // commits are configured to wait for acknowledgements
	On        bool  // commits really wait for acknowledgements
	Fallbacks int64 // how often the server has fallen back to asynchronous replication
	Acks      int   // how many acknowledgements a commit waits for
}
