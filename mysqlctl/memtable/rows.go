package memtable

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ha/mysqlctl/compare"
	"ha/mysqlctl/flavor"
)

const (
	// maxRefillBytes limits the total size of the INSERT statements that reload the MEMORY tables.
	maxRefillBytes = 64 << 20
	// statementSize is the target size of one statement in the init file. mysqld 9.7 accepts a statement of
	// 60 kB there, but not one of 120 kB.
	statementSize = 32 << 10
)

// ErrTooManyRows means that the rows of the MEMORY tables exceed the size limit.
var ErrTooManyRows = errors.New("too many rows")

// ReadRows reads a consistent snapshot of a primary's MEMORY tables, and blocks writes to them until r is closed. also
// lists the replica's MEMORY tables; those that the primary lacks are marked Gone.
func ReadRows(ctx context.Context, r *compare.Reader, also []Table) (Refill, error) {
	var out Refill
	tables, err := list(ctx, r)
	if err != nil {
		return out, err
	}
	stored, gone, err := onlyInReplicaMemory(ctx, r, also, tables)
	if err != nil {
		return out, err
	}
	tables = append(tables, stored...)
	var locks []string
	for _, t := range tables {
		locks = append(locks, t.Quoted()+" READ")
	}
	if len(locks) > 0 {
		// A transaction's GTID enters gtid_executed before its table locks are released, so the rows read
		// under this lock match the GTID set.
		if err := r.Exec(ctx, "LOCK TABLES "+strings.Join(locks, ", ")); err != nil {
			return out, err
		}
	}
	out.At, err = r.Executed(ctx)
	if err != nil {
		return out, err
	}
	size := 0
	for i := range tables {
		if size, err = readTable(ctx, r, &tables[i], size); err != nil {
			return out, fmt.Errorf("%s.%s: %w", tables[i].Schema, tables[i].Name, err)
		}
	}
	out.Tables = slices.Concat(tables, gone)
	return out, nil
}

// onlyInReplicaMemory sorts out a replica's MEMORY tables that are not among the primary's. Those that have another engine
// on the primary must be refilled too: they were converted, or created under a session's default engine, which is not logged.
func onlyInReplicaMemory(ctx context.Context, r *compare.Reader, replica, primary []Table) (stored, gone []Table, err error) {
	const selectType = "SELECT TABLE_TYPE FROM information_schema.TABLES WHERE TABLE_SCHEMA = ? AND TABLE_NAME = ?"
	for _, t := range replica {
		if slices.ContainsFunc(primary, func(o Table) bool { return o.Quoted() == t.Quoted() }) {
			continue
		}
		var tableType string
		if err := r.Rows(ctx, func(v []string) { tableType = v[0] }, selectType, t.Schema, t.Name); err != nil {
			return nil, nil, err
		}
		switch tableType {
		case "":
			gone = append(gone, Table{Schema: t.Schema, Name: t.Name, Gone: true})
		case "BASE TABLE":
			stored = append(stored, Table{Schema: t.Schema, Name: t.Name})
		case "VIEW", "SEQUENCE": // the applier will drop the table
		default:
			return nil, nil, fmt.Errorf("%w: %s.%s is of the type %s on the primary, and cannot be refilled: rebuild this replica",
				flavor.ErrUnsupported, t.Schema, t.Name, tableType)
		}
	}
	return stored, gone, nil
}

// SelectAll lists the schema, name and type of each MEMORY table.
const SelectAll = "SELECT TABLE_SCHEMA, TABLE_NAME, TABLE_TYPE FROM information_schema.TABLES WHERE ENGINE = 'MEMORY' AND TABLE_TYPE <> " +
	"'TEMPORARY' AND TABLE_SCHEMA NOT IN " +
	flavor.SystemSchemas + " ORDER BY TABLE_SCHEMA, TABLE_NAME"

func list(ctx context.Context, r *compare.Reader) ([]Table, error) {
	var tables []Table
	var refused error
	err := r.Rows(ctx, func(v []string) {
		tables = append(tables, Table{Schema: v[0], Name: v[1]})
		if v[2] != "BASE TABLE" {
			refused = fmt.Errorf("%w: %s.%s is a MEMORY table of the type %s, which cannot be refilled: convert it to InnoDB",
				flavor.ErrUnsupported, v[0], v[1], v[2])
		}
	}, SelectAll)
	return tables, errors.Join(err, refused)
}

