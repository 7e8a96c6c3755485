package flavor

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
)

// Survey joins the tables itself. An index lookup in performance_schema scans all records, so a join would take
// quadratic time, and some lookups by THREAD_ID crash mysqld.
func (mysqlSessions) Survey(ctx context.Context, q Querier) (SessionSurvey, error) {
	sets, err := q.Sets(ctx, `SELECT DISTINCT 'lock' AS kind, OWNER_THREAD_ID AS thread FROM performance_schema.metadata_locks WHERE OWNER_THREAD_ID IS NOT NULL;
 SELECT 'variable' AS kind, THREAD_ID AS thread, VARIABLE_NAME AS name FROM performance_schema.user_variables_by_thread;
 SELECT 'instrument' AS kind FROM performance_schema.setup_instruments WHERE NAME = 'wait/lock/metadata/sql/mdl' AND ENABLED = 'YES';
 SELECT 'consumer' AS kind FROM performance_schema.setup_consumers WHERE NAME = 'global_instrumentation' AND ENABLED = 'YES';
 SELECT 'lost' AS kind, VARIABLE_NAME AS name FROM performance_schema.global_status WHERE VARIABLE_VALUE <> '0' AND CONCAT(VARIABLE_NAME) IN
  ('Performance_schema_metadata_lock_lost', 'Performance_schema_thread_instances_lost', 'Performance_schema_thread_classes_lost')`)
	switch {
	case err != nil:
		return SessionSurvey{}, err
	case len(sets["consumer"]) == 0:
		return SessionSurvey{}, errors.New("performance_schema or its consumer global_instrumentation is off")
	case len(sets["instrument"]) == 0:
		return SessionSurvey{}, errors.New("the instrument wait/lock/metadata/sql/mdl of performance_schema is off")
	case len(sets["lost"]) > 0:
		return SessionSurvey{}, errors.New("performance_schema has lost records: " + sets["lost"][0]["name"] + " is not 0")
	}
	ids, err := connectionIDs(ctx, q, slices.Concat(sets["lock"], sets["variable"]))
	if err != nil {
		return SessionSurvey{}, err
	}
	found := SessionSurvey{Variables: map[uint32][]string{}}
	for _, r := range sets["lock"] {
		if id, ok := ids[r["thread"]]; ok {
			found.Locks = append(found.Locks, id)
		}
	}
	for _, r := range sets["variable"] {
		if id, ok := ids[r["thread"]]; ok {
			found.Variables[id] = append(found.Variables[id], r["name"])
		}
	}
	return found, nil
}

// connectionIDs maps the threads in rows to their connections. It fails if any client's thread is not instrumented.
func connectionIDs(ctx context.Context, q Querier, rows []Row) (map[string]uint32, error) {
	threads := map[string]bool{"0": true} // the list must not be empty
	for _, r := range rows {
		threads[r["thread"]] = true
	}
	found, err := q.Text(ctx, `SELECT t.THREAD_ID, t.PROCESSLIST_ID, t.INSTRUMENTED FROM performance_schema.threads t
 WHERE (t.INSTRUMENTED = 'NO' AND `+isClient+` OR t.THREAD_ID + 0 IN (`+strings.Join(slices.Collect(maps.Keys(threads)), ",")+`))
 AND t.PROCESSLIST_ID + 0 <> CONNECTION_ID() AND CONCAT(t.PROCESSLIST_USER) IS NOT NULL`)
	ids := map[string]uint32{}
	for _, r := range found {
		if !IsOn(r[2]) {
			return nil, errors.New("performance_schema does not instrument session " + r[1] + ": see its table setup_actors")
		}
		ids[r[0]] = uint32(Number(r[1])) //nolint:gosec // connection IDs have 32 bits
	}
	return ids, err
}
