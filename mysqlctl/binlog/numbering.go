// This file recognizes an ALTER TABLE that gives existing rows AUTO_INCREMENT values. They follow the order in which the
// rows are read, and a table without a primary key has another order on each server.

package binlog

import (
	"bytes"
	"slices"

	"ha/internal/sqllex"
)

// keyWords begin the definition of an index or a constraint, or put a key into that of a column.
var keyWords = []string{"PRIMARY", "UNIQUE", "KEY", "INDEX", "CONSTRAINT", "FOREIGN", "FULLTEXT", "SPATIAL", "CHECK"}

// definition is the definition of a column, which begins with its name, or of an index.
type definition []sqllex.Token

func (d definition) has(words ...string) bool {
	return slices.ContainsFunc(d, func(t sqllex.Token) bool { return t.Is(words...) })
}

func (d definition) isIndex() bool { return d[:min(1, len(d))].has(keyWords...) }

func (d definition) isSerial() bool {
	if d.isIndex() || len(d) < 2 {
		return false
	}
	for i := 2; i+1 < len(d); i++ {
		if d[i].Is("SERIAL") && d[i+1].Is("DEFAULT") { // SERIAL DEFAULT VALUE
			return true
		}
	}
	return d[1].Is("SERIAL")
}

func (d definition) isCounter() bool {
	if d.isSerial() {
		return true
	}
	return len(d) > 1 && !d.isIndex() && d[1:].has("AUTO_INCREMENT")
}

// indexes reports whether d gives a column an index.
func (d definition) indexes(column definition) bool {
	isColumn := func(t sqllex.Token) bool { return bytes.EqualFold(t.Text, column[0].Text) }
	return d.isIndex() && slices.ContainsFunc(d, isColumn)
}

// numbersRows examines the rest of an ALTER TABLE. Migrations often repeat AUTO_INCREMENT when they modify a table's key,
// so a modified column counts only if it gets its key now.
func numbersRows(l sqllex.Lexer) bool {
	added, modified := definitions(l)
	if slices.ContainsFunc(added, definition.isCounter) {
		return true
	}
	return slices.ContainsFunc(modified, func(column definition) bool {
		ownKey := column.isSerial() || column.has("PRIMARY", "UNIQUE", "KEY")
		addedKey := slices.ContainsFunc(added, func(d definition) bool { return d.indexes(column) })
		return column.isCounter() && (ownKey || addedKey)
	})
}

// definitions returns what the clauses ADD, and MODIFY or CHANGE, define.
func definitions(l sqllex.Lexer) (added, modified []definition) {
	var all definition
	for t := l.Next(); t.Kind != sqllex.End; t = l.Next() {
		all = append(all, t)
	}
	for _, clause := range all.split() {
		// The first clause follows the name of the table.
		at := slices.IndexFunc(clause, func(t sqllex.Token) bool { return t.Is("ADD", "MODIFY", "CHANGE") })
		if at < 0 {
			continue
		}
		verb, rest := clause[at], clause[at+1:]
		for len(rest) > 0 && rest[0].Is("COLUMN", "IF", "NOT", "EXISTS") {
			rest = rest[1:]
		}
		switch {
		case len(rest) < 2:
		case verb.Is("CHANGE"):
			modified = append(modified, rest[1:])
		case verb.Is("MODIFY"):
			modified = append(modified, rest)
		case rest[0].Is("("):
			added = append(added, rest[1:].split()...)
		default:
			added = append(added, rest)
		}
	}
	return added, modified
}

// split divides a list at the commas outside parentheses.
func (d definition) split() (parts []definition) {
	start, depth := 0, 0
	for i, t := range d {
		depth += nesting(t)
		if t.Is(",") && depth == 0 {
			parts = append(parts, d[start:i])
			start = i + 1
		}
	}
	return append(parts, d[start:])
}

// Counter is an ALTER TABLE that modifies an AUTO_INCREMENT column which has its key already. Its text does not tell
// whether it numbers rows. Their order is the same on every server if the table has a primary key.
type Counter struct {
	Tx            TxHeader
	Schema, Table string
}

// tableStatement is what a statement means for the [Counter] values of its table.
type tableStatement struct {
	schema, table   string
	creates         bool
	modifiesCounter bool
	addsFirstKey    bool // a primary key, where there was none
}

// examineTable reads a CREATE TABLE or ALTER TABLE. schema is the session's default.
func examineTable(schema string, statement []byte) (s tableStatement) {
	start := sqllex.New(statement, sqllex.Mode{})
	l, _, isAlter := afterAlterTable(start)
	if !isAlter {
		l = start
		s.creates = l.Next().Is("CREATE") && l.Next().Is("TABLE")
	}
	if !isAlter && !s.creates {
		return s
	}
	name := l.Next()
	for name.Is("IF", "NOT", "EXISTS") {
		name = l.Next()
	}
	s.schema = schema
	s.table = string(name.Text)
	if l.Peek().Is(".") {
		l.Next()
		s.schema, s.table = s.table, string(l.Next().Text)
	}
	if s.creates {
		return s
	}
	added, modified := definitions(l)
	s.modifiesCounter = slices.ContainsFunc(modified, definition.isCounter)
	s.addsFirstKey = slices.ContainsFunc(slices.Concat(added, modified), func(d definition) bool { return d.has("PRIMARY") })
	for t := l.Next(); t.Kind != sqllex.End; t = l.Next() {
		if t.Is("DROP") && l.Peek().Is("PRIMARY") {
			s.addsFirstKey = false
		}
	}
	return s
}

// ModifiesCounter reports whether a statement is a [Counter].
func ModifiesCounter(statement []byte) bool { return examineTable("", statement).modifiesCounter }