// readTable adds to t the statements that recreate it. Triggers are created last, so the INSERTs do not fire them.
func readTable(ctx context.Context, r *compare.Reader, t *Table, size int) (int, error) {
	create := ""
	if err := r.Rows(ctx, func(v []string) { create = v[1] }, "SHOW CREATE TABLE "+t.Quoted()); err != nil {
		return size, err
	}
	t.Statements = append(t.Statements, "USE "+flavor.QuoteName(t.Schema), create)
	described, err := r.Describe(ctx, compare.Table{Schema: t.Schema, Name: t.Name})
	if err != nil {
		return size, err
	}
	var columns, values []string
	for _, c := range described.Columns {
		columns, values = append(columns, flavor.QuoteName(c.Name)), append(values, literalExpr(c))
	}
	begin := "INSERT INTO " + t.Quoted() + " (" + strings.Join(columns, ", ") + ") VALUES "
	var b strings.Builder
	flush := func() {
		if b.Len() > 0 {
			t.Statements = append(t.Statements, b.String())
			b.Reset()
		}
	}
	err = r.Rows(ctx, func(v []string) {
		t.Rows++
		size += len(v[0])
		if size > maxRefillBytes {
			return
		}
		row := v[0]
		if len(row) > statementSize {
			flush()
			row = t.inParts(row)
		}
		if b.Len() > 0 && b.Len()+len(row) > statementSize {
			flush()
		}
		if b.Len() == 0 {
			b.WriteString(begin)
		} else {
			b.WriteString(", ")
		}
		b.WriteString("(" + row + ")")
	}, "SELECT CONCAT_WS(', ', "+strings.Join(values, ", ")+") FROM "+t.Quoted())
	flush()
	if err == nil && size > maxRefillBytes {
		err = fmt.Errorf("%w: the MEMORY tables hold more than %d MB in total", ErrTooManyRows, maxRefillBytes>>20)
	}
	if err != nil {
		return size, err
	}
	return size, triggers(ctx, r, t)
}

// longText matches a long hexadecimal literal from literalExpr.
var longText = regexp.MustCompile("X'[0-9A-F]{20,}'")

// inParts shortens a row that is too long for one statement. It adds statements that build the row's long
// literals piece by piece in user variables, and returns the row with those variables in their place.
func (t *Table) inParts(row string) string {
	n := 0
	return longText.ReplaceAllStringFunc(row, func(text string) string {
		n++
		variable := "@ha" + strconv.Itoa(n)
		t.Statements = append(t.Statements, "SET "+variable+" = X''")
		for part := range slices.Chunk([]byte(text[2:len(text)-1]), statementSize) {
			t.Statements = append(t.Statements, "SET "+variable+" = CONCAT("+variable+", X'"+string(part)+"')")
		}
		return variable
	})
}

// literalExpr returns an SQL expression that formats a column's value as an ASCII literal.
func literalExpr(c compare.Column) string {
	n := flavor.QuoteName(c.Name)
	switch {
	case c.IsNumber():
	case c.Type == "bit", c.Type == "enum", c.Type == "set":
		n = "CAST(" + n + " AS UNSIGNED)" // an ENUM may hold a value outside its list
	case c.Type == "double":
		// MySQL prints all digits of a DOUBLE only if it is a plain column, and keeps -0 only if it is quoted.
		n = "IF(" + n + " IS NULL, NULL, CONCAT('''', COALESCE(" + n + ", ''), ''''))"
	case c.Type == "float":
		n = "CONCAT('''', CAST(" + n + " AS DOUBLE), '''')" // cast to DOUBLE so that no digits are lost
	case c.IsTime():
		n = "CONCAT('''', " + n + ", '''')"
	default:
		n = "CONCAT('X''', HEX(" + n + "), '''')"
	}
	return "COALESCE(" + n + ", 'NULL')"
}

func triggers(ctx context.Context, r *compare.Reader, t *Table) error {
	return r.Rows(ctx, func(v []string) {
		set := "SET SESSION sql_mode = " + flavor.Quote(v[5])
		if !strings.ContainsFunc(v[4], func(r rune) bool { return r > 127 }) {
			set += ", character_set_client = " + v[6] + ", collation_connection = " + v[7]
		}
		t.Statements = append(t.Statements, set,
			"CREATE DEFINER = "+flavor.Definer(v[0])+" TRIGGER "+flavor.QuoteName(v[1])+" "+v[2]+" "+v[3]+" ON "+t.Quoted()+" FOR EACH ROW "+v[4],
			"SET SESSION character_set_client = utf8mb4, collation_connection = utf8mb4_general_ci, sql_mode = "+flavor.Quote(SQLMode))
	}, `SELECT DEFINER, TRIGGER_NAME, ACTION_TIMING, EVENT_MANIPULATION, ACTION_STATEMENT, SQL_MODE, CHARACTER_SET_CLIENT, COLLATION_CONNECTION
 FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = ? AND EVENT_OBJECT_TABLE = ? ORDER BY EVENT_MANIPULATION, ACTION_TIMING, ACTION_ORDER`, t.Schema, t.Name)
}
