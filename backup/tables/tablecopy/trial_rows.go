// This file judges the rows that a script has left on the temporary server. The standard is the table itself as it was
// before the mistake. The journal only says which rows were left out.

package tablecopy

import (
	"context"
	"slices"
	"strings"
)

// judge checks one table. listed is the number of its rows in the script's output.
func (t *Trial) judge(ctx context.Context, sub *Subject, listed int64) error {
	if sub.Excluded {
		return nil
	}
	if r := sub.Reversal; r != nil {
		if err := t.countOutcome(ctx, r, listed); err != nil {
			return err
		}
		if listed+r.Undone > 0 {
			return t.judgeRest(ctx, sub)
		}
	}
	got, err := t.Temporary.fingerprint(ctx, sub.Old)
	if err != nil {
		return err
	}
	return t.verdict(sub, got.difference(sub.before, sub.Old.judged()))
}

func (t *Trial) verdict(sub *Subject, difference string) error {
	if difference == "" {
		return nil
	}
	if t.hasTriggers {
		difference += "; if a trigger is the cause, drop it for the time of the undo"
	}
	return unproven("the SQL does not restore %s exactly: it leaves %s", sub.Old.Name, difference)
}

// countOutcome requires that the script's listing, its journal and the report agree, and completes the report.
func (t *Trial) countOutcome(ctx context.Context, r *Reversal, listed int64) error {
	done, err := t.Temporary.count(ctx, "SELECT COUNT(*) FROM "+r.Journal.SQL()+" WHERE ha_row <> 'after' AND ha_state = 'done'")
	if err != nil {
		return err
	}
	if done+listed != r.Changed() {
		return unproven("the transaction changed %d rows of %s, but the SQL accounts for %d", r.Changed(), r.live.Name, done+listed)
	}
	switch {
	case !r.AllOrNothing && (listed < r.Skipped || done < r.Undone):
		return unproven("the SQL does not skip all rows of %s that were changed again", r.live.Name)
	case !r.AllOrNothing:
		r.Reversed = done - r.Undone
	case !t.anyReversal(func(other *Reversal) bool { return other.journal.group == r.journal.group && other.settled != "" }):
		r.Reversed = done // on the primary, a later write to any of its rows stops the whole group
	}
	r.LeftOut = r.Changed() - r.Reversed - r.Undone - r.Skipped
	return nil
}

func (t *Trial) anyReversal(matches func(*Reversal) bool) bool {
	return slices.ContainsFunc(t.Subjects, func(sub *Subject) bool { return sub.Reversal != nil && matches(sub.Reversal) })
}

// identity returns the function that recognizes a row that was left out. Such a row must be as it was before or after the
// mistake. The exception is a total that another table's triggers keep: if rows are skipped, it is rightly in between.
func (t *Trial) identity(sub *Subject) func(hashedRow) checksum {
	j := sub.Journal
	mayBeTotal := t.hasTriggers && !sub.hasTriggers && len(j.key) > 0 && j.count[beforeRow] == sub.Reversal.Changed()
	skipsRows := t.anyReversal(func(r *Reversal) bool { return r.settled != "" })
	columns := j.columns
	if skipsRows && mayBeTotal {
		columns = j.key
	}
	var positions []int
	for _, c := range columns {
		positions = append(positions, slices.Index(j.columns, c))
	}
	return func(row hashedRow) checksum {
		values := make(hashedRow, len(positions))
		for i, position := range positions {
			values[i] = row[position]
		}
		return values.hash()
	}
}

// leeway says how many copies of a row may be missing or extra, because entries were left out.
type leeway struct{ missing, extra int64 }

// leftOut returns the leeway that the listed entries give, and those that were as before already on the primary.
func (t *Trial) leftOut(ctx context.Context, r *Reversal, identify func(hashedRow) checksum) (map[checksum]leeway, error) {
	j, rows := r.journal, map[checksum]leeway{}
	for _, kind := range []string{deletedRow, insertedRow, beforeRow, afterRow} {
		stateIn := kind
		if kind == afterRow {
			stateIn = beforeRow
		}
		numbers, err := t.Temporary.column(ctx, "SELECT ha_n FROM "+r.Journal.SQL()+" WHERE ha_row = '"+stateIn+"' AND ha_state <> 'done'")
		if err != nil {
			return nil, err
		}
		if !r.AllOrNothing {
			numbers = append(numbers, r.undone[stateIn]...)
		}
		for batch := range slices.Chunk(numbers, batchRows) {
			from := j.name.SQL() + " WHERE ha_row = '" + kind + "' AND ha_n IN (" + strings.Join(batch, ", ") + ")"
			err := t.Temporary.hashRows(ctx, from, j.columns, func(row hashedRow) {
				id := identify(row)
				allowed := rows[id]
				if kind == deletedRow || kind == beforeRow {
					allowed.missing++
				} else {
					allowed.extra++
				}
				rows[id] = allowed
			})
			if err != nil {
				return nil, err
			}
		}
	}
	return rows, nil
}

// judgeRest compares a table with its snapshot, without the rows that were left out.
func (t *Trial) judgeRest(ctx context.Context, sub *Subject) error {
	columns, identify := sub.Old.judged(), t.identity(sub)
	leftOut, err := t.leftOut(ctx, sub.Reversal, identify)
	if err != nil {
		return err
	}
	surplus := map[checksum]int64{}
	read := func(table Name, sign int64) (all, rest fingerprint, err error) {
		err = t.Temporary.hashRows(ctx, table.SQL(), columns, func(row hashedRow) {
			all.add(row, 1)
			if id := identify(row); leftOut[id] != (leeway{}) {
				surplus[id] += sign
			} else {
				rest.add(row, 1)
			}
		})
		return all, rest, err
	}
	saved, want, err := read(sub.Journal.snapshot, -1)
	if err != nil {
		return err
	}
	if difference := saved.difference(sub.before, columns); difference != "" {
		return unproven("the saved rows of %s have %s", sub.Old.Name, difference)
	}
	final, got, err := read(sub.Old.Name, 1)
	if err != nil {
		return err
	}
	if got.whole != want.whole {
		return t.verdict(sub, final.difference(saved, columns))
	}
	for id, n := range surplus {
		if n > leftOut[id].extra || -n > leftOut[id].missing {
			return t.verdict(sub, "too many or too few identical rows")
		}
	}
	return t.checkRowCount(ctx, sub, final.whole.rows)
}

// checkRowCount requires that no updated row was lost or doubled among those that were left out.
func (t *Trial) checkRowCount(ctx context.Context, sub *Subject, rows int64) error {
	r := sub.Reversal
	var missing, extra int64
	query := "SELECT SUM(ha_row = 'deleted'), SUM(ha_row = 'inserted') FROM " + r.Journal.SQL() + " WHERE ha_state <> 'done'"
	if err := t.Temporary.counts(ctx, query, &missing, &extra); err != nil {
		return err
	}
	least := sub.before.whole.rows - missing - int64(len(r.undone[deletedRow]))
	most := sub.before.whole.rows + extra + int64(len(r.undone[insertedRow]))
	if rows < least || rows > most {
		return t.verdict(sub, "too many or too few rows")
	}
	return nil
}
