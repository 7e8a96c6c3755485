// This file finds the period columns with which the history of a system-versioned table is compared.

package compare

import (
	"context"
	"slices"
)

// These values of Column.Type stand for the column ROW END of a system-versioned table. The value that marks a
// current row is not compared as it is, because it depends on the server's version.
const (
	endTime        = "row end"
	endTransaction = "row end transaction"
)

// currentRow is the lowest ROW END of a current row. MariaDB 11.5 moved it to the year 2106.
const currentRow = "'2038-01-19 03:14:07.999999'"

// withPeriod returns the columns of the system-versioned table t, with the columns that tell when each row was valid.
// It removes those from keys, the candidates for the table's key.
//
// A table can be versioned by transaction IDs, which each server assigns itself. Then the comparison covers only
// whether a row is current.
func (r *Reader) withPeriod(ctx context.Context, t Table, keys map[string]Column) ([]Column, error) {
	start, end := "row_start", "row_end"
	err := r.Rows(ctx, func(v []string) {
		if v[1] == "ROW START" {
			start = v[0]
		} else {
			end = v[0]
		}
	}, r.sql.Period, t.Schema, t.Name)
	byTransaction := keys[end].Type == "bigint"
	delete(keys, start)
	delete(keys, end)
	columns := slices.DeleteFunc(t.Columns, func(c Column) bool { return c.Name == start || c.Name == end })
	if byTransaction {
		return append(columns, Column{Name: end, Type: endTransaction}), err
	}
	return append(columns, Column{Name: start, Type: "timestamp"}, Column{Name: end, Type: endTime}), err
}
