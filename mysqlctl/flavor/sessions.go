package flavor

import "context"

// Sessions lists and kills the sessions of a server. In its methods, user is the name of the agent's account.
type Sessions interface {
	// KillStatement returns the statement that ends a session. If the session's commit is waiting for an
	// acknowledgement, killing the session must not allow that commit to complete.
	KillStatement(id uint64) string
	// SessionExists reports whether a session is still in the server.
	SessionExists(ctx context.Context, q Querier, id uint64) (bool, error)
	// WaitingCommits returns the sessions whose commit is waiting for an acknowledgement. It may include
	// other sessions that happen to be committing at that moment.
	WaitingCommits(ctx context.Context, q Querier) ([]uint64, error)
	// Clients returns the client sessions and running scheduled events that may be killed. It omits the sessions of
	// the agent, of replicas and of clones, and any session that is running START REPLICA (see [StartsThread]).
	Clients(ctx context.Context, q Querier, user string) (busy, idle []uint64, err error)
	// Statements returns the current statement of each of the agent's sessions, except commits that await an acknowledgement.
	Statements(ctx context.Context, q Querier, user string) (map[uint64]string, error)
	// OSThreads returns the kernel's IDs of a session's thread and of the threads that it has started.
	OSThreads(ctx context.Context, q Querier, session uint64) ([]int, error)
	// UnloggedSessions describes the recently active client sessions that have sql_log_bin=0.
	UnloggedSessions(ctx context.Context, q Querier, user string) ([]string, error)
	// DumpLoads returns a counter that grows whenever a mysqldump script is loaded with sql_log_bin=0.
	DumpLoads(ctx context.Context, q Querier) (int64, error)
	// Survey returns the state that the given sessions, or else all, cannot see themselves.
	// It fails if the result might be incomplete.
	Survey(ctx context.Context, q Querier, sessions []uint32) (SessionSurvey, error)
}

// SessionSurvey is what only an administrator can see of the sessions, by connection ID.
type SessionSurvey struct {
	Locks     []uint32            // the sessions that hold a metadata lock
	Variables map[uint32][]string // the names of user variables
}
