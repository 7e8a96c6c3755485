package mysql

import (
	"context"
	"database/sql"
	"slices"
	"strings"
	"time"

	"ha/mysqlctl/flavor"
)

type readOnlyPart struct{}

const (
	fenceStatement = "SET GLOBAL super_read_only = ON"
	// lockStates are the states of a session that waits for the locks that read_only and FLUSH TABLES WITH READ LOCK take.
	lockStates = "('Waiting for global read lock', 'Waiting for commit lock')"
)

func (readOnlyPart) Fence() string { return fenceStatement }

func (readOnlyPart) OpenWrites() string {
	return "SET GLOBAL super_read_only = OFF, GLOBAL read_only = OFF"
}

func (readOnlyPart) FenceQueued(ctx context.Context, q flavor.Querier, user string) (bool, error) {
	ids, err := q.IDs(ctx, `SELECT PROCESSLIST_ID FROM performance_schema.threads WHERE PROCESSLIST_USER = ? AND PROCESSLIST_INFO = ?
 AND PROCESSLIST_STATE IN `+lockStates, user, fenceStatement)
	return len(ids) > 0, err
}

// Blockers looks for holders of the global lock or the commit lock, which SET GLOBAL super_read_only
// takes in that order.
func (readOnlyPart) Blockers(ctx context.Context, q flavor.Querier, user string) ([]flavor.Blocker, error) {
	return flavor.Collect(ctx, q, func(rows *sql.Rows, b *flavor.Blocker) error {
		var state string
		var seconds, picoseconds int64
		var idle bool
		if err := rows.Scan(&b.ID, &b.User, &state, &seconds, &picoseconds, &b.Statement, &idle); err != nil {
			return err
		}
		b.For = max(time.Duration(seconds)*time.Second, time.Duration(picoseconds/1000))
		switch {
		case isWaitingState(state):
			b.What = flavor.BlockerCommit
		case idle: // an idle session can hold this lock only through LOCK TABLES
			b.What = flavor.BlockerTableLock
		default:
			b.What = flavor.BlockerStatement
		}
		return nil
	}, `SELECT t.PROCESSLIST_ID, CONCAT(t.PROCESSLIST_USER, '@', COALESCE(t.PROCESSLIST_HOST, '')), COALESCE(t.PROCESSLIST_STATE, ''), COALESCE(t.PROCESSLIST_TIME, 0),
 COALESCE(MAX(IF(e.END_EVENT_ID IS NULL, e.TIMER_WAIT, 0)), 0), LEFT(COALESCE(MAX(e.DIGEST_TEXT), ''), ?), t.PROCESSLIST_COMMAND = 'Sleep'
 FROM performance_schema.metadata_locks m JOIN performance_schema.threads t ON t.THREAD_ID = m.OWNER_THREAD_ID
 LEFT JOIN performance_schema.events_statements_current e ON e.THREAD_ID = t.THREAD_ID AND e.NESTING_EVENT_ID IS NULL
 WHERE m.OBJECT_TYPE IN ('GLOBAL', 'COMMIT') AND m.LOCK_TYPE = 'INTENTION_EXCLUSIVE' AND m.LOCK_STATUS = 'GRANTED'
 AND `+commits+` AND t.PROCESSLIST_USER <> ?
 GROUP BY t.PROCESSLIST_ID, t.PROCESSLIST_USER, t.PROCESSLIST_HOST, t.PROCESSLIST_STATE, t.PROCESSLIST_COMMAND, t.PROCESSLIST_TIME ORDER BY t.PROCESSLIST_TIME DESC, t.PROCESSLIST_ID`,
		flavor.MaxStatement, user)
}

func (readOnlyPart) ReadLockHolders(ctx context.Context, q flavor.Querier, user string) ([]uint64, error) {
	return flavor.FindReadLockHolders(ctx, q,
		"OBJECT_TYPE IN ('GLOBAL', 'COMMIT') AND LOCK_TYPE = 'SHARED' OR OBJECT_TYPE = 'TABLE' AND LOCK_TYPE = 'SHARED_READ_ONLY'",
		"WHERE "+isClient+" AND t.PROCESSLIST_USER <> ?", user)
}

func (readOnlyPart) GlobalLockers(ctx context.Context, q flavor.Querier, user string) ([]flavor.Locker, error) {
	const others = isClient + " AND t.PROCESSLIST_USER <> ?"
	return flavor.AwaitedLockers(ctx, q,
		"SELECT t.PROCESSLIST_ID FROM performance_schema.threads t WHERE t.PROCESSLIST_STATE IN "+lockStates+" AND "+others,
		`SELECT DISTINCT t.PROCESSLIST_ID, CONCAT(t.PROCESSLIST_USER, '@', COALESCE(t.PROCESSLIST_HOST, ''))
 FROM performance_schema.metadata_locks m JOIN performance_schema.threads t ON t.THREAD_ID = m.OWNER_THREAD_ID
 WHERE m.OBJECT_TYPE IN ('GLOBAL', 'COMMIT') AND m.LOCK_TYPE = 'SHARED' AND `+others+" ORDER BY 1", user)
}

func (readOnlyPart) WriteLocally(statements []string) string {
	return strings.Join(slices.Concat([]string{"SET SESSION sql_log_bin = 0", "SET GLOBAL super_read_only = OFF"}, statements,
		[]string{"SET SESSION sql_log_bin = 1"}), "; ")
}

func (readOnlyPart) WriteOffline(statements []string) string {
	return strings.Join(slices.Concat([]string{"SET SESSION sql_log_bin = 0", "SET GLOBAL super_read_only = 0"}, statements,
		[]string{"SET GLOBAL super_read_only = 1", "SET SESSION sql_log_bin = 1"}), "; ")
}
