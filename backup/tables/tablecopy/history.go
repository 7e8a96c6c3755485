// This file handles the period columns and old row versions of system-versioned tables.

package tablecopy

import "slices"

// This file handles MariaDB's system-versioned tables. A copy has their history too. Comparisons and
// the statements that put rows back see only the current rows.

// These values of GENERATION_EXPRESSION mark the columns that say when a version of a row was current.
const (
	rowStart = "ROW START"
	rowEnd   = "ROW END"
)

const (
	// insertHistory lets an INSERT set those columns.
	insertHistory = "SET SESSION system_versioning_insert_history = 1"
	// keepHistory lets a script alter a system-versioned table.
	keepHistory = "SET SESSION system_versioning_alter_history = KEEP;\n"
)

// period returns the columns that say when a version of a row was current, or nil if t has no history.
// Unless the definition names them, information_schema does not list them.
func (t *Table) period() []column {
	if !t.Versioned {
		return nil
	}
	if named := slices.DeleteFunc(slices.Clone(t.columns), func(c column) bool { return !c.period }); len(named) > 0 {
		return named
	}
	return []column{{name: "row_start", kind: "timestamp"}, {name: "row_end", kind: "timestamp"}}
}

// versionedByTransaction reports whether the history has InnoDB's transaction IDs in place of times.
func (t *Table) versionedByTransaction() bool {
	return slices.ContainsFunc(t.period(), func(c column) bool { return c.kind != "timestamp" })
}

// allRows returns the table reference that selects every row of the table n, which is t or its copy.
func (t *Table) allRows(n Name) string {
	if t.Versioned {
		return n.SQL() + " FOR SYSTEM_TIME ALL"
	}
	return n.SQL()
}

// current returns the conditions that exclude the history of t, which has the given alias. MariaDB forgets to add
// them to the subqueries of a prepared UPDATE of several tables.
func (t *Table) current(alias string) []string {
	if !t.Versioned {
		return nil
	}
	return []string{"GREATEST(" + names(t.period(), alias+".") + ") > NOW() + INTERVAL 1 DAY"}
}
