// This file parses global variables and the columns of the replica status that all flavors share.

package flavor

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// SelectVariables returns a query that reads the given global variables as one row. It avoids
// performance_schema.global_variables, which can block: see [HomeSchema].
func SelectVariables(variables map[string]bool) string {
	query := "SELECT 'variable' AS kind"
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		query += ", @@global." + name + " AS " + name
	}
	return query
}

// Globals returns the status variables and system variables from the results of a status query as one map. Names
// are in lower case, and booleans are ON or OFF as in SHOW VARIABLES.
func Globals(sets map[string][]Row, boolean map[string]bool) map[string]string {
	all := make(map[string]string)
	for _, r := range sets["global"] {
		all[strings.ToLower(r["name"])] = r["value"]
	}
	for _, r := range sets["variable"] {
		for name, value := range r {
			switch {
			case name == "kind":
				continue
			case boolean[name] && value == "0":
				value = "OFF"
			case boolean[name] && value == "1":
				value = "ON"
			}
			all[name] = value
		}
	}
	return all
}

// ReplicaStatusOf parses the columns of SHOW REPLICA STATUS that all flavors have.
func ReplicaStatusOf(c Row) *ReplicaStatus {
	r := &ReplicaStatus{
		SourceHost: c["Source_Host"], SourcePort: int(Number(c["Source_Port"])), SourceUUID: c["Source_UUID"],
		User: c["Source_User"], IOState: c["Replica_IO_Running"], SQLState: c["Replica_SQL_Running"],
		IOError:  ReplicaError{int(Number(c["Last_IO_Errno"])), c["Last_IO_Error"]},
		SQLError: ReplicaError{int(Number(c["Last_SQL_Errno"])), c["Last_SQL_Error"]},
		Lag:      -1,
		Delay:    time.Duration(Number(c["SQL_Delay"])) * time.Second,
	}
	for name, value := range c {
		r.Filtered = r.Filtered ||
			strings.HasPrefix(name, "Replicate_") && name != "Replicate_Ignore_Server_Ids" && name != "Replicate_Ignore_Table" && value != ""
	}
	// If IGNORE_SERVER_IDS includes the source, the replica acknowledges events that it then discards.
	// That counts as a filter. Ignoring any other server ID is harmless.
	ignored := strings.Split(strings.ReplaceAll(c["Replicate_Ignore_Server_Ids"], " ", ""), ",")
	r.Filtered = r.Filtered || c["Source_Server_Id"] != "" && slices.Contains(ignored, c["Source_Server_Id"])
	if c["Seconds_Behind_Source"] != "" {
		r.Lag = time.Duration(Number(c["Seconds_Behind_Source"])) * time.Second
	}
	return r
}
