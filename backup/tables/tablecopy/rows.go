package tablecopy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Limits of one INSERT. A larger row is sent alone.
const (
	batchBytes   = 1 << 20
	batchRows    = 1000
	batchValues  = 20000
	batchTimeout = 10 * time.Minute
)

const (
	// rawNames makes strings cross the connection as the bytes that are stored, whatever their character set.
	rawNames  = "SET NAMES binary"
	textNames = "SET NAMES utf8mb4 COLLATE utf8mb4_general_ci"
)

// numbered reports whether the column is copied as a number, because its text can be ambiguous.
func (c column) numbered() bool { return c.hasMembers() || c.kind == "bit" }

func (c column) isBinary() bool {
	return strings.Contains(c.kind, "binary") || strings.Contains(c.kind, "blob")
}

func (c column) isJSON() bool { return c.kind == "json" }

// parsed reports whether the column has one of MariaDB's types that are read as text, but would take a
// binary string for their stored form.
func (c column) parsed() bool { return c.kind == "uuid" || c.kind == "inet4" || c.kind == "inet6" }

// selected returns the expression that reads the column.
func (c column) selected() string {
	if c.numbered() {
		return "CAST(" + quote(c.name) + " AS UNSIGNED)"
	}
	return quote(c.name)
}

// verified returns the expression that checks a copied value. The number of a member alone would hide a wrong definition.
func (c column) verified() string {
	if c.hasMembers() {
		return "CONCAT(" + c.selected() + ", ':', CAST(" + quote(c.name) + " AS BINARY))"
	}
	return c.selected()
}

// placeholder returns the expression that writes a value that selected has read.
func (c column) placeholder() string {
	switch {
	case c.numbered():
		return "CAST(CONVERT(? USING ascii) AS UNSIGNED)" // MySQL can change a bare parameter that needs all 64 bits
	case c.isJSON(), c.parsed():
		return "CONVERT(? USING utf8mb4)"
	}
	return "?"
}

// reparsed returns the JSON value that results from parsing the text of another. SQL has no other way to
// transfer JSON. It turns a DECIMAL in a document into a DOUBLE, and a date or binary value into a string.
func reparsed(value string) string { return "CAST(CONVERT(" + value + " USING utf8mb4) AS JSON)" }

func names(columns []column, prefix string) string {
	return joined(columns, ", ", func(c column) string { return prefix + quote(c.name) })
}

// read calls each for every row. It uses the binary protocol, because the text of a FLOAT is rounded.
func (s *Session) read(ctx context.Context, from, list string, each func([]any) error) error {
	if err := s.exec(ctx, rawNames); err != nil {
		return err
	}
	statement, err := s.c.PrepareContext(ctx, "SELECT "+list+" FROM "+from)
	if err != nil {
		return err
	}
	defer statement.Close()
	reading, cancel := context.WithCancel(ctx)
	defer cancel()
	rows, err := statement.QueryContext(reading)
	if err != nil {
		return err
	}
	err = scan(rows, func(row []any) error {
		err := each(row)
		if err != nil {
			cancel() // otherwise closing the result would read the rest of the table
		}
		return err
	})
	if err != nil {
		return err
	}
	return s.exec(ctx, textNames)
}

func sizeOf(row []any) (n int) {
	for _, v := range row {
		text, _ := v.([]byte)
		n += max(len(text), 8)
	}
	return n
}

// Copy inserts the rows of t on the source into the table to. Each batch is one transaction, and before is
// called ahead of it. After an error, both sessions are unusable.
func (s *Session) Copy(ctx context.Context, source *Session, t *Table, to Name, before func(rows, bytes int) error) error {
	return s.copyFrom(ctx, source, t, t.allRows(t.Name), to, before)
}

