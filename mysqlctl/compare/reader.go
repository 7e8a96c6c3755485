// Package compare reads checksums of rows, definitions and accounts, so that two servers can be compared. Start at
// reader.go. health/verify runs the comparison and judges the differences.
package compare

import (
	"context"
	"database/sql"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// Reader is a MySQL session that reads data for a comparison. Canceling the context that created the Reader also
// kills its running statement in the server. A Reader is not safe for concurrent use.
type Reader struct {
	// DataDir is the server's data directory, if it is on this host.
	DataDir string

	conn     *sql.Conn
	close    func()
	flavor   flavor.Flavor
	sql      flavor.Comparison
	version  string
	complete bool // ShowAll has been called
}

// NewReader prepares the session c, which must already have run [flavor.SessionSetup], for comparing data.
// The function release must end the session. It is called by Close, or if NewReader fails.
func NewReader(ctx context.Context, c *sql.Conn, fl flavor.Flavor, release func()) (*Reader, error) {
	r := &Reader{conn: c, close: release, flavor: fl, sql: fl.Comparison()}
	err := r.Exec(ctx, r.sql.Begin)
	if err == nil {
		err = r.Rows(ctx, func(v []string) { r.version = flavor.VersionNumber(v[0]) }, "SELECT VERSION()")
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// ShowAll makes the session see what the server's settings hide, such as generated invisible primary
// keys, and makes Definitions independent of how a table was created. Agents of earlier releases lack
// this mode, so it must be used on both of the compared servers or on neither.
func (r *Reader) ShowAll(ctx context.Context) error {
	r.complete = true
	return r.Exec(ctx, r.sql.ShowAll)
}

// Version returns the server's version, such as 8.4.2.
func (r *Reader) Version() string { return r.version }

// Close ends the session, which releases its locks and its snapshot.
func (r *Reader) Close() { r.close() }

// Exec runs a statement on the session.
func (r *Reader) Exec(ctx context.Context, statement string) error {
	_, err := r.conn.ExecContext(ctx, statement)
	return conn.OrDeadline(ctx, err)
}

// Table describes how to read a table's rows. It is valid on any server with the same table definition.
type Table struct {
	Schema  string   `json:"schema"`
	Name    string   `json:"name"`
	Engine  string   `json:"engine"`
	Columns []Column `json:"columns"`       // all columns except virtual generated columns
	Index   string   `json:"index"`         // the index used to read the table in chunks; if empty, the table is read in one query
	Key     []Column `json:"key,omitempty"` // the leading columns of Index, not necessarily unique
	Kind    Kind     `json:"kind,omitempty"`
}

// Kind is the TABLE_TYPE of a table that is not an ordinary one.
type Kind string

// These are the kinds of tables.
const (
	Versioned Kind = "SYSTEM VERSIONED" // its history is compared too
	// Sequence has one row, with the first value that the server has not reserved. The values
	// in a server's cache are not replicated, and are not compared.
	Sequence Kind = "SEQUENCE"
)

// Column describes a table column, with what is needed to compute its checksum.
type Column struct {
	Name      string `json:"name"`
	Type      string `json:"type"` // the data type without its length, such as varchar
	Charset   string `json:"charset,omitempty"`
	Collation string `json:"collation,omitempty"`
	Long      bool   `json:"long,omitempty"` // may exceed longColumn bytes
}

// SupportsSnapshots reports whether the engine supports consistent reads, so that a comparison of any duration
// sees the table as of one moment.
func (t Table) SupportsSnapshots() bool {
	return strings.EqualFold(t.Engine, "InnoDB") && t.Kind != Sequence
}

func (t Table) String() string { return t.Schema + "." + t.Name }

func (t Table) from() string {
	text := " FROM " + flavor.QuoteName(t.Schema) + "." + flavor.QuoteName(t.Name)
	if t.Kind == Versioned {
		text += " FOR SYSTEM_TIME ALL"
	}
	if t.Index != "" {
		text += " FORCE INDEX (" + flavor.QuoteName(t.Index) + ")"
	}
	return text
}

// Tables returns the names and engines of a schema's comparable tables. It omits MEMORY tables: a server
// empties them at startup, and the first read then logs a transaction.
func (r *Reader) Tables(ctx context.Context, schema string) ([]Table, error) {
	var tables []Table
	err := r.Rows(ctx, func(v []string) {
		t := Table{Schema: schema, Name: v[0], Engine: v[1]}
		if kind := Kind(v[2]); kind == Versioned || kind == Sequence {
			t.Kind = kind
		}
		tables = append(tables, t)
	}, r.sql.Tables, schema)
	return tables, err
}

// longColumn is the length in bytes above which a string column is hashed instead of read in full.
const longColumn = 1024

// Describe returns t with its columns and key filled in. If the table does not exist, the result has no columns.
func (r *Reader) Describe(ctx context.Context, t Table) (Table, error) {
	all := make(map[string]Column)
	t.Columns = nil
	t.Index = ""
	t.Key = nil
	err := r.Rows(ctx, func(v []string) {
		octets, _ := strconv.ParseInt(v[4], 10, 64)
		c := Column{
			Name:      v[0],
			Type:      strings.ToLower(v[1]),
			Charset:   strings.Trim(v[2], "\x00"),
			Collation: strings.Trim(v[3], "\x00"),
			Long:      octets > longColumn,
		}
		all[c.Name] = c
		if v[5] == "0" {
			t.Columns = append(t.Columns, c)
		}
	}, `SELECT COLUMN_NAME, DATA_TYPE, CHARACTER_SET_NAME, COLLATION_NAME, CHARACTER_OCTET_LENGTH, EXTRA LIKE '%VIRTUAL GENERATED%'
 FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ? ORDER BY ORDINAL_POSITION`, t.Schema, t.Name)
	if err == nil && t.Kind == Versioned && len(t.Columns) > 0 {
		t.Columns, err = r.withPeriod(ctx, t, all)
	}
	if err != nil {
		return t, err
	}
	open := false // more columns of the chosen index may be added to the key
	err = r.Rows(ctx, func(v []string) {
		c := all[strings.Trim(v[1], "\x00")]
		switch first := v[2] == "1"; {
		case first && t.Index != "", !first && (!open || v[0] != t.Index):
			open = false
		case v[3] == "1" && c.ordered(): // the whole column is indexed, not just a prefix, and it is NOT NULL
			t.Index = v[0]
			t.Key = append(t.Key, c)
			open = true
		default:
			open = false
		}
	}, r.sql.Indexes, t.Schema, t.Name)
	return t, err
}

// Column types by kind.
var (
	numbers = []string{"tinyint", "smallint", "mediumint", "int", "bigint", "decimal", "year"}
	times   = []string{"date", "datetime", "timestamp", "time"}
	texts   = []string{"char", "varchar", "binary", "varbinary"}
)

// ordered reports whether the column's type is suitable for splitting a table into key ranges. ENUM is not, because
// it does not sort by its labels. FLOAT is not, because it loses precision when converted to text.
func (c Column) ordered() bool {
	return c.Name != "" && (slices.Contains(numbers, c.Type) || slices.Contains(times, c.Type) || slices.Contains(texts, c.Type))
}

// value returns the SQL expression that selects a key column as text, which Column.literal can turn back into SQL.
func (c Column) value() string {
	if slices.Contains(texts, c.Type) {
		return "HEX(" + flavor.QuoteName(c.Name) + ")"
	}
	return "CAST(" + flavor.QuoteName(c.Name) + " AS CHAR)"
}

var word, number10 = regexp.MustCompile(`^\w+$`), regexp.MustCompile(`^-?[0-9.]+$`)

// literal returns the SQL literal for a key value, in a form that lets MySQL use the index.
func (c Column) literal(value string) (string, error) {
	switch {
	case slices.Contains(texts, c.Type):
		if _, err := hex.DecodeString(value); err != nil {
			return "", fmt.Errorf("key value for column %s: %w", c.Name, err)
		}
		if c.Charset == "" {
			return "_binary X'" + value + "'", nil
		}
		if !word.MatchString(c.Charset) || !word.MatchString(c.Collation) {
			return "", fmt.Errorf("invalid character set %q or collation %q for column %s", c.Charset, c.Collation, c.Name)
		}
		return "_" + c.Charset + " X'" + value + "' COLLATE " + c.Collation, nil
	case slices.Contains(numbers, c.Type):
		if !number10.MatchString(value) {
			return "", fmt.Errorf("key value for column %s: %q is not a number", c.Name, value)
		}
		return value, nil
	}
	return flavor.Quote(value), nil
}

// digest returns the SQL expression that represents the column in a row's checksum, as ASCII text.
func (c Column) digest() string {
	n := flavor.QuoteName(c.Name)
	switch {
	case slices.Contains(numbers, c.Type), slices.Contains(times, c.Type):
	case c.Type == "bit", c.Type == "enum", c.Type == "set":
		n = "CAST(" + n + " AS UNSIGNED)"
	case c.Type == "float", c.Type == "double":
		n = "CAST(" + n + " AS DOUBLE)" // DOUBLE keeps digits that printing a FLOAT would round off
	case slices.Contains(texts, c.Type) && !c.Long:
		n = "HEX(" + n + ")"
	case c.Type == endTime:
		n = "IF(" + n + " >= " + currentRow + ", 'current', " + n + ")"
	case c.Type == endTransaction:
		n = "(" + n + " = ~0)"
	case c.Type == "json":
		n = "SHA2(CAST(" + n + " AS CHAR), 256)"
	default:
		n = "SHA2(CAST(" + n + " AS BINARY), 256)"
	}
	return "COALESCE(" + n + ", '~')"
}

// Bound is a position in a table's key order, with one value per key column. nil means unbounded.
type Bound []string

// Range selects the rows of a table whose key is greater than From and at most To.
type Range struct {
	From Bound `json:"from,omitempty"`
	To   Bound `json:"to,omitempty"`
}

// where returns the WHERE clause for a range. It uses OR, because MySQL uses no index for (a, b) > (1, 2).
func (t Table) where(g Range) (string, error) {
	var both []string
	for _, side := range []struct {
		at   Bound
		less string
		last string
	}{{g.From, " > ", " > "}, {g.To, " < ", " <= "}} {
		if side.at == nil {
			continue
		}
		if len(side.at) != len(t.Key) {
			return "", fmt.Errorf("%s: a range boundary has %d values, but the key has %d columns", t, len(side.at), len(t.Key))
		}
		var any []string
		equal := ""
		for i, c := range t.Key {
			v, err := c.literal(side.at[i])
			if err != nil {
				return "", err
			}
			op := side.less
			if i == len(t.Key)-1 {
				op = side.last
			}
			any = append(any, "("+equal+flavor.QuoteName(c.Name)+op+v+")")
			equal += flavor.QuoteName(c.Name) + " = " + v + " AND "
		}
		both = append(both, "("+strings.Join(any, " OR ")+")")
	}
	if len(both) == 0 {
		return "", nil
	}
	return " WHERE " + strings.Join(both, " AND "), nil
}

// Bound returns the key of the nth row in the range g, or nil if the range ends at or before that row.
func (r *Reader) Bound(ctx context.Context, t Table, g Range, n int64) (Bound, error) {
	if len(t.Key) == 0 {
		return nil, nil
	}
	where, err := t.where(g)
	if err != nil {
		return nil, err
	}
	var values, order []string
	for _, c := range t.Key {
		values, order = append(values, c.value()), append(order, flavor.QuoteName(c.Name))
	}
	var at Bound
	err = r.Rows(ctx, func(v []string) { at = v },
		fmt.Sprintf("SELECT %s%s%s ORDER BY %s LIMIT %d, 1", strings.Join(values, ", "), t.from(), where, strings.Join(order, ", "), max(n-1, 0)))
	if slices.Equal(at, g.To) {
		at = nil
	}
	return at, err
}

// Sum is the row count and the order-independent checksum of a range.
type Sum struct {
	Rows int64  `json:"rows"`
	Sum  string `json:"sum"`
}

// Sum computes the checksum of a range.
func (r *Reader) Sum(ctx context.Context, t Table, g Range) (Sum, error) {
	where, err := t.where(g)
	if err != nil {
		return Sum{}, err
	}
	var columns []string
	for _, c := range t.Columns {
		columns = append(columns, c.digest())
	}
	columns = append(columns, "''")
	var sum Sum
	err = r.Rows(ctx, func(v []string) {
		sum.Rows, _ = strconv.ParseInt(v[0], 10, 64)
		sum.Sum = v[1]
	}, "SELECT COUNT(*), COALESCE(SUM(CAST(CONV(LEFT(SHA2(CONCAT_WS(',', "+strings.Join(columns, ", ")+"), 256), 16), 16, 10) AS UNSIGNED)), 0)"+t.from()+where)
	return sum, err
}

// Snapshot starts a consistent snapshot, for the engines that support one.
func (r *Reader) Snapshot(ctx context.Context) error {
	return r.Exec(ctx, "START TRANSACTION WITH CONSISTENT SNAPSHOT")
}

// LockRange blocks changes and inserts in a range until the session is closed. It locks the whole table if
// the table has no key or its engine has no row locks.
func (r *Reader) LockRange(ctx context.Context, t Table, g Range) error {
	if !t.SupportsSnapshots() || len(t.Key) == 0 {
		return r.Exec(ctx, "LOCK TABLES "+flavor.QuoteName(t.Schema)+"."+flavor.QuoteName(t.Name)+" READ")
	}
	where, err := t.where(g)
	if err != nil {
		return err
	}
	if err := r.Exec(ctx, "START TRANSACTION"); err != nil {
		return err
	}
	return r.Rows(ctx, func([]string) {}, "SELECT COUNT(*)"+t.from()+where+r.sql.ShareLock)
}

// Executed returns the server's executed GTID set.
func (r *Reader) Executed(ctx context.Context) (gtid.Set, error) {
	return r.flavor.Executed(ctx, (&conn.Session{Conn: r.conn}).Read)
}

// BoundText formats a bound for display.
func (t Table) BoundText(b Bound) string {
	var values []string
	for i, v := range b {
		if i < len(t.Key) && slices.Contains(texts, t.Key[i].Type) {
			raw, err := hex.DecodeString(v)
			if v = "0x" + v; err == nil && utf8.Valid(raw) && t.Key[i].Charset != "" {
				v = strconv.Quote(string(raw))
			}
		}
		values = append(values, v)
	}
	return strings.Join(values, ", ")
}

// IsNumber reports whether the column has an exact numeric type.
func (c Column) IsNumber() bool { return slices.Contains(numbers, c.Type) }

// IsTime reports whether the column holds a date or a time.
func (c Column) IsTime() bool { return slices.Contains(times, c.Type) }
