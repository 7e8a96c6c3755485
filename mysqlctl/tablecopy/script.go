package tablecopy

import (
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
)

// scriptHead makes the mysql client's session keep all values, and read without locking the live table's rows.
const scriptHead = "SET NAMES utf8mb4;\n" +
	"SET SESSION sql_mode = 'STRICT_ALL_TABLES," + exactMode + "', time_zone = '+00:00', autocommit = 1, transaction_isolation = 'READ-COMMITTED';\n"

// Script collects the statements that undo a mistake, for the mysql client. The zero value is an empty script.
type Script struct {
	schemas                              []string
	renames, rows, constraints, triggers string
}

func comment(text string) string { return "-- " + strings.ReplaceAll(text, "\n", "\n-- ") + "\n" }

func withoutChecks(statements string) string {
	return "SET SESSION foreign_key_checks = 0;\n" + statements + "SET SESSION foreign_key_checks = 1;\n"
}

// Recreate adds the statements that turn a copy into the dropped table t, with its constraints and triggers.
func (s *Script) Recreate(t *Table, copied Name, schemaOptions string) {
	use := "USE " + quote(t.Schema) + ";\n"
	if copied.Schema != t.Schema && !slices.Contains(s.schemas, t.Schema) {
		s.schemas = append(s.schemas, t.Schema)
		s.renames += "CREATE DATABASE IF NOT EXISTS " + quote(t.Schema) + schemaOptions + ";\n"
	}
	if copied != t.Name {
		s.renames += use + "RENAME TABLE " + copied.SQL() + " TO " + t.SQL() + ";\n"
	}
	if len(t.constraints) > 0 {
		s.constraints += use + "ALTER TABLE " + t.SQL() + "\n  ADD " + strings.Join(t.constraints, ",\n  ADD ") + ";\n"
	}
	for _, g := range t.triggers {
		end := ";;"
		for strings.Contains(g.statement, end) {
			end += "$"
		}
		s.triggers += use + "SET SESSION sql_mode = " + flavor.Quote(g.mode) + ";\nDELIMITER " + end + "\n" + g.statement + "\n" + end + "\nDELIMITER ;\n"
	}
}

// PutBack adds the statement that inserts the missing rows. It adds the UPDATE of changed rows as a comment, because
// that also reverts good changes. If related is true, the rows may refer to others that the script inserts later.
func (s *Script) PutBack(live *Table, d Difference, related bool) {
	if d.Insert+d.Update == "" {
		return
	}
	s.rows += "USE " + quote(live.Schema) + ";\n"
	if len(live.triggers) > 0 {
		s.rows += comment("The triggers of " + live.String() + " run for each row.")
	}
	if d.Insert != "" {
		insert := d.Insert + ";\n"
		if related {
			insert = withoutChecks(insert)
		}
		s.rows += comment("Inserts every row that "+live.String()+" lacks, including any that were deleted on purpose since.") + insert
	}
	if d.Update != "" {
		s.rows += comment("WARNING: this UPDATE also reverts all good changes made to these rows since.\n"+
			"To run it, narrow its WHERE clause as needed and remove the comment marks.") + comment(d.Update+";")
	}
}

// String returns the script, or "" if there is nothing to do.
func (s *Script) String() string {
	text := s.renames + s.rows
	if s.constraints != "" {
		text += comment("The foreign keys are added without checking the existing rows.") + withoutChecks(s.constraints)
	}
	if text += s.triggers; text == "" {
		return ""
	}
	return scriptHead + text
}
