package mysqlctl

import (
	"context"
	"fmt"
	"strings"
)

// loaderIdle is after how many idle seconds a session is no longer taken for a load in progress.
const loaderIdle = "300"

// UnloggedSessions describes the client sessions that have sql_log_bin=0. It reads the variables
// of every session, so it is only for times when a load is suspected.
func (s *Server) UnloggedSessions(ctx context.Context) ([]string, error) {
	sets, err := s.readSets(ctx, `SELECT 'session' AS kind, THREAD_ID AS thread, PROCESSLIST_ID AS id, PROCESSLIST_USER AS "user", PROCESSLIST_HOST AS host
 FROM performance_schema.threads WHERE NAME = 'thread/sql/one_connection' AND PROCESSLIST_USER <> `+quote(s.cfg.Account.User)+`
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
	sets, err = s.readSets(ctx, `SELECT 'off' AS kind, THREAD_ID AS thread FROM performance_schema.variables_by_thread
 WHERE THREAD_ID IN (`+strings.Join(threads, ", ")+`) AND VARIABLE_NAME = 'sql_log_bin' AND VARIABLE_VALUE = 'OFF'`)
	var found []string
	for _, r := range sets["off"] {
		found = append(found, who[r["thread"]])
	}
	return found, err
}

// DumpLoads returns a number that grows whenever the output of mysqldump is loaded with the binary
// log switched off. It counts the statements with which a dump saves and restores sql_log_bin. A
// load that stopped at its SET sql_log_bin or SET GTID_PURGED has changed nothing, and does not count.
func (s *Server) DumpLoads(ctx context.Context) (int64, error) {
	const dumpSaves, dumpRestores = "SET @_ = @@SESSION . _SQL_LOG_BIN%", "SET @@SESSION . _SQL_LOG_BIN_ = @%"
	var n int64
	err := s.readOne(ctx, []any{&n}, `SELECT COALESCE(SUM(IF(DIGEST_TEXT LIKE '`+dumpSaves+`' OR DIGEST_TEXT LIKE '`+dumpRestores+`', COUNT_STAR, -CAST(SUM_ERRORS AS SIGNED))), 0)
 FROM performance_schema.events_statements_summary_by_digest
 WHERE DIGEST_TEXT LIKE '`+dumpSaves+`' OR DIGEST_TEXT LIKE 'SET @@SESSION . _SQL_LOG_BIN_ = %' OR DIGEST_TEXT LIKE 'SET @@GLOBAL . _GTID_PURGED%'`)
	return n, err
}
