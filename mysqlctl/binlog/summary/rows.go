package summary

import (
	"github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"
)

// maxColumns is MySQL's limit on the columns of a table.
const maxColumns = 4096

// column describes the size of a value: either size bytes, or a length that is stored in prefix bytes.
type column struct{ size, prefix int }

// table is the content of a Table_map event.
type table struct {
	schema, name string
	columns      []column
	jsonColumns  int64
	unknown      bool // a column has a type whose size is not known
}

// readTableMap reads a Table_map event and returns the table with its ID.
func readTableMap(b *body) (int64, *table) {
	id := b.number(6)
	b.skip(2)
	t := &table{schema: b.name(), name: b.name()}
	count := b.packed()
	if count > maxColumns {
		b.bad = true
		return id, t
	}
	types := b.take(nil, count)
	b.packed() // the size of the metadata
	t.columns = make([]column, len(types))
	for i, kind := range types {
		var known bool
		t.columns[i], known = readColumn(b, kind)
		if !known {
			t.unknown = true
			break
		}
		if kind == mysql.MYSQL_TYPE_JSON {
			t.jsonColumns++
		}
	}
	return id, t
}

// readColumn reads the metadata of a column of the given type.
func readColumn(b *body, kind byte) (c column, known bool) {
	meta := func(n int) int { return int(b.number(n)) }
	switch kind {
	case mysql.MYSQL_TYPE_NULL:
	case mysql.MYSQL_TYPE_TINY, mysql.MYSQL_TYPE_YEAR:
		c.size = 1
	case mysql.MYSQL_TYPE_SHORT:
		c.size = 2
	case mysql.MYSQL_TYPE_INT24, mysql.MYSQL_TYPE_DATE, mysql.MYSQL_TYPE_NEWDATE, mysql.MYSQL_TYPE_TIME:
		c.size = 3
	case mysql.MYSQL_TYPE_LONG, mysql.MYSQL_TYPE_TIMESTAMP:
		c.size = 4
	case mysql.MYSQL_TYPE_LONGLONG, mysql.MYSQL_TYPE_DATETIME:
		c.size = 8
	case mysql.MYSQL_TYPE_FLOAT, mysql.MYSQL_TYPE_DOUBLE:
		c.size = meta(1)
	case mysql.MYSQL_TYPE_TIME2:
		c.size = 3 + (meta(1)+1)/2
	case mysql.MYSQL_TYPE_TIMESTAMP2:
		c.size = 4 + (meta(1)+1)/2
	case mysql.MYSQL_TYPE_DATETIME2:
		c.size = 5 + (meta(1)+1)/2
	case mysql.MYSQL_TYPE_BIT:
		bits, bytes := meta(1), meta(1)
		c.size = bytes + (bits+7)/8
	case mysql.MYSQL_TYPE_NEWDECIMAL:
		precision, scale := meta(1), meta(1)
		c.size = decimalSize(precision-scale) + decimalSize(scale)
	case mysql.MYSQL_TYPE_VARCHAR, mysql.MYSQL_TYPE_VAR_STRING, typeCompressedVarchar:
		c.prefix = lengthSize(meta(2))
	case mysql.MYSQL_TYPE_BLOB, mysql.MYSQL_TYPE_GEOMETRY, mysql.MYSQL_TYPE_JSON, mysql.MYSQL_TYPE_VECTOR, typeCompressedBlob:
		c.prefix = min(meta(1), 4)
	case mysql.MYSQL_TYPE_STRING:
		actual, length := byte(meta(1)), meta(1)
		if actual == mysql.MYSQL_TYPE_ENUM || actual == mysql.MYSQL_TYPE_SET {
			c.size = length
		} else { // two inverted bits of the type are the high bits of the length
			c.prefix = lengthSize(length | int(^actual&0x30)<<4)
		}
	default:
		return c, false
	}
	return c, true
}

// decimalSize returns the bytes that the digits on one side of a decimal point take.
func decimalSize(digits int) int { return digits/9*4 + (digits%9+1)/2 }

// lengthSize returns the size of the length that precedes a string of at most longest bytes.
func lengthSize(longest int) int {
	if longest > 255 {
		return 2
	}
	return 1
}

// rowKinds maps the types of rows events to their kinds.
var rowKinds = map[replication.EventType]Kind{
	replication.WRITE_ROWS_EVENTv1: Insert, replication.WRITE_ROWS_EVENTv2: Insert,
	replication.UPDATE_ROWS_EVENTv1: Update, replication.UPDATE_ROWS_EVENTv2: Update, replication.PARTIAL_UPDATE_ROWS_EVENT: Update,
	replication.DELETE_ROWS_EVENTv1: Delete, replication.DELETE_ROWS_EVENTv2: Delete,
}

// countRows reads a rows event. It skips over the values, because go-mysql would hold the whole event and
// all of its decoded values in memory.
func countRows(b *body, event replication.EventType, tables map[int64]*table) Change {
	c := Change{Kind: rowKinds[event]}
	t := tables[b.number(6)]
	b.skip(2)
	if event >= replication.WRITE_ROWS_EVENTv2 {
		b.skip(b.number(2) - 2)
	}
	if count := b.packed(); t == nil || count != int64(len(t.columns)) {
		b.bad = true
		return c
	}
	c.Schema = t.schema
	c.Table = t.name
	c.Uncounted = t.unknown
	if t.unknown {
		return c
	}
	first := t.present(b)
	var second []column
	if c.Kind == Update {
		second = t.present(b)
	}
	b.content(func(b *body) { c.Rows = t.skipRows(b, event, first, second) })
	return c
}

// skipRows skips and counts the rows of an event, whose one or two images have the given columns.
func (t *table) skipRows(b *body, event replication.EventType, first, second []column) (rows int64) {
	var nulls []byte
	for b.ok() {
		before := b.left()
		nulls = skipImage(b, first, nulls)
		if event == replication.PARTIAL_UPDATE_ROWS_EVENT && b.packed()&1 != 0 {
			b.skip((t.jsonColumns + 7) / 8) // says which JSON values are diffs; a diff has a length like a whole value
		}
		nulls = skipImage(b, second, nulls)
		rows++
		if b.left() == 0 {
			break
		}
		b.bad = b.bad || b.left() == before
	}
	return rows
}

// present reads the bitmap of the columns in a row image, which binlog_row_image determines.
func (t *table) present(b *body) []column {
	bitmap := b.take(nil, int64(len(t.columns)+7)/8)
	if !b.ok() {
		return nil
	}
	out := make([]column, 0, len(t.columns))
	for i, c := range t.columns {
		if isSet(bitmap, i) {
			out = append(out, c)
		}
	}
	return out
}

// skipImage skips one row image. It returns the buffer nulls for the next call.
func skipImage(b *body, columns []column, nulls []byte) []byte {
	nulls = b.take(nulls, int64(len(columns)+7)/8)
	for i := 0; i < len(columns) && b.ok(); i++ {
		if !isSet(nulls, i) {
			b.skip(int64(columns[i].size) + b.number(columns[i].prefix))
		}
	}
	return nulls
}

func isSet(bitmap []byte, i int) bool { return bitmap[i/8]&(1<<(i%8)) != 0 }
