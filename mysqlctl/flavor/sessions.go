package flavor

import "context"

// Sessions lists and kills the sessions of a server. A parameter user is the agent's account.
type Sessions interface {
	// KillStatement returns the statement that ends a session. It must not release a commit that waits for an
	// acknowledgement.
	KillStatement(id uint64) string
	// SessionExists reports whether a session is still in the server.
	SessionExists(ctx context.Context, q Querier, id uint64) (bool, error)
	// WaitingCommits returns the sessions that wait for an acknowledgement. It may include others that
	// are passing through the same states.
	WaitingCommits(ctx context.Context, q Querier) ([]uint64, error)
	// Clients returns the client sessions and running events that may be killed. It leaves out those of
	// user, of replicas and of clones, and any that starts replication: see [StartsThread].
	Clients(ctx context.Context, q Querier, user string) (busy, idle []uint64, err error)
	// Statements returns the current statement of each session of user, except for waiting commits.
	Statements(ctx context.Context, q Querier, user string) (map[uint64]string, error)
	// OSThreads returns the kernel's IDs of a session's thread and of the threads that it has started.
	OSThreads(ctx context.Context, q Querier, session uint64) ([]int, error)
	// UnloggedSessions describes the recently active client sessions that have sql_log_bin=0.
	UnloggedSessions(ctx context.Context, q Querier, user string) ([]string, error)
	// DumpLoads returns a number that grows whenever a dump is loaded with the binary log switched off.
	DumpLoads(ctx context.Context, q Querier) (int64, error)
}
