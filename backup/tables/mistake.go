// This file has the steps of a job that reverse one transaction.

package tables

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"ha/backup/tables/tablecopy"
	"ha/internal/coded"
	"ha/mysqlctl/binlog/summary"
)

// Mistake is the transaction that follows the state of the restored server.
type Mistake struct {
	summary.Transaction
	// Apply executes it on that server.
	Apply func(context.Context) error
}

// losesData reports whether a change may do more than add rows. In statement format, an insert can be a REPLACE.
func losesData(c summary.Change) bool { return c.Kind != summary.Insert || c.Uncounted }

// Affected returns the tables and schemas that existed before the changes and were affected by them.
func Affected(changes []summary.Change) (names []tablecopy.Name) {
	var created []tablecopy.Name
	for _, c := range changes {
		switch name := (tablecopy.Name{Schema: c.Schema, Table: c.Table}); {
		case c.Kind == summary.Create || c.NewName:
			created = append(created, name)
		case c.Schema == "", name.IsSystem(), c.Kind == summary.Other, c.Table == "" && c.Kind != summary.Drop, !losesData(c):
		case !slices.Contains(names, name) && !slices.Contains(created, name):
			names = append(names, name)
		}
	}
	return names
}

// reversible reports whether the transaction updates or deletes rows, and changes no definition.
func (m *Mistake) reversible() bool {
	return m != nil && len(Affected(m.Changes)) > 0 &&
		!slices.ContainsFunc(m.Changes, func(c summary.Change) bool { return slices.Contains(summary.DDL, c.Kind) })
}

// may reports whether the transaction may make a kind of change. A statement can make any, through triggers.
func (m *Mistake) may(kind summary.Kind) bool {
	return slices.ContainsFunc(m.Changes, func(c summary.Change) bool { return c.Kind == kind || c.Uncounted })
}

// mayChange reports whether the transaction may change t. The log need not show the work of foreign keys, nor that of
// triggers if it has statements.
func (m *Mistake) mayChange(t *tablecopy.Table) bool {
	return t.FollowsParent() || slices.ContainsFunc(m.Changes, func(c summary.Change) bool {
		return c.Uncounted || strings.EqualFold(c.Schema, t.Schema) && strings.EqualFold(c.Table, t.Table)
	})
}

// inspectMistake finds what may have happened to each table, and leaves out the journals that an undo script has updated.
func (j *Job) inspectMistake(ctx context.Context, source *tablecopy.Session) error {
	if !j.Mistake.reversible() {
		return nil
	}
	j.effects = tablecopy.Effects{}
	var kept []summary.Change
	for _, c := range j.Mistake.Changes {
		t, err := source.Describe(ctx, tablecopy.Name{Schema: c.Schema, Table: c.Table})
		if err == nil && t != nil {
			err = source.Spread(ctx, j.effects, t, logged(c, t))
		}
		switch {
		case err != nil:
			return coded.Failed("read the restored data: %w", err)
		case t == nil:
		case t.IsJournal():
			continue
		case c.Uncounted && t.HasTriggers():
			j.triggering = append(j.triggering, t.Name)
		}
		kept = append(kept, c)
	}
	j.Mistake.Changes = kept
	return nil
}

// logged returns what a change in the log can mean for its table.
func logged(c summary.Change, t *tablecopy.Table) tablecopy.Writes {
	switch {
	case c.Kind == summary.Update:
		return tablecopy.Updates
	case c.Kind == summary.Delete:
		return tablecopy.Deletes
	case c.Uncounted: // REPLACE, or ON DUPLICATE KEY UPDATE
		return tablecopy.Inserts | tablecopy.Updates | tablecopy.Deletes
	case t.Versioned: // an update logs an insert too, for the history
		return tablecopy.Unlogged
	}
	return tablecopy.Inserts
}

// writes returns what the mistake may have done to t. A trigger cannot write to its own table.
func (j *Job) writes(t *tablecopy.Table) tablecopy.Writes {
	may := j.effects.Of(t.Name)
	function := slices.ContainsFunc(j.Mistake.Changes, func(c summary.Change) bool { return c.Uncounted && !c.IsDML() })
	if may == 0 || function || slices.ContainsFunc(j.triggering, func(n tablecopy.Name) bool { return n != t.Name }) {
		may |= tablecopy.Unlogged
	}
	return may
}

