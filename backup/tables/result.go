package tables

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ha/backup/tables/tablecopy"
)

// Result describes the restored tables.
type Result struct {
	Tables []Table `json:"tables"`
	// NotRestored lists the schema's views, routines, events, sequences and tables that cannot be copied.
	NotRestored []string `json:"not_restored,omitempty"`
	// Reverses is the GTID of the transaction that the SQL reverses. If it is empty, the SQL inserts all missing rows.
	Reverses string `json:"reverses,omitempty"`
	// NotReversed lists the other tables that this transaction changed.
	NotReversed []string `json:"not_reversed,omitempty"`
	// SQL is the script for the mysql client that puts the rows and dropped tables back. It is empty if nothing differs.
	SQL string `json:"sql"`
	// Tested is true if this SQL restored the tables on the temporary server.
	Tested bool `json:"tested"`
	// Altered lists the tables whose new definitions prevented that. The same steps were tested on the old definitions.
	Altered []string `json:"altered,omitempty"`
	// Withheld is true if there is no SQL because it did not pass its test.
	Withheld bool `json:"withheld,omitempty"`
}

// Table describes one copy, and how the live table differs from it.
type Table struct {
	Item
	Rows  int64 `json:"rows"`
	Bytes int64 `json:"bytes"`
	// History is true for a system-versioned table. The copy and Rows then include the old versions of rows.
	History bool `json:"history,omitempty"`
	// Dropped is true if there was no live table.
	Dropped    bool                  `json:"dropped"`
	Difference *tablecopy.Difference `json:"difference,omitempty"`
	// Reversal is set if the SQL reverses a transaction in this table.
	Reversal *tablecopy.Reversal `json:"reversal,omitempty"`
	// NotCompared is the reason why the live table could not be compared.
	NotCompared string `json:"not_compared,omitempty"`
	// Omitted lists the constraints, triggers and defaults that the copy lacks.
	Omitted []string `json:"omitted,omitempty"`
	// Cascades lists the tables that were not restored although a DELETE of the missing rows changed them too.
	Cascades []string `json:"cascades,omitempty"`
	// InexactJSON counts the rows in which a value inside a JSON document has changed its type.
	InexactJSON int64 `json:"inexact_json,omitempty"`
	// Regenerated is true if a stored generated column has other values in the copy than it had.
	Regenerated bool `json:"regenerated,omitempty"`
}

// compare fills in the result. The copies exist by now, so a failure is reported for its table only.
func (j *Job) compare(ctx context.Context, primary *tablecopy.Session, all []*work, result *Result) {
	script := primary.NewScript()
	if j.journalsOnly || slices.ContainsFunc(all, (*work).changed) {
		result.Reverses, result.NotReversed = j.Mistake.GTID, j.Mistake.leftOut(all)
	}
	for _, w := range all {
		if j.journalsOnly && !w.changed() {
			continue
		}
		j.Progress("comparing "+w.String(), "")
		if !j.journalsOnly {
			w.result.Omitted, w.result.History = w.Omitted(), w.Versioned
		}
		if err := j.compareTable(ctx, primary, script, w, result.Reverses != ""); err != nil {
			w.result.NotCompared = err.Error()
		}
		for _, child := range w.Cascades(w.result.lostRows(result.Reverses != ""), false) {
			if !includes(all, child) {
				w.result.Cascades = append(w.result.Cascades, child.String())
			}
		}
		result.Tables = append(result.Tables, w.result)
	}
	script.HoldBack()
	result.SQL = script.String()
}

// lostRows reports whether the SQL inserts rows into the table.
func (t Table) lostRows(reversing bool) bool {
	if reversing {
		return t.Reversal != nil && t.Reversal.Deleted > 0
	}
	return t.Difference != nil && t.Difference.Missing > 0
}

// compareTable adds one table to the script. While reversing a transaction, it leaves all other differences alone.
func (j *Job) compareTable(ctx context.Context, primary *tablecopy.Session, script *tablecopy.Script, w *work, reversing bool) error {
	r := &w.result
	live, err := primary.Describe(ctx, w.Name)
	switch {
	case err != nil:
		return err
	case live == nil && j.journalsOnly:
		return errors.New("it no longer exists; undo its DROP or RENAME first")
	case live == nil || r.To == r.From:
		r.Dropped = true
		script.Recreate(w.Table, r.To, w.schemaOptions)
		return nil
	case live.Engine == "":
		return errors.New("it is a view now")
	case live.Uncopyable() != "":
		return errors.New("it is a " + live.Uncopyable() + " now")
	}
	w.live = live
	if !j.journalsOnly {
		d, err := primary.Compare(ctx, w.Table, r.To, live)
		if err != nil {
			return err
		}
		r.Difference = &d
		if !reversing {
			script.PutBack(live, d)
		}
	}
	if w.changed() {
		r.Reversal, err = primary.Review(ctx, w.journal, w.journalName, live)
		if err != nil {
			return err
		}
		script.Reverse(r.Reversal)
	}
	return nil
}

