package tablecopy

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/ownschema"
)

// Name is the name of a table, or of a schema if Table is empty.
type Name struct {
	Schema string `json:"schema"`
	Table  string `json:"table,omitempty"`
}

// String returns the name as schema.table, without quotes.
func (n Name) String() string {
	if n.Table == "" {
		return n.Schema
	}
	return n.Schema + "." + n.Table
}

// SQL returns the quoted name.
func (n Name) SQL() string {
	if n.Table == "" {
		return quote(n.Schema)
	}
	return quote(n.Schema) + "." + quote(n.Table)
}

// where returns the condition that selects the table in information_schema.
func (n Name) where() string {
	return " WHERE TABLE_SCHEMA = " + flavor.Quote(n.Schema) + " AND TABLE_NAME = " + flavor.Quote(n.Table)
}

func quote(name string) string { return flavor.QuoteName(name) }

// IsSystem reports whether a table or a whole schema belongs to MySQL or to ha.
func (n Name) IsSystem() bool {
	return slices.Contains([]string{"mysql", "sys", "information_schema", "performance_schema"}, n.Schema) || ownschema.Owns(n.Schema, n.Table)
}

// Table is the definition of a table.
type Table struct {
	Name
	// Engine is the storage engine, or "" for a view.
	Engine string
	// Versioned is true for a system-versioned table.
	Versioned bool
	// Rows is the server's estimate of the number of rows.
	Rows int64

	isSequence  bool
	columns     []column
	key         []string     // the primary key, or else a unique key without NULL
	keyName     string       // its index
	keyParts    string       // that key as in CREATE TABLE, with the lengths of prefixes
	references  []foreignKey // from this table
	referrers   []foreignKey // to this table
	body        string       // CREATE TABLE after the name, without constraints
	constraints []string     // foreign keys and checks
	triggers    []trigger
	defaults    []sequenceDefault
	sequences   []sequence // those that the defaults use
}

type column struct {
	name, kind, fullType, charset string
	collation, defaultText        string
	exactType                     string // set by DescribeExactly if fullType may lack characters
	exactDefault                  string // set by DescribeExactly if the body has the default of a FLOAT rounded
	generated, virtual, nullable  bool
	expression                    string // of a generated column
	computedDefault               bool   // MySQL evaluates the default as an expression
	required                      bool   // an INSERT must give a value
	stamp                         bool   // ON UPDATE CURRENT_TIMESTAMP
	period                        bool   // the start or end of a version in a system-versioned table
}

type trigger struct{ name, event, mode, statement string }

// stored returns the columns that are not generated.
func (t *Table) stored() []column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c column) bool { return c.generated })
}

// HasTriggers reports whether a change of t can run other statements.
func (t *Table) HasTriggers() bool { return len(t.triggers) > 0 }

// Uncopyable describes what t is if that prevents a copy whatever its engine, and returns "" otherwise.
func (t *Table) Uncopyable() string {
	switch {
	case t.isSequence:
		return "sequence"
	case t.versionedByTransaction(): // the IDs mean nothing on another server
		return "table versioned by transaction ID"
	}
	return ""
}

// Omitted names the constraints, triggers and defaults that a copy does not have.
func (t *Table) Omitted() []string {
	return slices.Concat(mapped(t.constraints, func(text string) string {
		m := constraint.FindStringSubmatch(",\n  " + text)
		return strings.ToLower(m[2]) + " " + m[1]
	}), mapped(t.triggers, func(g trigger) string { return "trigger " + quote(g.name) }),
		mapped(t.defaults, func(d sequenceDefault) string { return "the default of " + quote(d.column) }),
		mapped(t.roundedDefaults(), func(c column) string { return "the last digits of the default of " + quote(c.name) }))
}

// Exists reports whether a schema, table or view has the name.
func (s *Session) Exists(ctx context.Context, n Name) (bool, error) {
	query := "SELECT COUNT(*) FROM information_schema.TABLES" + n.where()
	if n.Table == "" {
		query = "SELECT COUNT(*) FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = " + flavor.Quote(n.Schema)
	}
	found, err := s.count(ctx, query)
	return found > 0, err
}

// Contents returns the user's tables and sequences in a schema, and describes its views, routines and events.
func (s *Session) Contents(ctx context.Context, schema string) (tables, others []string, err error) {
	is := "_SCHEMA = " + flavor.Quote(schema)
	if tables, err = s.column(ctx,
		"SELECT TABLE_NAME FROM information_schema.TABLES WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED', 'SEQUENCE') AND TABLE"+is+
			" ORDER BY 1"); err != nil {
		return nil, nil, err
	}
	for _, query := range []string{
		"SELECT 'view', TABLE_NAME FROM information_schema.VIEWS WHERE TABLE",
		"SELECT ROUTINE_TYPE, ROUTINE_NAME FROM information_schema.ROUTINES WHERE ROUTINE",
		"SELECT 'event', EVENT_NAME FROM information_schema.EVENTS WHERE EVENT",
	} {
		rows, err := s.text(ctx, query+is+" ORDER BY 2")
		if err != nil {
			return nil, nil, err
		}
		others = append(others, mapped(rows, func(r []string) string { return strings.ToLower(r[0]) + " " + quote(r[1]) })...)
	}
	return slices.DeleteFunc(tables, func(table string) bool { return ownschema.Owns(schema, table) }), others, nil
}

// SchemaOptions returns the clauses of CREATE DATABASE that follow the schema's name.
func (s *Session) SchemaOptions(ctx context.Context, schema string) (string, error) {
	found, err := s.column(ctx, "SELECT DEFAULT_COLLATION_NAME FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = "+flavor.Quote(schema))
	if len(found) == 0 {
		return "", err
	}
	return " COLLATE " + found[0], err
}

