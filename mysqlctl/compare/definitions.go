package compare

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"regexp"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/ownschema"
)

// Schemas maps each user schema except ha to its number of tables and a checksum of their names. It opens no table.
func (r *Reader) Schemas(ctx context.Context) (map[string]string, error) {
	all := make(map[string]string)
	err := r.Rows(ctx, func(v []string) { all[v[0]] = v[1] + " " + v[2] },
		`SELECT s.SCHEMA_NAME, COUNT(t.TABLE_NAME), COALESCE(SUM(CRC32(t.TABLE_NAME)), 0) FROM information_schema.SCHEMATA s
 LEFT JOIN information_schema.TABLES t ON t.TABLE_SCHEMA = s.SCHEMA_NAME WHERE s.SCHEMA_NAME NOT IN `+flavor.SystemSchemas+" AND s.SCHEMA_NAME <> '"+ownschema.Name+"' GROUP BY s.SCHEMA_NAME")
	return all, err
}

// SharedSchema is like an entry of [Reader.Schemas], for the user's tables in the schema ha.
func (r *Reader) SharedSchema(ctx context.Context) (tables string, err error) {
	err = r.Rows(ctx, func(v []string) { tables = v[0] + " " + v[1] }, "SELECT COUNT(*), COALESCE(SUM(CRC32(TABLE_NAME)), 0)"+ownschema.FromUserTables)
	return tables, err
}

// Changing returns the schemas for which [Reader.Schemas] may list a table that is not in the binary log yet.
func (r *Reader) Changing(ctx context.Context) (schemas []string, err error) {
	if r.sql.Changing != "" {
		err = r.Rows(ctx, func(v []string) { schemas = append(schemas, v[0]) }, r.sql.Changing)
	}
	return schemas, err
}

// definitions are the queries for objects other than tables and routines. Each returns a kind, a name
// and the defining columns. They omit creation times and whatever differs between a primary and a
// replica by design, such as whether an event is enabled.
//
// Each placeholder is the schema. MariaDB opens the tables of all schemas unless it is given the tables' schema as a constant.
var definitions = []string{
	"SELECT 'schema', '', DEFAULT_CHARACTER_SET_NAME, DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = ?",
	"SELECT 'view', TABLE_NAME, VIEW_DEFINITION, CHECK_OPTION, DEFINER, SECURITY_TYPE FROM information_schema.VIEWS WHERE TABLE_SCHEMA = ?",
	"SELECT 'trigger', TRIGGER_NAME, EVENT_OBJECT_TABLE, ACTION_TIMING, EVENT_MANIPULATION, ACTION_ORDER, ACTION_STATEMENT, DEFINER, " +
		"SQL_MODE FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = ?",
	"SELECT 'event', EVENT_NAME, EVENT_DEFINITION, EVENT_TYPE, EXECUTE_AT, INTERVAL_VALUE, INTERVAL_FIELD, STARTS, ENDS, ON_COMPLETION, " +
		"DEFINER, SQL_MODE, TIME_ZONE FROM information_schema.EVENTS WHERE EVENT_SCHEMA = ?",
	// MEMORY tables are read here because SHOW CREATE TABLE would open them, which after a restart logs a transaction.
	`SELECT 'table', c.TABLE_NAME, c.ORDINAL_POSITION, c.COLUMN_NAME, c.COLUMN_TYPE, c.IS_NULLABLE, c.COLUMN_DEFAULT, c.COLLATION_NAME, c.EXTRA
 FROM information_schema.TABLES t JOIN information_schema.COLUMNS c ON c.TABLE_NAME = t.TABLE_NAME
 WHERE t.TABLE_SCHEMA = ? AND c.TABLE_SCHEMA = ? AND t.ENGINE = 'MEMORY' ORDER BY c.TABLE_NAME, c.ORDINAL_POSITION`,
}

// autoIncrement matches a table's AUTO_INCREMENT value, which may legitimately differ on a replica.
var autoIncrement = regexp.MustCompile(` AUTO_INCREMENT=\d+`)

