// This file reads the parts of a definition that the server prints with losses. SHOW CREATE TABLE and
// information_schema convert the members of an ENUM or SET and default values to utf8mb3, and round a FLOAT.

package tablecopy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"ha/internal/sqllex"
)

// DescribeExactly is [Session.Describe] for a table that will be created again. It creates temporary tables.
func (s *Session) DescribeExactly(ctx context.Context, n Name) (*Table, error) {
	t, err := s.Describe(ctx, n)
	if err != nil || t == nil || t.Engine != "InnoDB" {
		return t, err
	}
	for i := range t.columns {
		if err := s.correctColumn(ctx, t, &t.columns[i]); err != nil {
			return nil, fmt.Errorf("read the definition of column %s of %s: %w", quote(t.columns[i].name), n, err)
		}
	}
	return t, nil
}

// survivesPrinting reports whether a printed string is known to be the stored one.
func survivesPrinting(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r == '?' || r == '\\' || r < ' ' || r >= utf8.RuneSelf })
}

func (c column) hasMembers() bool { return c.kind == "enum" || c.kind == "set" }

// hidesMembers reports whether two columns with this printed type can have different members.
func (c column) hidesMembers() bool { return c.hasMembers() && strings.Contains(c.fullType, "?") }

// printedColumn locates the parts of a column's definition in a table's body.
type printedColumn struct {
	members     sqllex.Span // between the parentheses of an ENUM or SET
	memberCount int
	literal     sqllex.Span // the default; empty unless it is a string
}

// locate finds a column in a body, which has one on each line.
func locate(body string, c column) (printedColumn, error) {
	var p printedColumn
	start := strings.Index(body, "\n  "+quote(c.name)+" ")
	if start < 0 {
		return p, errors.New("it is not in the output of SHOW CREATE TABLE")
	}
	l := sqllex.New([]byte(body[start:]), sqllex.Mode{})
	l.Next() // the name
	l.Next() // the type
	if c.hasMembers() {
		p.members.Start = start + l.Next().End
		p.memberCount = 1
		for t := l.Next(); t.Kind != sqllex.End && !t.Is(")"); t = l.Next() {
			p.members.End = start + t.End
			if t.Is(",") {
				p.memberCount++
			}
		}
	}
	for depth := 0; ; {
		switch t := l.Next(); {
		case t.Kind == sqllex.End, depth == 0 && t.Is(",", ")"):
			return p, nil
		case t.Is("("):
			depth++
		case t.Is(")"):
			depth--
		case depth == 0 && t.Is("DEFAULT"):
			value := l.Next()
			from := start + value.Start
			if body[from] == '\'' {
				p.literal = sqllex.Span{Start: from, End: start + value.End}
			}
			return p, nil
		}
	}
}

// correctColumn replaces doubtful members and defaults with the values that a column derived from c really stores.
func (s *Session) correctColumn(ctx context.Context, t *Table, c *column) error {
	if c.kind == "float" {
		return s.readFloatDefault(ctx, t, c)
	}
	isString := c.charset != "" || c.isBinary()
	if !isString && !c.hasMembers() {
		return nil
	}
	p, err := locate(t.body, *c)
	if err != nil {
		return err
	}
	members, literal := t.body[p.members.Start:p.members.End], t.body[p.literal.Start:p.literal.End]
	doubtfulMembers := c.hasMembers() && (!survivesPrinting(members) || c.charset == "" || c.charset == "binary")
	doubtfulDefault := literal != "" && (doubtfulMembers || !survivesPrinting(literal))
	if doubtfulDefault { // first, because it follows the members
		values, err := s.probe(ctx, t, *c, []string{"DEFAULT"})
		if err != nil {
			return err
		}
		t.body = t.body[:p.literal.Start] + "x'" + values[0] + "'" + t.body[p.literal.End:]
	}
	if doubtfulMembers {
		values, err := s.probe(ctx, t, *c, c.memberNumbers(p.memberCount))
		if err != nil {
			return err
		}
		members = joined(values, ",", func(hex string) string { return "x'" + hex + "'" })
		t.body = t.body[:p.members.Start] + members + t.body[p.members.End:]
		c.exactType = c.kind + "(" + members + ")"
	}
	return nil
}

// readFloatDefault finds the digits that a printed default lacks. A derived column lacks them too.
func (s *Session) readFloatDefault(ctx context.Context, t *Table, c *column) error {
	printed, isNumber := parseFloat(c.defaultText)
	if !isNumber || c.computedDefault {
		return nil
	}
	// Unlike a selected value, a constant condition is evaluated even if the table is empty. This one is always true.
	condition := "ABS(@ha_default := DEFAULT(" + quote(c.name) + ") + 0e0) + 1"
	if err := s.exec(ctx, "SET @ha_default = NULL", "SELECT 1 FROM "+t.SQL()+" WHERE "+condition+" LIMIT 1"); err != nil {
		return err
	}
	values, err := s.column(ctx, "SELECT @ha_default")
	if err != nil {
		return err
	}
	if stored, known := parseFloat(values[0]); known && stored != printed {
		c.exactDefault = strconv.FormatFloat(stored, 'e', -1, 64)
	}
	return nil
}

func parseFloat(text string) (float64, bool) {
	value, err := strconv.ParseFloat(text, 32)
	return value, err == nil
}

func (t *Table) roundedDefaults() []column {
	return slices.DeleteFunc(slices.Clone(t.columns), func(c column) bool { return c.exactDefault == "" })
}

// restoreDigits returns the statement that corrects the rounded defaults. Any later ALTER TABLE can round them again.
func (t *Table) restoreDigits() string {
	changes := joined(t.roundedDefaults(), ", ", func(c column) string {
		return "ALTER " + quote(c.name) + " SET DEFAULT " + c.exactDefault
	})
	if changes == "" {
		return ""
	}
	return "ALTER TABLE " + t.SQL() + " " + changes + ";\n"
}

// memberNumbers returns the numeric values of the first n members.
func (c column) memberNumbers(n int) (numbers []string) {
	for i := range uint64(n) {
		number := i + 1
		if c.kind == "set" {
			number = 1 << i
		}
		numbers = append(numbers, fmt.Sprint(number))
	}
	return numbers
}

// probe stores values in a column like c. It returns them in hexadecimal.
func (s *Session) probe(ctx context.Context, t *Table, c column, values []string) ([]string, error) {
	table, name := Name{t.Schema, stagePrefix + "probe"}.SQL(), quote(c.name)
	statements := []string{"CREATE TEMPORARY TABLE " + table + " (ha_probe INT AUTO_INCREMENT PRIMARY KEY) ENGINE=InnoDB" +
		" COLLATE " + quote(cmp.Or(c.collation, "binary")) + " SELECT " + name + " FROM " + t.SQL() + " LIMIT 0"}
	for batch := range slices.Chunk(values, batchRows) {
		statements = append(statements, "INSERT INTO "+table+" ("+name+") VALUES ("+strings.Join(batch, "), (")+")")
	}
	if err := s.exec(ctx, statements...); err != nil {
		return nil, err
	}
	exact := "HEX(CAST(" + name + " AS BINARY))"
	stored, err := s.column(ctx, "SELECT "+exact+" FROM "+table+" ORDER BY ha_probe")
	if err != nil {
		return nil, err
	}
	return stored, s.exec(ctx, "DROP TEMPORARY TABLE "+table)
}
