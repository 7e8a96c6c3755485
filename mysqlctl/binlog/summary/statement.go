package summary

import (
	"slices"
	"strings"
)

// statement finds the tables that a logged statement changes. The server has accepted the statement, so
// it is enough to recognize the words around the names.
type statement struct {
	schema  string // the default schema
	all     []token
	rest    []token
	changes []Change
}

// describe returns what a statement changes, and its text for display. The text of DML is empty,
// because it holds row values.
func (q query) describe() ([]Change, string) {
	if q.text == "BEGIN" {
		return nil, ""
	}
	s := &statement{schema: q.schema, all: q.tokens()}
	s.rest = s.all
	if len(s.all) > 1 && s.all[0].is("SET") && s.all[1].is("STATEMENT") && s.seek("FOR") {
		s.all, s.rest = s.rest[1:], s.rest[1:]
	}
	if s.accept("WITH") {
		s.seek("UPDATE", "DELETE")
	}
	switch verb := strings.ToUpper(s.next().raw); verb {
	case "", "BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE":
		return nil, ""
	case "INSERT", "REPLACE", "LOAD", "UPDATE", "DELETE", "SELECT", "DO":
		s.dml(verb)
		return s.changes, ""
	case "XA":
		if !s.peek().is("COMMIT", "ROLLBACK") {
			return nil, ""
		}
		return []Change{{Kind: XA}}, shown(s.all[:2])
	case "CREATE", "ALTER", "DROP":
		s.ddl(Kind(strings.ToLower(verb)))
	case "TRUNCATE":
		s.accept("TABLE")
		s.table(Truncate)
	case "RENAME":
		s.rename()
	case "GRANT", "REVOKE", "SET":
		s.add(Account)
	default: // ANALYZE, OPTIMIZE, REPAIR, FLUSH
		if s.accept("TABLE", "TABLES") && len(s.rest) > 0 {
			s.tables(Other)
		}
	}
	if len(s.changes) == 0 {
		s.add(Other)
	}
	return s.changes, shown(s.all)
}

func (s *statement) peek() token {
	if len(s.rest) == 0 {
		return token{}
	}
	return s.rest[0]
}

func (s *statement) next() token {
	t := s.peek()
	s.rest = s.rest[min(1, len(s.rest)):]
	return t
}

// accept skips any number of the given words, and reports whether there was one.
func (s *statement) accept(words ...string) (found bool) {
	for s.peek().is(words...) {
		s.next()
		found = true
	}
	return found
}

// seek advances to the next of the given words outside parentheses, and reports whether there is one.
func (s *statement) seek(words ...string) bool {
	for depth := 0; len(s.rest) > 0; {
		if depth == 0 && s.peek().is(words...) {
			return true
		}
		switch t := s.next(); {
		case t.is("("):
			depth++
		case t.is(")"):
			depth = max(depth-1, 0) // the search may begin inside parentheses
		case t.is(".", "@"): // a name follows, even if it is a keyword
			s.next()
		case t.is("FOR"): // in an index hint, these words begin no clause
			s.accept("JOIN", "ORDER", "GROUP")
		}
	}
	return false
}

func (s *statement) add(kind Kind) { s.changes = append(s.changes, Change{Kind: kind}) }

// table reads a table's name and records a change of it.
func (s *statement) table(kind Kind) Change {
	c := Change{Kind: kind, Schema: s.schema, Table: s.next().name()}
	if s.accept(".") && !s.accept("*") {
		c.Schema, c.Table = c.Table, s.next().name()
	}
	c.Uncounted = c.IsDML()
	s.changes = append(s.changes, c)
	return c
}

// tables reads names that are separated by commas.
func (s *statement) tables(kind Kind) {
	for s.table(kind); s.accept(","); {
		s.table(kind)
	}
}

func (s *statement) newName() {
	s.table(Rename)
	s.changes[len(s.changes)-1].NewName = true
}

func (s *statement) rename() {
	if !s.accept("TABLE", "TABLES") {
		s.add(Account)
		return
	}
	s.accept("IF", "EXISTS")
	for more := true; more; more = s.accept(",") {
		s.table(Rename)
		s.seek("TO")
		s.accept("TO")
		s.newName()
	}
}

