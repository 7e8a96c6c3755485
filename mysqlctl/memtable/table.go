// Package memtable finds a server's MEMORY tables, and reads their rows as statements that load them into a replica.
// Start at table.go. mysqlctl loads the rows at a start, and makes the applier ignore the tables meanwhile.
package memtable

import (
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Refill is the content of a primary's MEMORY tables, as read by [ReadRows].
type Refill struct {
	At     gtid.Set `json:"at"` // the primary's gtid_executed when the rows were read
	Tables []Table  `json:"tables"`
	// Why is the reason, if the primary's rows could not be read. The replica's MEMORY tables then stay empty.
	Why string `json:"why,omitempty"`
}

// Table is a MEMORY table and the statements that recreate it with its rows. If there are no
// statements, it only names a table for the applier to ignore.
type Table struct {
	Schema     string   `json:"schema"`
	Name       string   `json:"name"`
	Rows       int64    `json:"rows"`
	Gone       bool     `json:"gone,omitempty"` // the primary has no table of this name
	Statements []string `json:"statements,omitempty"`
}

// Quoted returns the table's name for use in a statement.
func (t Table) Quoted() string {
	return flavor.QuoteName(t.Schema) + "." + flavor.QuoteName(t.Name)
}

// QuotedNames returns the names of tables for use in a statement.
func QuotedNames(tables []Table) (names []string) {
	for _, t := range tables {
		names = append(names, t.Quoted())
	}
	return names
}

// SQLMode is the sql_mode for reloading MEMORY tables. It accepts rows that a stricter mode would reject.
const SQLMode = "ANSI_QUOTES,NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES"
