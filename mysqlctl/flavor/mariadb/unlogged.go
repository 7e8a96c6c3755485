// This file recognizes dumps that are being loaded with sql_log_bin=0.

package mariadb

import (
	"context"
	"fmt"
	"slices"

	"ha/mysqlctl/flavor"
)

// MariaDB does not show the sql_log_bin of other sessions, and a mariadb-dump script does not change that variable.
// A load bypasses the binary log only if the client turns it off. This file recognizes such a load by the traces
// of the script's header in performance_schema. Without performance_schema it finds nothing.

// loaderIdle is how many seconds a session may be idle before UnloggedSessions ignores it.
const loaderIdle = "300"

// UnloggedSessions finds the sessions that have run the header of a dump script but have logged nothing.
func (sessions) UnloggedSessions(ctx context.Context, q flavor.Querier, user string) ([]string, error) {
	sets, err := q.Sets(ctx, `SELECT DISTINCT 'session' AS kind, t.THREAD_ID AS thread, PROCESSLIST_ID AS id, PROCESSLIST_USER AS "user", PROCESSLIST_HOST AS host
 FROM performance_schema.threads t JOIN performance_schema.user_variables_by_thread v ON v.THREAD_ID = t.THREAD_ID
 WHERE UPPER(v.VARIABLE_NAME) IN ('OLD_UNIQUE_CHECKS', 'MYSQLDUMP_TEMP_LOG_BIN') AND PROCESSLIST_USER <> `+flavor.Quote(user)+`
 AND (PROCESSLIST_COMMAND <> 'Sleep' OR PROCESSLIST_TIME < `+loaderIdle+`)`)
	if err != nil || len(sets["session"]) == 0 {
		return nil, err
	}
	silent, err := flavor.Column[string](ctx, q, `SELECT THREAD_ID FROM performance_schema.status_by_thread
 WHERE VARIABLE_NAME = 'Binlog_bytes_written' AND VARIABLE_VALUE = '0'`)
	var found []string
	for _, r := range sets["session"] {
		if slices.Contains(silent, r["thread"]) {
			found = append(found, fmt.Sprintf("session %s of %s@%s", r["id"], r["user"], r["host"]))
		}
	}
	return found, err
}

// DumpLoads counts the statements with which a dump script saves and restores its session's settings, but at most
// two for each SET sql_log_bin. So the counter grows with every unlogged load. It may also grow with a logged load,
// if a client has set sql_log_bin for another purpose. The agent's own SET LOCAL does not count.
func (sessions) DumpLoads(ctx context.Context, q flavor.Querier) (int64, error) {
	var scripts, unlogged int64
	err := q.One(ctx, []any{&scripts, &unlogged}, `SELECT COALESCE(SUM(n * (d LIKE '%UNIQUE_CHECKS%' OR d LIKE 'SET @_ = @@SESSION . _SQL_LOG_BIN%')), 0), COALESCE(SUM(n * (d LIKE '%SQL_LOG_BIN_ = %')), 0) FROM (
 SELECT UPPER(DIGEST_TEXT) AS d, COUNT_STAR - SUM_ERRORS AS n FROM performance_schema.events_statements_summary_by_digest
 WHERE DIGEST_TEXT LIKE 'SET %' AND DIGEST_TEXT NOT LIKE 'SET STATEMENT %' AND DIGEST_TEXT NOT LIKE 'SET LOCAL %') digests`)
	return min(scripts, 2*unlogged), err
}