// dml handles a statement-format event. For a statement with a join, it records every joined table.
func (s *statement) dml(verb string) {
	s.accept("LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "QUICK", "IGNORE")
	switch verb {
	case "INSERT", "REPLACE":
		s.accept("INTO")
		s.table(Insert)
	case "LOAD":
		s.seek("INTO")
		s.accept("INTO", "TABLE")
		s.table(Insert)
	case "UPDATE":
		s.joined(Update)
	case "DELETE":
		s.seek("FROM")
		s.next()
		start := s.rest
		s.next()
		if s.seek("USING", "JOIN", "STRAIGHT_JOIN", "WHERE", ",", "RETURNING") && s.peek().is("RETURNING") {
			start = start[:len(start)-len(s.rest)] // columns follow the only table
		} else if s.seek("USING", "JOIN", "WHERE") && s.accept("USING") { // DELETE FROM aliases USING tables
			start = s.rest
		}
		s.rest = start
		s.joined(Delete)
	default: // a call of a stored function that changes rows
		s.changes = append(s.changes, Change{Kind: Other, Uncounted: true})
	}
}

// joined reads a list of table references.
func (s *statement) joined(kind Kind) {
	for more := true; more; more = s.accept(",", "JOIN", "STRAIGHT_JOIN") {
		start := s.rest
		s.accept("(")
		if s.peek().is("SELECT", "WITH", "VALUES", "LATERAL", "JSON_TABLE") {
			s.rest = start
		} else {
			s.table(kind)
		}
		s.seek(",", "JOIN", "STRAIGHT_JOIN", "SET", "WHERE", "GROUP", "ORDER", "LIMIT", "UNION", "UPDATE")
	}
}

// objects lists the words that say what a CREATE, ALTER or DROP applies to.
var objects = []string{"TABLE", "TABLES", "VIEW", "DATABASE", "SCHEMA", "INDEX", "TRIGGER", "PROCEDURE", "FUNCTION", "EVENT",
	"USER", "ROLE", "TEMPORARY", "TABLESPACE", "SERVER", "INSTANCE", "SEQUENCE", "PACKAGE"}

func (s *statement) ddl(kind Kind) {
	replaces := s.accept("OR") && s.accept("REPLACE")
	s.seek(objects...)
	object := strings.ToUpper(s.next().raw)
	s.accept("IF", "NOT", "EXISTS")
	if replaces && slices.Contains([]string{"TABLE", "SEQUENCE", "DATABASE", "SCHEMA"}, object) { // this drops what has the name
		rest := s.rest
		s.object(Drop, object)
		s.rest = rest
	}
	s.object(kind, object)
}

// object reads what follows the word that names what a CREATE, ALTER or DROP applies to.
func (s *statement) object(kind Kind, object string) {
	switch object {
	case "TABLE", "TABLES", "VIEW", "SEQUENCE":
		if kind == Drop {
			s.tables(kind)
		} else if c := s.table(kind); kind == Alter && object != "VIEW" {
			s.alterations(c)
		}
	case "DATABASE", "SCHEMA":
		c := Change{Kind: kind, Schema: s.schema}
		if !s.peek().is("DEFAULT", "CHARACTER", "CHARSET", "COLLATE", "ENCRYPTION", "READ") || kind != Alter {
			c.Schema = s.next().name()
		}
		s.changes = append(s.changes, c)
	case "INDEX", "TRIGGER":
		if s.seek("ON") && s.accept("ON") {
			s.table(Alter)
		} else {
			s.add(kind)
		}
		s.omitRest(object == "TRIGGER")
	case "PROCEDURE", "FUNCTION", "EVENT", "PACKAGE":
		s.next()
		if s.accept(".") {
			s.next()
		}
		s.add(kind)
		s.omitRest(true)
	case "USER", "ROLE":
		s.add(Account)
	case "TEMPORARY":
		s.add(Other)
	default:
		s.add(kind)
	}
}

// omitRest keeps the body of a stored program out of the statement's text, if omit is true.
func (s *statement) omitRest(omit bool) {
	if omit && len(s.rest) > 0 {
		s.all = append(slices.Clone(s.all[:len(s.all)-len(s.rest)]), token{raw: "...", spaced: true})
	}
}

// alterations records the clauses of an ALTER TABLE that remove rows or involve another table.
func (s *statement) alterations(c Change) {
	for s.seek("RENAME", "DROP", "TRUNCATE", "EXCHANGE", "CONVERT") {
		switch t := s.next(); {
		case t.is("RENAME") && !s.peek().is("COLUMN", "INDEX", "KEY"):
			s.changes = append(s.changes, Change{Kind: Rename, Schema: c.Schema, Table: c.Table})
			s.accept("TO", "AS")
			s.newName()
		case t.is("CONVERT") && s.accept("TABLE"):
			s.table(Drop)
		case !s.peek().is("PARTITION"):
		case t.is("CONVERT"):
			s.seek("TABLE")
			s.next()
			s.table(Create)
		case t.is("EXCHANGE"):
			s.seek("TABLE")
			s.next()
			s.table(Alter)
		default:
			s.changes = append(s.changes, Change{Kind: Kind(strings.ToLower(t.raw)), Schema: c.Schema, Table: c.Table})
		}
	}
}
