// This file decides whether the operator gets the SQL.

package tables

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"ha/backup/tables/tablecopy"
	"ha/internal/coded"
)

const copyHint = "with --table and a time as --until, you get a copy of the whole table"

// prove tests the result's SQL on the temporary server. If it reverses no transaction, the tables there first lose the
// rows that the live ones lack.
func (j *Job) prove(ctx context.Context, source, primary *tablecopy.Session, all []*work, result *Result) error {
	reversing := result.Reverses != ""
	putsBack := slices.ContainsFunc(result.Tables, func(t Table) bool { return t.Dropped || t.lostRows(false) })
	if !reversing && !putsBack && !j.wholeMistake {
		return nil
	}
	if result.SQL == "" || !reversing && !putsBack {
		return result.checkUseful()
	}
	trial := tablecopy.Trial{Temporary: source, Primary: primary, Progress: func(detail string) {
		j.Progress("testing the SQL in the temporary server", detail)
	}}
	for _, w := range all {
		bystander := !reversing && !w.result.Dropped && !w.result.lostRows(false)
		if !bystander { // like any other table, it may get inserts from triggers
			trial.Subjects = append(trial.Subjects, w.subject(reversing))
		}
	}
	if err := trial.Run(ctx, result.SQL); err != nil {
		return err
	}
	result.Altered = trial.Altered()
	result.Tested = len(result.Altered) == 0
	return result.checkUseful()
}

// subject describes the table's part in the SQL.
func (w *work) subject(reversing bool) *tablecopy.Subject {
	r := w.result
	sub := &tablecopy.Subject{Old: w.Table, Live: w.live, SchemaOptions: w.schemaOptions, Journal: w.journal,
		Reversal: r.Reversal, Excluded: r.NotCompared != ""}
	switch {
	case r.Dropped:
		sub.Live, sub.Copy = nil, r.To
	case w.live == nil: // it has not changed, so it was not compared
		sub.Live = w.Table
	case !reversing && r.lostRows(false):
		sub.Copy = r.To
	}
	return sub
}

// checkUseful fails if there is something to reverse, and the SQL reverses none of it.
func (r *Result) checkUseful() error {
	var reasons []string
	for _, t := range r.Tables {
		if t.Dropped || t.Reversal != nil && t.Reversal.Reversed > 0 || r.Reverses == "" && t.lostRows(false) {
			return nil
		}
		reason := t.obstacle()
		if d := t.Difference; r.Reverses == "" && d != nil && (d.Changed > 0 || len(d.Columns) > 0) {
			reason = "its values or columns differ from the copy, but only missing rows are put back"
		}
		if reason != "" {
			reasons = append(reasons, t.From.String()+": "+reason)
		}
	}
	if len(reasons) == 0 {
		return nil
	}
	return tablecopy.Unproven("no row can be reversed; " + strings.Join(reasons, "; "))
}

// obstacle says why no row of the table is reversed. It returns "" if none needs to be.
func (t Table) obstacle() string {
	switch v := t.Reversal; {
	case v == nil:
		return t.NotCompared
	case v.Undone == v.Changed():
		return ""
	case v.HeldBack != "":
		return v.HeldBack
	case len(v.NoValue) > 0:
		return "there is no value for " + strings.Join(v.NoValue, ", ")
	case v.Skipped > 0:
		return "later writes changed " + rows(v.Skipped) + " again"
	}
	return "a unique key or another constraint refuses the old rows, or they depend on rows that cannot be reversed"
}

// withhold removes all SQL from the result, and explains the failure of its test.
func (j *Job) withhold(result *Result, cause error) error {
	result.SQL = ""
	result.Withheld = true
	result.Tested = false
	result.Altered = nil
	for _, t := range result.Tables {
		if t.Difference != nil {
			t.Difference.Insert, t.Difference.Update = "", ""
		}
		if v := t.Reversal; v != nil {
			v.Reversed, v.LeftOut = 0, v.Changed()-v.Undone-v.Skipped
		}
	}
	if !isUnproven(cause) {
		cause = fmt.Errorf("test the SQL in the temporary server: %w", cause)
	}
	hint := "no live table was changed; the new tables that the report names have the old rows, so use or drop them"
	if j.journalsOnly {
		hint += "; " + copyHint
	}
	return j.failure(cause, hint)
}

func isUnproven(err error) bool { return errors.As(err, new(tablecopy.Unproven)) }

// failure gives an error its exit code.
func (j *Job) failure(cause error, hint string) error {
	switch {
	case !isUnproven(cause):
		return coded.Failed("%w", cause).WithHint("%s", hint)
	case j.Mistake == nil:
		return coded.Refused(coded.CodeNotReversible, "cannot put the rows back: %w", cause).WithHint("%s", hint)
	}
	return coded.Refused(coded.CodeNotReversible, "cannot undo %s: %w", j.Mistake.GTID, cause).WithHint("%s", hint)
}
