package mysql

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"ha/mysqlctl/flavor"
)

// maxLookups is the most sessions whose user variables are read one by one. Reading the whole table takes time that is
// quadratic in the number of connections: with 10,000, about as long as this many lookups.
const maxLookups = 500

// Survey joins the tables itself. An index lookup in performance_schema scans all records, so a join would take
// quadratic time, and some joins with the table threads crash mysqld.
func (sessionsPart) Survey(ctx context.Context, q flavor.Querier, sessions []uint32) (flavor.SessionSurvey, error) {
	ids, err := clientThreads(ctx, q, sessions)
	if err != nil {
		return flavor.SessionSurvey{}, err
	}
	variables := "SELECT 'variable' AS kind, THREAD_ID AS thread, VARIABLE_NAME AS name FROM performance_schema.user_variables_by_thread"
	if len(sessions) > 0 && len(ids) <= maxLookups {
		var lookups strings.Builder
		for thread := range ids {
			lookups.WriteString(variables + " WHERE THREAD_ID = " + thread + ";")
		}
		variables = lookups.String()
	} else {
		variables += ";"
	}
	sets, err := q.Sets(ctx, variables+`
 SELECT DISTINCT 'lock' AS kind, OWNER_THREAD_ID AS thread FROM performance_schema.metadata_locks WHERE OWNER_THREAD_ID IS NOT NULL;
 SELECT 'instrument' AS kind FROM performance_schema.setup_instruments WHERE NAME = 'wait/lock/metadata/sql/mdl' AND ENABLED = 'YES';
 SELECT 'consumer' AS kind FROM performance_schema.setup_consumers WHERE NAME = 'global_instrumentation' AND ENABLED = 'YES';
 SELECT 'lost' AS kind, VARIABLE_NAME AS name FROM performance_schema.global_status WHERE VARIABLE_VALUE <> '0' AND CONCAT(VARIABLE_NAME) IN
  ('Performance_schema_metadata_lock_lost', 'Performance_schema_thread_instances_lost', 'Performance_schema_thread_classes_lost')`)
	switch {
	case err != nil:
		return flavor.SessionSurvey{}, err
	case len(sets["consumer"]) == 0:
		return flavor.SessionSurvey{}, errors.New("performance_schema or its consumer global_instrumentation is off")
	case len(sets["instrument"]) == 0:
		return flavor.SessionSurvey{}, errors.New("the instrument wait/lock/metadata/sql/mdl of performance_schema is off")
	case len(sets["lost"]) > 0:
		return flavor.SessionSurvey{}, errors.New("performance_schema has lost records: " + sets["lost"][0]["name"] + " is not 0")
	}
	found := flavor.SessionSurvey{Variables: map[uint32][]string{}}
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

// clientThreads maps threads to connection IDs, for the given sessions or else all. It fails if one is not instrumented.
func clientThreads(ctx context.Context, q flavor.Querier, sessions []uint32) (map[string]uint32, error) {
	query := `SELECT THREAD_ID, PROCESSLIST_ID, INSTRUMENTED FROM performance_schema.threads
 WHERE PROCESSLIST_ID + 0 <> CONNECTION_ID() AND CONNECTION_TYPE IS NOT NULL`
	if len(sessions) > 0 {
		var list []string
		for _, id := range sessions {
			list = append(list, strconv.FormatUint(uint64(id), 10))
		}
		query += " AND PROCESSLIST_ID + 0 IN (" + strings.Join(list, ",") + ")"
	}
	found, err := q.Text(ctx, query)
	ids := map[string]uint32{}
	for _, r := range found {
		if !flavor.IsOn(r[2]) {
			return nil, errors.New("performance_schema does not instrument session " + r[1] + ": see its table setup_actors")
		}
		ids[r[0]] = uint32(flavor.Number(r[1]))
	}
	return ids, err
}