// Describe returns a table's definition, or nil if there is no such table. Of a view or
// sequence, it reads no details.
func (s *Session) Describe(ctx context.Context, n Name) (*Table, error) {
	rows, err := s.text(ctx, "SELECT ENGINE, TABLE_ROWS, TABLE_TYPE FROM information_schema.TABLES"+n.where())
	if err != nil || len(rows) == 0 {
		return nil, err
	}
	t := &Table{Name: n, Engine: rows[0][0], Versioned: rows[0][2] == "SYSTEM VERSIONED", isSequence: rows[0][2] == "SEQUENCE"}
	if t.Engine == "" || t.isSequence {
		return t, nil
	}
	t.Rows, _ = strconv.ParseInt(rows[0][1], 10, 64) // NULL if unknown
	for _, read := range []func(context.Context, *Table) error{s.readColumns, s.readKey, s.readBody, s.readSequences, s.readTriggers, s.readRelatives} {
		if err := read(ctx, t); err != nil {
			return nil, fmt.Errorf("read the definition of %s: %w", n, err)
		}
	}
	return t, nil
}

func (s *Session) readColumns(ctx context.Context, t *Table) error {
	rows, err := s.text(ctx,
		"SELECT COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, CHARACTER_SET_NAME, GENERATION_EXPRESSION, EXTRA, COLUMN_DEFAULT, COLLATION_NAME, IS_NULLABLE,"+
			" COLUMN_DEFAULT IS NULL FROM information_schema.COLUMNS"+
			t.where()+" ORDER BY ORDINAL_POSITION")
	for _, r := range rows {
		t.columns = append(t.columns, column{name: r[0], kind: r[1], fullType: r[2], charset: r[3], defaultText: r[6],
			collation: r[7], nullable: r[8] == "YES", stamp: strings.Contains(strings.ToLower(r[5]), "on update"),
			required:        r[8] == "NO" && r[9] == "1" && r[4] == "" && !strings.Contains(r[5], "auto_increment"),
			computedDefault: strings.Contains(r[5], "DEFAULT_GENERATED"),
			expression:      r[4],
			generated:       r[4] != "", virtual: strings.Contains(r[5], "VIRTUAL"), period: r[4] == rowStart || r[4] == rowEnd})
	}
	return err
}

func (s *Session) readKey(ctx context.Context, t *Table) error {
	rows, err := s.text(ctx, "SELECT INDEX_NAME, COLUMN_NAME, NULLABLE, CONCAT('(', SUB_PART, ')') FROM information_schema.STATISTICS"+t.where()+
		" AND NON_UNIQUE = 0 ORDER BY INDEX_NAME <> 'PRIMARY', INDEX_NAME, SEQ_IN_INDEX")
	rows = slices.DeleteFunc(rows, func(r []string) bool { // all current rows have the same end
		c, _ := t.find(r[1])
		return c.period
	})
	for _, first := range rows {
		parts := slices.DeleteFunc(slices.Clone(rows), func(r []string) bool { return r[0] != first[0] })
		if !slices.ContainsFunc(parts, func(r []string) bool { return r[1] == "" || r[2] == "YES" }) {
			t.key = mapped(parts, func(r []string) string { return r[1] })
			t.keyName = first[0]
			t.keyParts = joined(parts, ", ", func(r []string) string { return quote(r[1]) + r[3] })
			break
		}
	}
	return err
}

const quotedName = "`(?:[^`]|``)*`"

var (
	createHead = regexp.MustCompile("^CREATE TABLE " + quotedName)
	// constraint matches the start of a foreign key or check in SHOW CREATE TABLE, which prints one on each line.
	constraint = regexp.MustCompile(",\n  CONSTRAINT (" + quotedName + ") (FOREIGN KEY|CHECK) ")
)

// readBody separates the constraints from the rest of the definition. A copy cannot have them: their names are
// unique in a schema, and its foreign keys would block or follow changes of the live tables.
func (s *Session) readBody(ctx context.Context, t *Table) error {
	// Converting the result would replace the four-byte characters of expressions.
	if err := s.exec(ctx, "USE "+quote(t.Schema), "SET SESSION character_set_results = binary"); err != nil {
		return err
	}
	rows, err := s.text(ctx, "SHOW CREATE TABLE "+t.SQL())
	if err != nil {
		return err
	}
	if err := s.exec(ctx, textNames); err != nil {
		return err
	}
	t.body = createHead.ReplaceAllString(rows[0][1], "")
	for {
		at := constraint.FindStringIndex(t.body)
		if at == nil {
			return nil
		}
		rest, _, _ := strings.Cut(t.body[at[1]:], "\n")
		end := at[1] + len(strings.TrimSuffix(rest, ","))
		t.constraints = append(t.constraints, strings.TrimLeft(t.body[at[0]:end], ",\n "))
		t.body = t.body[:at[0]] + t.body[end:]
	}
}

func (s *Session) readTriggers(ctx context.Context, t *Table) error {
	listed, err := s.text(ctx, "SELECT TRIGGER_NAME, EVENT_MANIPULATION FROM information_schema.TRIGGERS WHERE EVENT_OBJECT_SCHEMA = "+flavor.Quote(t.Schema)+
		" AND EVENT_OBJECT_TABLE = "+flavor.Quote(t.Table)+" ORDER BY ACTION_ORDER, TRIGGER_NAME")
	for _, row := range listed {
		name, event := row[0], row[1]
		rows, err := s.text(ctx, "SHOW CREATE TRIGGER "+Name{t.Schema, name}.SQL())
		if err != nil {
			return err
		}
		t.triggers = append(t.triggers, trigger{name: name, event: event, mode: rows[0][1], statement: rows[0][2]})
	}
	return err
}