// Definitions returns a checksum of each object in a schema, keyed by kind and name ("table orders").
func (r *Reader) Definitions(ctx context.Context, schema string) (map[string]string, error) {
	if schema == AccountSchema && r.complete {
		return r.accounts(ctx)
	}
	text := make(map[string]string)
	for _, query := range definitions {
		args := slices.Repeat([]any{schema}, strings.Count(query, "?"))
		if err := r.Rows(ctx, func(v []string) { text[strings.TrimSpace(v[0]+" "+v[1])] += strings.Join(v[2:], "\x00") + "\x01" }, query, args...); err != nil {
			return nil, err
		}
	}
	var made [][2]string
	err := r.Rows(ctx, func(v []string) { made = append(made, [2]string{v[0], v[1]}) }, r.sql.Objects, schema, schema)
	if err != nil {
		return nil, err
	}
	for _, m := range made {
		statement := ""
		err := r.Rows(ctx, func(v []string) {
			if statement = v[1]; m[0] != "table" {
				statement = v[1] + "\x00" + v[2] // SHOW CREATE for a routine returns its sql_mode, then its definition
			}
		}, "SHOW CREATE "+strings.ToUpper(m[0])+" "+flavor.QuoteName(schema)+"."+flavor.QuoteName(m[1]))
		var my *mysql.MySQLError
		switch {
		case flavor.Is(err, flavor.NoSuchTable, flavor.NoSuchRoutine):
			continue // the object was dropped after it was listed
		case errors.As(err, &my): // the object is damaged, perhaps on every node
			statement = my.Error()
		case err != nil:
			return nil, err
		}
		text[m[0]+" "+m[1]] = autoIncrement.ReplaceAllString(statement, "")
	}
	if r.complete {
		if err := r.normalize(ctx, schema, text); err != nil {
			return nil, err
		}
	}
	return checksums(text), nil
}

func checksums(text map[string]string) map[string]string {
	for object, t := range text {
		sum := sha256.Sum256([]byte(t))
		text[object] = hex.EncodeToString(sum[:8])
	}
	return text
}

// These patterns match clauses that SHOW CREATE TABLE prints or omits depending on the server's version,
// and on whether the table was loaded from a SQL dump.
var (
	charsetClause = regexp.MustCompile(` (CHARACTER SET |COLLATE[ =]|DEFAULT CHARSET=)\w+`)
	displayWidth  = regexp.MustCompile(`(" (?:(?:tiny|small|medium|big)?int|year))\(\d+\)`)
)

// normalize rewrites definitions so that equal tables have equal text on every server. It removes the
// collations from each CREATE TABLE and appends those from information_schema instead.
func (r *Reader) normalize(ctx context.Context, schema string, text map[string]string) error {
	for object, t := range text {
		if strings.HasPrefix(object, "table ") {
			text[object] = displayWidth.ReplaceAllString(charsetClause.ReplaceAllString(t, ""), "$1")
		}
	}
	for _, query := range []string{
		"SELECT TABLE_NAME, TABLE_COLLATION FROM information_schema.TABLES WHERE TABLE_SCHEMA = ?",
		"SELECT TABLE_NAME, COLLATION_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = ? ORDER BY ORDINAL_POSITION",
	} {
		err := r.Rows(ctx, func(v []string) {
			if _, ok := text["table "+v[0]]; ok {
				text["table "+v[0]] += "\x01" + v[1]
			}
		}, query, schema)
		if err != nil {
			return err
		}
	}
	for object, t := range text {
		text[object] = strings.ReplaceAll(t, "utf8mb3", "utf8")
	}
	return nil
}

// Rows runs a query and calls f with each row as strings. A NULL is passed as "\x00".
func (r *Reader) Rows(ctx context.Context, f func([]string), query string, args ...any) error {
	return (&conn.Session{Conn: r.conn}).Read(ctx, func(rows *sql.Rows) error { return flavor.ScanText(rows, f) }, query, args...)
}