// copyFrom is Copy for the rows that a FROM clause selects.
func (s *Session) copyFrom(ctx context.Context, source *Session, t *Table, from string, to Name, before func(rows, bytes int) error) error {
	if t.Versioned {
		if err := s.exec(ctx, insertHistory); err != nil {
			return err
		}
	}
	columns := append(t.stored(), t.period()...)
	head := "INSERT INTO " + to.SQL() + " (" + names(columns, "") + ") VALUES "
	tuple := ",(" + joined(columns, ",", column.placeholder) + ")"
	var values []any
	var rows, bytes int
	flush := func() error {
		if rows == 0 {
			return nil
		}
		if err := before(rows, bytes); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(ctx, batchTimeout)
		defer cancel()
		err := s.insert(ctx, head+strings.Repeat(tuple, rows)[1:], values)
		values = nil
		rows = 0
		bytes = 0
		return err
	}
	if err := s.exec(ctx, rawNames); err != nil {
		return err
	}
	err := source.read(ctx, from, joined(columns, ", ", column.selected), func(row []any) (err error) {
		size := sizeOf(row)
		if rows == batchRows || bytes+size > batchBytes || len(values)+len(row) > batchValues {
			err = flush()
		}
		values = append(values, row...)
		rows = rows + 1
		bytes = bytes + size
		return err
	})
	if err == nil {
		err = flush()
	}
	return cmp.Or(err, s.exec(ctx, textNames))
}

// checksum is a digest of rows that does not depend on their order.
type checksum struct {
	rows int64
	sum  [2]uint64
}

func (c *checksum) add(row []any) {
	h := sha256.New()
	for _, v := range row {
		if text, ok := v.([]byte); ok {
			fmt.Fprintf(h, "b%d:", len(text))
			h.Write(text)
		} else {
			fmt.Fprintf(h, "v%v;", v)
		}
	}
	digest := h.Sum(nil)
	c.rows++
	c.sum[0] += binary.BigEndian.Uint64(digest)
	c.sum[1] += binary.BigEndian.Uint64(digest[8:])
}

func (c *checksum) appendTo(buffer []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(buffer, c.sum[0]), c.sum[1])
}

// Verify reads t on the source and its copy on this server, and fails if any copied value differs. regenerated is
// true if a stored generated column has other values in the copy. It calls progress for each row of the copy.
func (s *Session) Verify(ctx context.Context, source *Session, t *Table, copied Name, progress func()) (regenerated bool, err error) {
	columns := append(t.stored(), t.period()...)
	n := len(columns)
	for _, c := range t.columns {
		if c.generated && !c.virtual && !c.period {
			columns = append(columns, c)
		}
	}
	var want, got, wantAll, gotAll checksum
	add := func(copied, all *checksum, row []any) {
		copied.add(row[:n])
		if len(row) > n {
			all.add(row)
		}
	}
	expected := joined(columns, ", ", func(c column) string {
		if c.isJSON() {
			return reparsed(quote(c.name))
		}
		return c.verified()
	})
	if err := source.read(ctx, t.allRows(t.Name), expected, func(row []any) error { add(&want, &wantAll, row); return nil }); err != nil {
		return false, err
	}
	if err := s.read(ctx, t.allRows(copied),
		joined(columns, ", ", column.verified), func(row []any) error { add(&got, &gotAll, row); progress(); return nil }); err != nil {
		return false, err
	}
	if got != want {
		return false, fmt.Errorf("the checksum of the copy (%d rows) differs from that of the restored table (%d rows)", got.rows, want.rows)
	}
	return gotAll != wantAll, nil
}

// InexactJSON counts the rows of t with a JSON document that its text does not reproduce exactly.
func (s *Session) InexactJSON(ctx context.Context, t *Table) (int64, error) {
	columns := slices.DeleteFunc(t.stored(), func(c column) bool { return !c.isJSON() })
	if len(columns) == 0 {
		return 0, nil
	}
	return s.count(ctx, "SELECT COUNT(*) FROM "+t.SQL()+" WHERE "+joined(columns, " OR ", func(c column) string {
		v := quote(c.name)
		return fmt.Sprintf("%s <> %s OR CAST(%[1]s AS BINARY) <> CAST(%[2]s AS BINARY)", v, reparsed(v))
	}))
}
