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
	// SQL is the script for the mysql client that puts the rows and dropped tables back. It is empty if nothing differs.
	SQL string `json:"sql"`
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
	restored := func(n tablecopy.Name) bool {
		return slices.ContainsFunc(all, func(w *work) bool { return w.Name == n })
	}
	for _, w := range all {
		j.Progress("comparing "+w.String(), "")
		w.result.Omitted, w.result.History = w.Omitted(), w.Versioned
		if err := w.compare(ctx, primary, script, restored); err != nil {
			w.result.NotCompared = err.Error()
		}
		result.Tables = append(result.Tables, w.result)
	}
	result.SQL = script.String()
}

func (w *work) compare(ctx context.Context, primary *tablecopy.Session, script *tablecopy.Script, restored func(tablecopy.Name) bool) error {
	r := &w.result
	live, err := primary.Describe(ctx, w.Name)
	switch {
	case err != nil:
		return err
	case live == nil || r.To == r.From:
		r.Dropped = true
		script.Recreate(w.Table, r.To, w.schemaOptions)
		return nil
	case live.Engine == "":
		return errors.New("it is a view now")
	case live.Uncopyable() != "":
		return errors.New("it is a " + live.Uncopyable() + " now")
	}
	d, err := primary.Compare(ctx, w.Table, r.To, live)
	if err != nil {
		return err
	}
	r.Difference = &d
	script.PutBack(live, d)
	for _, child := range w.Children {
		if d.Missing > 0 && !restored(child) {
			r.Cascades = append(r.Cascades, child.String())
		}
	}
	return nil
}

// Text returns the report for the operator, without the SQL.
func (r Result) Text() string {
	var b strings.Builder
	for _, t := range r.Tables {
		fmt.Fprintf(&b, "%s has %s of %s\n", t.To, rows(t.Rows), t.From)
		for _, line := range t.lines() {
			b.WriteString("  " + line + "\n")
		}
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

func (t Table) lines() (lines []string) {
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
		add(len(d.Key) == 0, "warning: the table has no key, so a changed row counts as missing, and the SQL inserts its old version too")
		add(len(d.InsertTriggers) > 0, "warning: INSERT triggers ("+strings.Join(d.InsertTriggers, ", ")+
			") can change the rows that the SQL puts back, and other tables; compare the rows with the copy before you drop it")
		add(d.KeysReused, "warning: AUTO_INCREMENT was reset, as by TRUNCATE, so the different rows may be new ones with old keys; the UPDATE would overwrite them")
		for _, change := range d.Columns {
			add(true, "column "+change)
		}
	}
	add(len(t.Omitted) > 0, "not in the copy: "+strings.Join(t.Omitted, ", "))
	add(len(t.Cascades) > 0, "warning: a DELETE also changes "+strings.Join(t.Cascades, ", ")+" through foreign keys; restore those tables too")
	add(t.InexactJSON > 0, "warning: in "+rows(t.InexactJSON)+", a DECIMAL, date or binary value inside a JSON document became a JSON number or string")
	add(t.Regenerated, "warning: generated columns have other values in the copy; if they depend on the time zone, set yours in the SQL in place of '+00:00'")
	return lines
}
