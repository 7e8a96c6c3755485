package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"strconv"
	"strings"

	"ha/mysqlctl/flavor"
)

// isClient is an SQL condition that selects the threads of client connections. Background threads must be
// excluded, because appliers and InnoDB's clone_gtid_thread can show the same states as a waiting commit.
const isClient = "t.TYPE = 'FOREGROUND' AND t.NAME LIKE '%one_connection'"

// commits is an SQL condition that selects client connections and running scheduled events.
const commits = "(" + isClient + " OR t.NAME LIKE '%/event_worker')"

// waitingStates are the thread states of a commit that is in the binary log but not acknowledged. The first
// commit in the queue shows a semi-sync state, and those behind it show "waiting for handler commit".
const waitingStates = "('Waiting for semi-sync ACK from replica', 'Waiting for semi-sync ACK from slave', 'waiting for handler commit')"

func isWaitingState(state string) bool {
	return state != "" && strings.Contains(waitingStates, "'"+state+"'")
}

type sessionsPart struct{}

func (sessionsPart) KillStatement(id uint64) string { return "KILL " + strconv.FormatUint(id, 10) }

func (sessionsPart) SessionExists(ctx context.Context, q flavor.Querier, id uint64) (bool, error) {
	var n int
	err := q.One(ctx, []any{&n}, "SELECT COUNT(*) FROM performance_schema.threads WHERE PROCESSLIST_ID = ?", id)
	return n > 0, err
}

func (sessionsPart) WaitingCommits(ctx context.Context, q flavor.Querier) ([]uint64, error) {
	return q.IDs(ctx, "SELECT t.PROCESSLIST_ID FROM performance_schema.threads t WHERE t.PROCESSLIST_STATE IN "+waitingStates+" AND "+commits)
}

// Clients reads busy and idle sessions in one query, because two queries could miss a session that changes state.
func (sessionsPart) Clients(ctx context.Context, q flavor.Querier, user string) (busy, idle []uint64, err error) {
	err = q(ctx, func(rows *sql.Rows) error {
		busy, idle = nil, nil
		for rows.Next() {
			var id uint64
			var sleeps bool
			if err := rows.Scan(&id, &sleeps); err != nil {
				return err
			}
			if sleeps {
				idle = append(idle, id)
			} else {
				busy = append(busy, id)
			}
		}
		return nil
	}, `SELECT t.PROCESSLIST_ID, t.PROCESSLIST_COMMAND = 'Sleep' FROM performance_schema.threads t WHERE `+commits+`
 AND t.PROCESSLIST_USER IS NOT NULL AND t.PROCESSLIST_USER <> ?
 AND t.PROCESSLIST_COMMAND NOT LIKE 'Binlog Dump%' AND t.PROCESSLIST_COMMAND <> 'clone'
 AND UPPER(LEFT(COALESCE(t.PROCESSLIST_INFO, ''), 11)) NOT IN ('START REPLI', 'START SLAVE')`, user)
	return busy, idle, err
}

func (sessionsPart) Statements(ctx context.Context, q flavor.Querier, user string) (map[uint64]string, error) {
	sets, err := q.Sets(ctx,
		"SELECT 'own' AS kind, t.PROCESSLIST_ID AS id, t.PROCESSLIST_INFO AS info FROM performance_schema.threads t WHERE t.PROCESSLIST_USER = "+
			flavor.Quote(user)+" AND "+isClient+" AND COALESCE(t.PROCESSLIST_STATE, '') NOT IN "+waitingStates)
	statements := make(map[uint64]string)
	for _, r := range sets["own"] {
		statements[uint64(flavor.Number(r["id"]))] = r["info"]
	}
	return statements, err
}

func (sessionsPart) OSThreads(ctx context.Context, q flavor.Querier, session uint64) ([]int, error) {
	return flavor.Column[int](ctx, q, `SELECT t.THREAD_OS_ID FROM performance_schema.threads t JOIN performance_schema.threads c
 ON c.THREAD_ID IN (t.THREAD_ID, t.PARENT_THREAD_ID) WHERE c.PROCESSLIST_ID = ? AND t.THREAD_OS_ID IS NOT NULL`, session)
}

// loaderIdle is how many seconds a session may be idle before UnloggedSessions ignores it.
const loaderIdle = "300"

func (sessionsPart) UnloggedSessions(ctx context.Context, q flavor.Querier, user string) ([]string, error) {
	sets, err := q.Sets(ctx, `SELECT 'session' AS kind, THREAD_ID AS thread, PROCESSLIST_ID AS id, PROCESSLIST_USER AS "user", PROCESSLIST_HOST AS host
 FROM performance_schema.threads WHERE NAME = 'thread/sql/one_connection' AND PROCESSLIST_USER <> `+flavor.Quote(user)+`
 AND (PROCESSLIST_COMMAND IN ('Query', 'Execute', 'Prepare', 'Init DB') OR PROCESSLIST_COMMAND = 'Sleep' AND PROCESSLIST_TIME < `+loaderIdle+`)`)
	if err != nil || len(sets["session"]) == 0 {
		return nil, err
	}
	var threads []string
	who := map[string]string{}
	for _, r := range sets["session"] {
		threads = append(threads, r["thread"])
		who[r["thread"]] = fmt.Sprintf("session %s of %s@%s", r["id"], r["user"], r["host"])
	}
	sets, err = q.Sets(ctx, `SELECT 'off' AS kind, THREAD_ID AS thread FROM performance_schema.variables_by_thread
 WHERE THREAD_ID IN (`+strings.Join(threads, ", ")+`) AND VARIABLE_NAME = 'sql_log_bin' AND VARIABLE_VALUE = 'OFF'`)
	var found []string
	for _, r := range sets["off"] {
		found = append(found, who[r["thread"]])
	}
	return found, err
}

// DumpLoads counts the statements with which a mysqldump script saves and restores sql_log_bin. A script that
// failed at its SET sql_log_bin or SET GTID_PURGED has changed nothing, and is not counted.
func (sessionsPart) DumpLoads(ctx context.Context, q flavor.Querier) (int64, error) {
	const dumpSaves, dumpRestores = "SET @_ = @@SESSION . _SQL_LOG_BIN%", "SET @@SESSION . _SQL_LOG_BIN_ = @%"
	var n int64
	err := q.One(ctx, []any{&n}, `SELECT COALESCE(SUM(IF(DIGEST_TEXT LIKE '`+dumpSaves+`' OR DIGEST_TEXT LIKE '`+dumpRestores+`', COUNT_STAR, -CAST(SUM_ERRORS AS SIGNED))), 0)
 FROM performance_schema.events_statements_summary_by_digest
 WHERE DIGEST_TEXT LIKE '`+dumpSaves+`' OR DIGEST_TEXT LIKE 'SET @@SESSION . _SQL_LOG_BIN_ = %' OR DIGEST_TEXT LIKE 'SET @@GLOBAL . _GTID_PURGED%'`)
	return n, err
}