// findItems takes the tables from the mistake. For a reversal it adds those that foreign keys may have changed, which
// the binary log does not name.
func (j *Job) findItems(ctx context.Context, source *tablecopy.Session) error {
	if j.Mistake == nil {
		return coded.Refused(coded.CodeNotReached, "the replay did not reach the transaction").
			WithHint("to get tables as of the moment that it reached, name them with --table")
	}
	m := j.Mistake
	names := Affected(m.Changes)
	if len(names) == 0 {
		return coded.Refused(coded.CodeNoTable, "%s updated, deleted or dropped nothing in your tables", m.GTID).
			WithHint("`ha binlog search` shows what each transaction did")
	}
	j.journalsOnly = m.reversible()
	for i := 0; i < len(names); i++ {
		it := Item{names[i], names[i]}
		if suffix := before(m.GTID); it.To.Table == "" {
			it.To.Schema = withSuffix(it.To.Schema, suffix)
		} else {
			it.To.Table = withSuffix(it.To.Table, suffix)
		}
		j.Items = append(j.Items, it)
		if !j.journalsOnly {
			continue
		}
		t, err := source.Describe(ctx, it.From)
		if err != nil {
			return coded.Failed("read the restored data: %w", err)
		}
		if t == nil {
			continue // list refuses it
		}
		for _, child := range t.Cascades(m.may(summary.Delete) || t.Versioned, true) {
			if !slices.Contains(names, child) {
				names = append(names, child)
			}
		}
	}
	return nil
}

// record applies the mistake on the restored server, and fills the journals of the tables.
func (j *Job) record(ctx context.Context, source *tablecopy.Session, id string, all []*work) (err error) {
	all = slices.DeleteFunc(slices.Clone(all), func(w *work) bool { return w.IsJournal() || !j.Mistake.mayChange(w.Table) })
	if len(all) == 0 {
		return nil
	}
	if err := source.OpenScratch(ctx); err != nil {
		return fmt.Errorf("prepare the temporary server: %w", err)
	}
	for i, w := range all {
		j.Progress("reading "+w.String(), "")
		w.journal, err = source.Track(ctx, w.Table, fmt.Sprintf("%s_%d", id, i))
		if err != nil {
			return fmt.Errorf("save %s in the temporary server: %w", w.Name, err)
		}
	}
	j.Progress("applying "+j.Mistake.GTID+" in the temporary server", "")
	if err := j.Mistake.Apply(ctx); err != nil {
		return fmt.Errorf("apply %s in the temporary server: %w", j.Mistake.GTID, err)
	}
	var journals []*tablecopy.Journal
	for _, w := range all {
		j.Progress("finding the changed rows of "+w.String(), "")
		if err := source.Record(ctx, w.journal, j.writes(w.Table)); err != nil {
			return fmt.Errorf("find the changed rows of %s: %w", w.Name, err)
		}
		journals = append(journals, w.journal)
	}
	if err := source.Group(ctx, journals, j.effects); err != nil {
		return fmt.Errorf("follow the foreign keys of the changed rows: %w", err)
	}
	return nil
}

// changed reports whether the mistake is known to have changed rows of the table.
func (w *work) changed() bool { return w.journal != nil && w.journal.Table != nil }

// loadJournals copies to the stage the rows that the mistake changed.
func (j *Job) loadJournals(ctx context.Context, source, primary *tablecopy.Session, stage *tablecopy.Stage, all []*work) (err error) {
	if err := j.record(ctx, source, stage.ID, all); err != nil {
		return err
	}
	for _, w := range all {
		if !w.changed() {
			continue
		}
		w.journalName, err = freeName(ctx, primary, w.result.To, all)
		if err != nil {
			return err
		}
		entries := &work{Table: w.journal.Table, schemaOptions: w.schemaOptions, result: Table{Item: Item{w.Name, w.journalName}}}
		if err := j.load(ctx, source, primary, stage, entries); err != nil {
			return err
		}
		if j.journalsOnly {
			w.result = entries.result
		}
	}
	return nil
}

// freeName returns a name for the journal that goes with a copy. An earlier script may still need its own journal.
func freeName(ctx context.Context, primary *tablecopy.Session, copied tablecopy.Name, all []*work) (tablecopy.Name, error) {
	for n, suffix := 2, "_undo"; ; n, suffix = n+1, fmt.Sprint("_undo", n) {
		name := tablecopy.Name{Schema: copied.Schema, Table: withSuffix(copied.Table, suffix)}
		taken, err := primary.Exists(ctx, name)
		if err != nil || !taken && !slices.ContainsFunc(all, func(w *work) bool { return w.result.To == name || w.journalName == name }) {
			return name, err
		}
	}
}

// leftOut returns the tables that the mistake changed, as far as the log says, and that are not among all.
func (m *Mistake) leftOut(all []*work) (names []string) {
	for _, c := range m.Changes {
		name := tablecopy.Name{Schema: c.Schema, Table: c.Table}
		if c.IsDML() && c.Table != "" && !includes(all, name) && !slices.Contains(names, name.String()) {
			names = append(names, name.String())
		}
	}
	return names
}
