package sqlscan

import (
	"regexp"
	"slices"

	"ha/internal/sqllex"
)

// expressions reads the rest of a statement, and notes the tables, functions and variables that it uses.
func (s *scanner) expressions(previous sqllex.Token) {
	var buffer [40]byte
	place := tablePlace{outside: 1}
	var n name
	place.word(previous.Upper(&buffer))
	for t := s.Next(); t.Kind != sqllex.End; previous, t = t, s.Next() {
		if t.Kind == sqllex.Symbol {
			switch c := t.Text[0]; {
			case c == ';':
				return
			case c == '@' && len(t.Text) == 1:
				s.Flags |= UserVariables
			case c == '(' && previous.Kind != sqllex.Symbol && n.parts > 0:
				s.call(&n)
			}
			place.symbol(t.Text[0])
			continue
		}
		qualified := previous.Is(".") && n.parts > 0 && (!place.expected || previous.Start == n.last.End) &&
			(n.last.Kind == sqllex.Quoted || !isNumber(n.last.Text))
		if qualified {
			s.flagIf(n.table && isCounterTable(n.last, t), ReadsCounters)
			n.extend(t)
		} else {
			n = name{before: previous, last: t, parts: 1, table: place.expected}
		}
		if n.before.Is("CALL") {
			s.useRoutine(&n)
		} else if n.table {
			s.useTable(&n)
		}
		place.expected = false
		if n.before.Is("@@") {
			s.Flags |= systemVariables[string(t.Upper(&buffer))]
		} else if t.Kind == sqllex.Word && t.Text[0] > '9' {
			keyword := t.Upper(&buffer)
			s.Flags |= keywordFlags(keyword, previous)
			if !qualified {
				place.word(keyword)
				s.flagIf(string(keyword) == "FROM" && s.kind == Read && place.depth == 0 && !s.Peek().Is("DUAL"), UsesTables)
				s.noteWrite(keyword, previous)
			}
		}
	}
}

// noteWrite recognizes the statements that only begin like a read.
func (s *scanner) noteWrite(keyword []byte, previous sqllex.Token) {
	switch string(keyword) {
	case "UPDATE", "DELETE":
		if s.kind == Read && !previous.Is("FOR") {
			s.kind = Write
		}
		s.writing = s.writing || !previous.Is("FOR")
	case "OUTFILE", "DUMPFILE":
		if previous.Is("INTO") {
			s.kind = Other
		}
	}
}

func isNumber(text []byte) bool {
	return !slices.ContainsFunc(text, func(c byte) bool { return c < '0' || c > '9' })
}

var systemVariables = map[string]Flags{
	"LAST_INSERT_ID": ReadsInsertID, "IDENTITY": ReadsInsertID, "WARNING_COUNT": ReadsWarnings, "ERROR_COUNT": ReadsWarnings,
	"LAST_GTID": ReadsLastValue, "PSEUDO_THREAD_ID": ReadsConnectionID,
}

func keywordFlags(keyword []byte, previous sqllex.Token) Flags {
	switch string(keyword) {
	case "SQL_CALC_FOUND_ROWS":
		return CalculatesFoundRows
	case "RENAME":
		return Renames
	case "CURRVAL":
		if previous.Is(".") {
			return ReadsLastValue
		}
	case "VALUE":
		if previous.Is("PREVIOUS") {
			return ReadsLastValue
		} else if previous.Is("NEXT") {
			return SetsLastValue
		}
	case "NEXTVAL":
		return SetsLastValue
	}
	return 0
}

// call notes a name that is followed by an opening parenthesis.
func (s *scanner) call(n *name) {
	if n.before.Is("INTO", "INSERT", "REPLACE", "IGNORE", "TABLE", "WITH", "RECURSIVE", "AS") {
		return // a table with a list of columns
	}
	var buffer [40]byte
	upper := n.last.Upper(&buffer)
	plain := n.parts == 1 && n.last.Kind == sqllex.Word
	if plain && isKeyword[string(upper)] {
		return
	}
	s.useRoutine(n) // what is built into one server may be a stored function on another
	s.flagIf(!plain, Calls)
	if n.parts > 1 {
		return
	}
	switch string(upper) {
	case "GET_LOCK":
		s.Locks = append(s.Locks, Lock{Name: lockName(s.Lexer, s.sql)})
	case "RELEASE_LOCK":
		s.Locks = append(s.Locks, Lock{Name: lockName(s.Lexer, s.sql), Release: true})
	case "RELEASE_ALL_LOCKS":
		s.flagIf(n.before.Is("SELECT", "DO") && s.kind == Read && endsAfterCall(s.Lexer), ReleasesAllLocks)
		s.Locks = append(s.Locks, Lock{Release: true})
	case "LAST_INSERT_ID":
		if s.Peek().Is(")") {
			s.Flags |= ReadsInsertID
		} else {
			s.Flags |= SetsInsertID
		}
	case "ROW_COUNT":
		s.Flags |= ReadsRowCount
	case "FOUND_ROWS":
		s.Flags |= ReadsFoundRows
	case "NEXTVAL":
	case "LASTVAL":
		s.Flags |= ReadsLastValue
	case "CONNECTION_ID":
		s.Flags |= ReadsConnectionID
	default:
		s.flagIf(!isBuiltIn[string(upper)], Calls)
	}
}

// plainName matches the names of locks that mean the same in every character set and SQL mode.
var plainName = regexp.MustCompile(`^[\w !#$%&()*+,./:;<=>?-]{1,64}$`)

// lockName returns the first argument of a call if it is a plain literal, and "" otherwise.
func lockName(l sqllex.Lexer, sql []byte) string {
	if t := l.Next(); t.Kind == sqllex.Quoted && sql[t.Start] == '\'' && l.Accept(",", ")") && plainName.Match(t.Text) {
		return string(t.Text)
	}
	return ""
}

// endsAfterCall reports whether nothing but an alias follows the arguments of a function. l is behind its parenthesis.
func endsAfterCall(l sqllex.Lexer) bool {
	for depth := 1; depth > 0; {
		switch t := l.Next(); {
		case t.Kind == sqllex.End:
			return false
		case t.Is("("):
			depth++
		case t.Is(")"):
			depth--
		}
	}
	l.Accept("AS")
	if l.Peek().Kind != sqllex.Symbol {
		l.Next()
	}
	return l.Accept(";", "")
}
