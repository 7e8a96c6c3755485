// This file recognizes the statements that read a session's status counters.

package sqlscan

import (
	"regexp"

	"ha/internal/sqllex"
)

// notCounters matches the status variables that drivers and health checks read, and that do not count a session's work.
var notCounters = regexp.MustCompile(`(?i)^(ssl|compression|uptime|threads|connections|max_used|aborted|innodb|rpl|slave|replica|wsrep)`)

// showsCounters reports whether the rest of a SHOW statement may ask for the session's counters.
func showsCounters(l sqllex.Lexer) bool {
	l.Accept("SESSION", "LOCAL")
	if !l.Accept("STATUS") {
		return false
	}
	if l.Accept("WHERE") && !l.Accept("Variable_name") {
		return true
	}
	harmless := l.Accept("LIKE", "=") && notCounters.Match(l.Next().Text) && l.Accept(";", "")
	return !harmless
}

func isCounterTable(schema, table sqllex.Token) bool {
	schema.Kind, table.Kind = sqllex.Word, sqllex.Word // they may be quoted
	return table.Is("session_status") && schema.Is("information_schema", "performance_schema")
}