// Text returns the report for the operator, without the SQL.
func (r Result) Text() string {
	var b strings.Builder
	for _, t := range r.Tables {
		if t.Reversal != nil && t.Reversal.Journal == t.To {
			fmt.Fprintln(&b, t.From)
		} else {
			fmt.Fprintf(&b, "%s has %s of %s\n", t.To, rows(t.Rows), t.From)
		}
		for _, line := range t.lines(r.Reverses != "", r.Withheld) {
			b.WriteString("  " + line + "\n")
		}
	}
	switch {
	case r.Tested:
		b.WriteString("the SQL passed its test in the temporary server\n")
	case len(r.Altered) > 0:
		b.WriteString("warning: the definition of " + strings.Join(r.Altered, ", ") + " has changed, so this SQL could not be tested; " +
			"the same steps passed the test with the old definition\n")
	}
	if r.Reverses != "" && !r.Withheld {
		b.WriteString("the SQL reverses only " + r.Reverses + "; to put back all missing rows, use --table with a time as --until\n")
	}
	if len(r.NotReversed) > 0 {
		b.WriteString("the transaction also changed " + strings.Join(r.NotReversed, ", ") + "; to reverse that too, name all tables with --table\n")
	}
	if len(r.NotRestored) > 0 {
		b.WriteString("not restored (use --rescue to read their definitions): " + strings.Join(r.NotRestored, ", ") + "\n")
	}
	return b.String()
}

func rows(n int64) string {
	if n == 1 {
		return "1 row"
	}
	return fmt.Sprintf("%d rows", n)
}

// sampled describes a number of rows and the first of their keys.
func sampled(n int64, columns, keys []string) string {
	if len(keys) == 0 {
		return rows(n)
	}
	text := fmt.Sprintf("%s, (%s) = %s", rows(n), strings.Join(columns, ", "), strings.Join(keys, " "))
	if n > int64(len(keys)) {
		text += " ..."
	}
	return text
}

func (t Table) lines(reversing, withheld bool) (lines []string) {
	add := func(when bool, text string) {
		if when {
			lines = append(lines, text)
		}
	}
	add(t.History, "these rows include the history of the system-versioned table; only current rows are compared and inserted")
	add(t.Dropped && t.From != t.To, "the live table no longer exists")
	add(t.NotCompared != "", "warning: not compared with the live table, and not in the SQL: "+t.NotCompared)
	if d := t.Difference; d != nil {
		add(true, "missing from the live table: "+sampled(d.Missing, d.Key, d.MissingKeys))
		add(len(d.Key) > 0, "different in the live table: "+sampled(d.Changed, d.Key, d.ChangedKeys))
		add(true, "only in the live table, left alone: "+rows(d.OnlyLive))
	}
	if v := t.Reversal; v != nil {
		add(v.Deleted > 0, "the transaction deleted "+rows(v.Deleted))
		add(v.Updated > 0, "the transaction updated "+rows(v.Updated)+": "+strings.Join(v.Columns, ", "))
		add(v.Inserted > 0, "the transaction inserted "+rows(v.Inserted))
		add(v.Undone > 0, "already as before: "+rows(v.Undone))
		add(true, "changed again since, and skipped: "+sampled(v.Skipped, v.Key, v.SkippedKeys))
		add(!withheld, "the SQL reverses "+rows(v.Reversed))
		add(!withheld && v.LeftOut > 0, "warning: the SQL also leaves out "+rows(v.LeftOut)+", and lists the reasons when it runs")
		add(withheld, "the journal "+v.Journal.String()+" lists these rows")
		add(!withheld, "the SQL needs the journal "+v.Journal.String()+", which lists these rows; drop it afterwards")
		add(len(v.NoValue) > 0, "warning: the SQL leaves this table alone, because the deleted rows have no value for "+strings.Join(v.NoValue, ", ")+
			"; give the column a default or its old name and repeat the command, or insert the rows from the journal")
		add(v.AllOrNothing && v.HeldBack == "",
			"warning: old and new rows could not be matched with certainty, so the SQL reverses this table and those linked to it "+
				"in one transaction, and changes nothing unless it can reverse every row")
		add(v.HeldBack != "", "warning: the SQL leaves this table alone, because old and new rows could not be matched with certainty, and "+v.HeldBack)
		add(len(v.Triggers) > 0, "warning: triggers ("+strings.Join(v.Triggers, ", ")+") can change the rows that the SQL puts back, and other tables")
		for _, change := range v.ColumnChanges {
			add(true, "column "+change)
		}
	}
	if d := t.Difference; d != nil && !reversing {
		add(d.Changed > 0, "warning: the SQL does nothing for the different rows, because its UPDATE is a comment; `ha undo GTID` reverses a wrong UPDATE")
		add(len(d.Key) == 0, "warning: the table has no key, so a changed row counts as missing, and the SQL inserts its old version too")
		add(len(d.InsertTriggers) > 0, "warning: INSERT triggers ("+strings.Join(d.InsertTriggers, ", ")+
			") can change the rows that the SQL puts back, and other tables; compare the rows with the copy before you drop it")
		add(d.KeysReused,
			"warning: AUTO_INCREMENT was reset, as by TRUNCATE, so the different rows may be new ones with old keys; the UPDATE would overwrite them")
		for _, change := range d.Columns {
			add(true, "column "+change)
		}
	}
	add(len(t.Omitted) > 0, "the restored copy was created without these parts of the table's definition: "+strings.Join(t.Omitted, ", "))
	add(len(t.Cascades) > 0, "warning: a DELETE also changes "+strings.Join(t.Cascades, ", ")+" through foreign keys; restore those tables too")
	add(t.InexactJSON > 0, "warning: in "+rows(t.InexactJSON)+", a DECIMAL, date or binary value inside a JSON document became a JSON number or string")
	add(t.Regenerated, "warning: generated columns have other values in the copy; if they depend on the time zone, insert from the copy in yours")
	return lines
}
