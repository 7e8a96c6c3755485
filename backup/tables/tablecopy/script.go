package tablecopy

import (
	"fmt"
	"slices"
	"strings"

	"ha/mysqlctl/flavor"
)

// scriptMode makes the mysql client's session keep all values.
const scriptMode = "SET SESSION sql_mode = 'STRICT_ALL_TABLES," + exactMode + "';\n"

// scriptHead also makes the session read without locking the live table's rows. It needs the name of a variable.
const scriptHead = "SET NAMES utf8mb4;\n" + scriptMode +
	"SET SESSION time_zone = '+00:00', autocommit = 1, lock_wait_timeout = 60, %s = 'READ-COMMITTED';\n"

// Script collects the statements that undo a mistake, for the mysql client. Create it with [Session.NewScript].
type Script struct {
	head      string
	schemas   []string
	sequences []Name
	versioned bool // a system-versioned table is altered
	// These are the parts of the script, in order.
	defaults, checks, renames, foreignKeys, digits, triggers string
	repairs                                                  []repair
	reversals                                                []*Reversal   // row by row
	groups                                                   [][]*Reversal // each in one transaction
}

// NewScript returns an empty script for this server.
func (s *Session) NewScript() *Script {
	return &Script{head: fmt.Sprintf(scriptHead, s.isolation)}
}

// repair is a live table that lacks rows or has changed ones.
type repair struct {
	live *Table
	Difference
}

func comment(text string) string { return "-- " + strings.ReplaceAll(text, "\n", "\n-- ") + "\n" }

func withoutChecks(statements string) string {
	return "SET SESSION foreign_key_checks = 0;\n" + statements + "SET SESSION foreign_key_checks = 1;\n"
}

// addTo returns the statements that add constraints to a table.
func addTo(n Name, constraints []string) string {
	if len(constraints) == 0 {
		return ""
	}
	return "USE " + quote(n.Schema) + ";\nALTER TABLE " + n.SQL() + "\n  ADD " + strings.Join(constraints, ",\n  ADD ") + ";\n"
}

// Recreate adds the statements that turn a copy into the dropped table t, with its constraints, triggers and sequences.
func (s *Script) Recreate(t *Table, copied Name, schemaOptions string) {
	use := "USE " + quote(t.Schema) + ";\n"
	s.versioned = s.versioned || t.Versioned && len(t.constraints)+len(t.defaults)+len(t.roundedDefaults()) > 0
	for _, q := range t.sequences {
		if !slices.Contains(s.sequences, q.Name) {
			s.sequences = append(s.sequences, q.Name)
			s.defaults += "CREATE DATABASE IF NOT EXISTS " + quote(q.Schema) + q.schemaOptions + ";\n" + q.recreate()
		}
	}
	s.defaults += t.restoreDefaults(copied)
	if copied.Schema != t.Schema && !slices.Contains(s.schemas, t.Schema) {
		s.schemas = append(s.schemas, t.Schema)
		s.renames += "CREATE DATABASE IF NOT EXISTS " + quote(t.Schema) + schemaOptions + ";\n"
	}
	if copied != t.Name {
		s.renames += use + "RENAME TABLE " + copied.SQL() + " TO " + t.SQL() + ";\n"
	}
	var checks, keys []string
	for _, text := range t.constraints {
		if constraint.FindStringSubmatch(",\n  " + text)[2] == "CHECK" {
			checks = append(checks, text)
		} else {
			keys = append(keys, text)
		}
	}
	s.checks += addTo(copied, checks) // this rebuilds the table and blocks writes, so it precedes the RENAME
	s.foreignKeys += addTo(t.Name, keys)
	s.digits += t.restoreDigits()
	for _, g := range t.triggers {
		end := ";;"
		for strings.Contains(g.statement, end) {
			end += "$"
		}
		s.triggers += use + "SET SESSION sql_mode = " + flavor.Quote(g.mode) + ";\nDELIMITER " + end + "\n" + g.statement + "\n" + end + "\nDELIMITER ;\n"
	}
}

// PutBack adds the statement that inserts the missing rows. It adds the UPDATE of changed rows as a comment, because
// that also reverts good changes.
func (s *Script) PutBack(live *Table, d Difference) {
	if d.Insert+d.Update != "" {
		s.repairs = append(s.repairs, repair{live, d})
	}
}

func (t *Table) triggerWarning() string {
	if len(t.triggers) == 0 {
		return ""
	}
	return comment("WARNING: the triggers of " + t.String() + " run for each row. They can change its values, and other tables.")
}

// text returns the statements of a repair. If cyclic is true, its rows may refer to others that are inserted later.
func (r repair) text(cyclic bool) string {
	text := "USE " + quote(r.live.Schema) + ";\n" + r.live.triggerWarning()
	if r.Insert != "" {
		insert := r.Insert + ";\n"
		if cyclic {
			insert = comment("The rows may refer to rows that are inserted later, so none of their foreign keys is checked.") + withoutChecks(insert)
		}
		text += comment("Inserts every row that "+r.live.String()+" lacks, including any that were deleted on purpose since.") + insert
	}
	if r.Update != "" {
		text += comment("WARNING: this UPDATE also reverts all good changes made to these rows since.\n"+
			"To run it, narrow its WHERE clause as needed and remove the comment marks.") + comment(r.Update+";")
	}
	return text
}

// rows returns the repairs with parents before their children, so that the foreign keys can be checked.
func (s *Script) rows() string {
	var b strings.Builder
	var inserts []repair
	var tables []*Table
	for _, r := range s.repairs {
		if r.Insert == "" {
			b.WriteString(r.text(false))
		} else {
			inserts, tables = append(inserts, r), append(tables, r.live)
		}
	}
	parentsFirst(tables, func(i int, later []Name) { b.WriteString(inserts[i].text(len(later) > 0)) })
	return b.String()
}

// String returns the script, or "" if there is nothing to do. Clients can write to a table as soon as it is renamed,
// so its foreign keys and triggers precede the inserts, which can take long or fail.
func (s *Script) String() string {
	text := s.defaults + s.checks + s.renames
	if s.versioned {
		text = keepHistory + text
	}
	if s.foreignKeys != "" {
		text += comment("The foreign keys are added without checking the existing rows.") + withoutChecks(s.foreignKeys)
	}
	text += s.digits
	if s.triggers != "" {
		text += s.triggers + scriptMode
	}
	text += s.rows() + s.reversed()
	if text == "" {
		return ""
	}
	return s.head + text
}
