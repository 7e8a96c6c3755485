package flavor

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"slices"
	"strconv"
	"strings"
)

// Querier runs a query that changes nothing and passes its rows to scan. It may call scan a second
// time if it retries on a new connection.
type Querier func(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error

// Execer runs a statement that changes something.
type Execer func(ctx context.Context, statement string, args ...any) error

// Each runs statements in order, up to the first that fails.
func (exec Execer) Each(ctx context.Context, statements ...string) error {
	for _, statement := range statements {
		if err := exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// One reads the first row into dest. It returns sql.ErrNoRows if there is none.
func (q Querier) One(ctx context.Context, dest []any, query string, args ...any) error {
	return q(ctx, func(rows *sql.Rows) error {
		if !rows.Next() {
			return errors.Join(rows.Err(), sql.ErrNoRows)
		}
		return rows.Scan(dest...)
	}, query, args...)
}

// Collect returns one value for each row of a query.
func Collect[T any](ctx context.Context, q Querier, scan func(*sql.Rows, *T) error, query string, args ...any) ([]T, error) {
	var all []T
	err := q(ctx, func(rows *sql.Rows) error {
		for all = nil; rows.Next(); {
			var v T
			if err := scan(rows, &v); err != nil {
				return err
			}
			all = append(all, v)
		}
		return nil
	}, query, args...)
	return all, err
}

// Column returns the values of a query that has one column.
func Column[T any](ctx context.Context, q Querier, query string, args ...any) ([]T, error) {
	return Collect(ctx, q, func(rows *sql.Rows, v *T) error { return rows.Scan(v) }, query, args...)
}

// IDs reads a column of connection IDs and drops duplicates.
func (q Querier) IDs(ctx context.Context, query string, args ...any) ([]uint64, error) {
	ids, err := Column[uint64](ctx, q, query, args...)
	seen := make(map[uint64]bool, len(ids))
	return slices.DeleteFunc(ids, func(id uint64) bool {
		duplicate := seen[id]
		seen[id] = true
		return duplicate
	}), err
}

// Text returns all rows of a query as strings. A NULL is returned as "\x00".
func (q Querier) Text(ctx context.Context, query string) (all [][]string, err error) {
	err = q(ctx, func(rows *sql.Rows) error {
		all = nil
		return ScanText(rows, func(v []string) { all = append(all, v) })
	}, query)
	return all, err
}

// Pairs returns the rows of a query with two columns, such as SHOW VARIABLES, by their first column.
func (q Querier) Pairs(ctx context.Context, query string) (map[string]string, error) {
	rows, err := q.Text(ctx, query)
	all := make(map[string]string, len(rows))
	for _, v := range rows {
		all[v[0]] = v[1]
	}
	return all, err
}

// ScanText calls f with each row as strings. A NULL is passed as "\x00".
func ScanText(rows *sql.Rows, f func([]string)) error { return scanText(rows, "\x00", f) }

// scanText is like ScanText, but the caller chooses the string that represents a NULL.
func scanText(rows *sql.Rows, null string, f func([]string)) error {
	columns, err := rows.Columns()
	if err != nil {
		return err
	}
	values, dest := make([]sql.NullString, len(columns)), make([]any, len(columns))
	for i := range values {
		dest[i] = &values[i]
	}
	for rows.Next() {
		if err := rows.Scan(dest...); err != nil {
			return err
		}
		v := make([]string, len(values))
		for i := range values {
			v[i] = values[i].String
			if !values[i].Valid {
				v[i] = null
			}
		}
		f(v)
	}
	return rows.Err()
}

// Row maps the column names of a result row to their values. A NULL is stored as "".
type Row map[string]string

// Sets runs several statements in one round trip and groups their rows by the value of the column "kind". Rows of
// SHOW statements lack that column and get the key "replica". Master and Slave in column names become Source and Replica.
func (q Querier) Sets(ctx context.Context, query string) (map[string][]Row, error) {
	var sets map[string][]Row
	err := q(ctx, func(rows *sql.Rows) error {
		sets = make(map[string][]Row)
		for {
			columns, err := rows.Columns()
			if err != nil {
				return err
			}
			for i, name := range columns {
				columns[i] = modernWords.Replace(name)
			}
			err = scanText(rows, "", func(values []string) {
				r := make(Row, len(columns))
				for i, name := range columns {
					r[name] = values[i]
				}
				kind := cmp.Or(r["kind"], "replica")
				sets[kind] = append(sets[kind], r)
			})
			if err != nil || !rows.NextResultSet() {
				return cmp.Or(err, rows.Err())
			}
		}
	}, query)
	return sets, err
}

// modernWords converts the column names of SHOW SLAVE STATUS to those of SHOW REPLICA STATUS.
var modernWords = strings.NewReplacer("Master", "Source", "Slave", "Replica")

// IsOn reports whether the value of a variable or column means true.
func IsOn(value string) bool { return value == "ON" || value == "1" || value == "YES" }

// Number parses an integer. It returns 0 for anything that is not a number.
func Number(value string) int64 {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		f, _ := strconv.ParseFloat(value, 64)
		return int64(f)
	}
	return n
}

// Quote returns s as an SQL string literal. Backslash escapes are safe, because the agent's sessions
// never use NO_BACKSLASH_ESCAPES.
func Quote(s string) string {
	r := strings.NewReplacer(`\`, `\\`, `'`, `''`, "\x00", `\0`, "\n", `\n`, "\r", `\r`, "\x1a", `\Z`)
	return "'" + r.Replace(s) + "'"
}

// QuoteName quotes an identifier.
func QuoteName(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// Definer converts a DEFINER column to the value of a DEFINER clause. In MariaDB, a definer without a host is a
// role. MariaDB skips the version comment, and would otherwise take the role for an account at any host.
func Definer(column string) string {
	at := max(strings.LastIndexByte(column, '@'), 0) // use the last @, because a user name may contain an @ but a host name may not
	user, host := column[:at], strings.TrimPrefix(column[at:], "@")
	if host == "" {
		return QuoteName(user) + " /*!50700 @`` */"
	}
	return QuoteName(user) + "@" + QuoteName(host)
}
