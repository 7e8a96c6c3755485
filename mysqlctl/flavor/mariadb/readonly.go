package mariadb

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
)

// adminRole holds the agent's privilege READ_ONLY ADMIN. The privilege is needed to change read_only, but it also
// lets a session write in spite of read_only. The agent takes the role for single statements, so that a read-only
// server refuses its other writes.
const adminRole = "ha_read_only_admin"

const (
	fenceStatement = "SET GLOBAL read_only = ON"
	// lockState is the state of a session that waits for the lock that read_only and FLUSH TABLES WITH READ LOCK take.
	lockState = "Waiting for backup lock"
	// selectLocks joins the granted metadata locks with their sessions.
	selectLocks = ` FROM performance_schema.metadata_locks m JOIN performance_schema.threads t ON t.THREAD_ID = m.OWNER_THREAD_ID
 JOIN information_schema.PROCESSLIST p ON p.ID = t.PROCESSLIST_ID`
)

func asAdmin(statements ...string) string {
	return "SET ROLE " + adminRole + "; " + strings.Join(statements, "; ") + "; SET ROLE NONE"
}

type readOnly struct{}

// Fence does not stop accounts with READ_ONLY ADMIN or ALL PRIVILEGES.
func (readOnly) Fence() string { return asAdmin(fenceStatement) }

func (readOnly) OpenWrites() string { return asAdmin("SET GLOBAL read_only = OFF") }

func (readOnly) FenceQueued(ctx context.Context, q flavor.Querier, user string) (bool, error) {
	all, err := processes(ctx, q)
	return slices.ContainsFunc(all, func(p process) bool {
		return p.user == user && p.state == lockState && strings.Contains(p.statement, fenceStatement)
	}), err
}

// Blockers finds the holders of a backup lock, which every statement that writes takes.
func (readOnly) Blockers(ctx context.Context, q flavor.Querier, user string) ([]flavor.Blocker, error) {
	return flavor.Collect(ctx, q, func(rows *sql.Rows, b *flavor.Blocker) error {
		var p process
		var ms string
		if err := rows.Scan(&b.ID, &b.User, &p.state, &p.command, &ms, &b.Statement); err != nil {
			return err
		}
		b.For = milliseconds(ms)
		switch {
		case p.waits():
			b.What = flavor.BlockerCommit
		case p.command == "Sleep":
			b.What = flavor.BlockerTableLock
		default:
			b.What = flavor.BlockerStatement
		}
		return nil
	}, `SELECT p.ID, CONCAT(p.USER, '@', COALESCE(t.PROCESSLIST_HOST, '')), COALESCE(p.STATE, ''), p.COMMAND, p.TIME_MS, LEFT(COALESCE(MAX(e.DIGEST_TEXT), ''), ?)`+selectLocks+`
 LEFT JOIN performance_schema.events_statements_current e ON e.THREAD_ID = t.THREAD_ID AND e.NESTING_EVENT_ID IS NULL
 WHERE m.LOCK_STATUS = 'GRANTED' AND m.OBJECT_TYPE = 'BACKUP' AND m.LOCK_TYPE RLIKE 'DML|DDL|ALTER_COPY|COMMIT' AND m.LOCK_TYPE NOT RLIKE 'WAIT|BLOCK'
 AND `+isClient+` AND p.USER <> ? GROUP BY p.ID ORDER BY p.TIME_MS DESC, p.ID`, flavor.MaxStatement, user)
}

// ReadLockHolders also finds a backup that blocks commits, which may show only the lock of its previous stage, BLOCK_DDL.
func (readOnly) ReadLockHolders(ctx context.Context, q flavor.Querier, user string) ([]uint64, error) {
	return flavor.FindReadLockHolders(ctx, q,
		"LOCK_STATUS = 'GRANTED' AND OBJECT_TYPE = 'BACKUP' AND LOCK_TYPE RLIKE 'FTWRL|WAIT_|BLOCK_DDL'",
		"JOIN information_schema.PROCESSLIST p ON p.ID = t.PROCESSLIST_ID WHERE "+isClient+" AND p.USER <> ?", user)
}

// GlobalLockers also finds BACKUP STAGE BLOCK_COMMIT. metadata_locks does not show which stage a backup has reached,
// so a backup counts only while a commit waits.
func (readOnly) GlobalLockers(ctx context.Context, q flavor.Querier, user string) ([]flavor.Locker, error) {
	const others = isClient + " AND p.USER <> ?"
	return flavor.AwaitedLockers(ctx, q,
		"SELECT p.ID FROM information_schema.PROCESSLIST p WHERE p.STATE = '"+lockState+"' AND "+others,
		"SELECT DISTINCT p.ID, CONCAT(p.USER, '@', COALESCE(t.PROCESSLIST_HOST, ''))"+selectLocks+
			` WHERE m.OBJECT_TYPE = 'BACKUP' AND (m.LOCK_TYPE RLIKE 'FTWRL' OR m.LOCK_TYPE RLIKE 'BLOCK_DDL|WAIT_' AND m.LOCK_STATUS = 'GRANTED'
 AND EXISTS (SELECT 1 FROM performance_schema.metadata_locks WHERE LOCK_TYPE = 'BACKUP_COMMIT' AND LOCK_STATUS = 'PENDING'))
 AND `+others+" ORDER BY 1", user)
}

// WriteLocally leaves read_only on. It uses LOCAL rather than SESSION, so that DumpLoads can distinguish it from a client.
func (readOnly) WriteLocally(statements []string) string {
	return asAdmin(slices.Concat([]string{"SET LOCAL sql_log_bin = 0"}, statements, []string{"SET LOCAL sql_log_bin = 1"})...)
}

func (r readOnly) WriteOffline(statements []string) string { return r.WriteLocally(statements) }
