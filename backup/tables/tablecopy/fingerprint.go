// This file compares the contents of tables. It hashes the values in this process, as the binary protocol delivers them,
// so it shares no comparison with the SQL that fills a journal or reverses it.

package tablecopy

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Unproven is the error that says why the SQL cannot be trusted to restore the tables exactly.
type Unproven string

// Error implements error.
func (u Unproven) Error() string { return string(u) }

func unproven(format string, args ...any) error { return Unproven(fmt.Sprintf(format, args...)) }

// hashedRow has a hash of each value of a row.
type hashedRow []checksum

// hash combines the hashes of the values.
func (r hashedRow) hash() checksum {
	buffer := make([]byte, 0, 16*len(r))
	for _, value := range r {
		buffer = value.appendTo(buffer)
	}
	var c checksum
	c.add([]any{buffer})
	return c
}

// fingerprint identifies a multiset of rows.
type fingerprint struct {
	whole   checksum
	columns []uint64 // only to name the columns that differ
}

// add adds a row, or removes it if sign is -1.
func (f *fingerprint) add(row hashedRow, sign int64) {
	if f.columns == nil {
		f.columns = make([]uint64, len(row))
	}
	for i, value := range row {
		f.columns[i] += uint64(sign) * value.sum[0]
	}
	f.whole.rows += sign
	for i, part := range row.hash().sum {
		f.whole.sum[i] += uint64(sign) * part
	}
}

// difference describes how f differs from want, or returns "" if they have the same rows.
func (f fingerprint) difference(want fingerprint, columns []column) string {
	if f.whole == want.whole {
		return ""
	}
	if f.whole.rows != want.whole.rows {
		return fmt.Sprintf("a row count of %d instead of %d", f.whole.rows, want.whole.rows)
	}
	var differing []string
	for i := range min(len(f.columns), len(want.columns)) {
		if f.columns[i] != want.columns[i] {
			differing = append(differing, quote(columns[i].name))
		}
	}
	if len(differing) == 0 {
		return "values in the wrong rows"
	}
	return "other values in " + strings.Join(differing, ", ")
}

// facets returns the expressions that together determine a column's value.
func (c column) facets() []string {
	v := quote(c.name)
	switch {
	case c.hasMembers():
		return []string{v, c.selected()}
	case c.isJSON(): // the text does not tell a date from a string
		return []string{v, v + " = " + reparsed(v)}
	}
	return []string{v}
}

// tracked returns the columns that a journal of t has.
func (t *Table) tracked() []column {
	columns := t.stored()
	for _, name := range t.key {
		if c, _ := t.find(name); c.generated {
			columns = append(columns, c)
		}
	}
	return columns
}

// judged returns the columns that must get their old values back: the tracked ones, and then the stored generated ones.
func (t *Table) judged() []column {
	columns := t.tracked()
	for _, c := range t.columns {
		if !c.virtual && !c.period && !slices.Contains(columns, c) {
			columns = append(columns, c)
		}
	}
	return columns
}

// hashRows calls each for every row. The slice is reused.
func (s *Session) hashRows(ctx context.Context, from string, columns []column, each func(hashedRow)) error {
	var list []string
	bounds := []int{0}
	for _, c := range columns {
		list = append(list, c.facets()...)
		bounds = append(bounds, len(list))
	}
	row := make(hashedRow, len(columns))
	return s.read(ctx, from, strings.Join(list, ", "), func(values []any) error {
		clear(row)
		for i := range row {
			row[i].add(values[bounds[i]:bounds[i+1]])
		}
		each(row)
		return nil
	})
}

// fingerprint reads the current rows of t.
func (s *Session) fingerprint(ctx context.Context, t *Table) (f fingerprint, err error) {
	err = s.hashRows(ctx, t.SQL(), t.judged(), func(row hashedRow) { f.add(row, 1) })
	return f, err
}

// checkJournal requires that the entries, in the numbers that will be reported, are all that the transaction changed.
func (s *Session) checkJournal(ctx context.Context, j *Journal) error {
	var got fingerprint
	if err := s.hashRows(ctx, j.of.SQL(), j.columns, func(row hashedRow) { got.add(row, 1) }); err != nil {
		return err
	}
	for _, part := range []struct {
		kind        string
		sign, count int64
	}{
		{deletedRow, 1, j.count[deletedRow]}, {insertedRow, -1, j.count[insertedRow]},
		{beforeRow, 1, j.count[beforeRow]}, {afterRow, -1, j.count[beforeRow]},
	} {
		var count int64
		err := s.hashRows(ctx, j.name.SQL()+" WHERE ha_row = '"+part.kind+"'", j.columns, func(row hashedRow) {
			got.add(row, part.sign)
			count++
		})
		if err != nil {
			return err
		}
		if count != part.count {
			return unproven("the journal of %s has %d entries of the kind %q instead of %d", j.of.Name, count, part.kind, part.count)
		}
	}
	if difference := got.difference(j.trackedBefore, j.columns); difference != "" {
		return unproven("the journal of %s does not record the changes exactly: it would give %s", j.of.Name, difference)
	}
	return nil
}
