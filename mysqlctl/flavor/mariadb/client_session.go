package mariadb

import (
	"ha/mysqlctl/flavor"
)

// clientSession uses the names of variables that every supported version knows, so that sessions can move between versions.
var clientSession = flavor.ClientSession{
	DefaultPlugin:     "mysql_native_password",
	Isolation:         "tx_isolation",
	Aliases:           map[string]string{"transaction_isolation": "tx_isolation", "transaction_read_only": "tx_read_only"},
	ListUserVariables: "SELECT CAST(VARIABLE_NAME AS BINARY) FROM information_schema.USER_VARIABLES LIMIT 100000",
	Switches:          switches(),
	KeepsWarnings:     true,
	Sequences:         true,
	AdminsWrite:       true,
	SetRole: func(current string) string {
		if current == "" {
			return ""
		}
		return "SET ROLE " + flavor.QuoteName(current)
	},
}

// switches returns the variables that share one word of memory with autocommit. MariaDB 11.8 reports a change of any of
// them under the name, and with the value, of the first one that the session has set.
func switches() map[string]string {
	defaults := map[string]string{"skip_parallel_replication": "0", "skip_replication": "0"}
	for _, name := range []string{
		"check_constraint_checks", "explicit_defaults_for_timestamp", "foreign_key_checks", "profiling", "sql_auto_is_null",
		"sql_big_selects", "sql_buffer_result", "sql_if_exists", "sql_log_off", "sql_notes",
		"sql_quote_show_create", "sql_safe_updates", "sql_warnings", "system_versioning_insert_history", "unique_checks",
	} {
		defaults[name] = "@@GLOBAL." + name
	}
	return defaults
}

func (sessions) ClientSession() *flavor.ClientSession { return &clientSession }
