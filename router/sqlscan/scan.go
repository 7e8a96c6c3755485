// Package sqlscan finds out what a statement may do to the state of its session. It looks at tokens and does not parse,
// because it must be fast and accept the syntax of every server version. What it does not recognize is [Opaque]. Start
// at scan.go.
package sqlscan

import (
	"bytes"
	"strconv"
	"strings"
)

// Flags describe what a statement may do.
type Flags uint32

// The flags of a statement.
const (
	// Opaque means that the statement runs code that is not in its text, such as a stored program.
	Opaque Flags = 1 << iota
	// Conditional means that parts of the text may not have run: it has several statements, or a version comment.
	Conditional
	// OnlySettings means that the text consists of SET and USE statements.
	OnlySettings
	Selects
	Inserts
	UsesTables
	CreatesTable
	Renames
	UserVariables
	SetsRole
	SetsInsertID
	SetsLastValue
	// SetsCollation means that the statement may set collation_connection to a value that Effects.Collation does not have.
	SetsCollation
	ReleasesAllLocks
	CalculatesFoundRows
	// BindsToServer marks state that the router does not follow: handlers, global locks and resource groups.
	BindsToServer
	// ChangesTrackers means that the statement changes a session tracker in a place that is not in Effects.Trackers.
	ChangesTrackers
	// WantsAllReports means that the statement sets the tracker of state changes or of transactions.
	WantsAllReports

	// These mean that the statement reads a value that an earlier command has left.
	ReadsInsertID
	ReadsRowCount
	ReadsFoundRows
	ReadsWarnings
	ReadsLastValue // of a sequence, or the session's last GTID
	ReadsConnectionID

	ReadsDiagnostics = ReadsRowCount | ReadsFoundRows | ReadsWarnings
)

// Has reports whether any of the given flags is set.
func (f Flags) Has(flags Flags) bool { return f&flags != 0 }

// Object is a temporary table, or a statement that is prepared in SQL.
type Object struct {
	Table        bool
	Schema, Name string
}

// Switch is an assignment to a session variable in [Mode.Switches]. Value is ON or OFF, or "" if it is not a constant.
type Switch struct{ Name, Value string }

// Effects describes the text of one command.
type Effects struct {
	Flags
	// Locks is the number of calls of GET_LOCK minus those of RELEASE_LOCK.
	Locks          int
	Creates, Drops []Object
	// Collation is the collation that SET NAMES asks for.
	Collation string
	Switches  []Switch
	// Trackers are the assignments that change the session trackers.
	Trackers []Span
	// Kill is the connection ID in a KILL statement, and KillAt is its position.
	Kill   uint32
	KillAt Span
}

// Scan describes a command, which may have several statements.
func Scan(sql []byte, mode Mode) Effects {
	s := scanner{lexer: lexer{sql: sql, mode: mode}, Effects: Effects{Flags: OnlySettings}}
	for {
		for s.accept("(", ";") {
		}
		first := s.next()
		if first.kind == end {
			break
		}
		earlier := s.Flags
		s.statement(first, s.lexer)
		s.expressions(first)
		if s.statements++; s.statements > 1 { // it reads what the statements before it have left
			own := ReadsRowCount | ReadsWarnings
			if earlier.Has(Selects) {
				own |= ReadsFoundRows
			}
			s.Flags = s.Flags&^own | earlier&own | Conditional
		}
	}
	if s.sawConditional {
		s.Flags |= Conditional
	}
	if !mode.Sequences && s.Has(SetsLastValue|ReadsLastValue) { // stored functions often have these names
		s.Flags = s.Flags&^(SetsLastValue|ReadsLastValue) | Opaque
	}
	if s.unsure {
		s.Flags |= Opaque
	}
	return s.Effects
}

type scanner struct {
	lexer
	Effects
	statements int // before the current one
}

// statement records the effects that the kind of a statement implies. l is positioned after its first word.
func (s *scanner) statement(first token, l lexer) {
	var buffer [40]byte
	switch string(first.upper(&buffer)) {
	case "SET":
		s.set(&l)
		return
	case "USE":
		return
	case "SELECT", "WITH", "TABLE", "VALUES":
		s.Flags |= Selects
	case "INSERT", "REPLACE", "LOAD":
		s.Flags |= Inserts | UsesTables
	case "UPDATE", "DELETE":
		s.Flags |= UsesTables
	case "BEGIN":
		s.flagIf(!l.accept("WORK", ";", ""), Opaque) // a compound statement
	case "SHOW":
		s.flagIf(l.accept("WARNINGS", "ERRORS", "COUNT"), ReadsWarnings)
	case "GET":
		s.Flags |= ReadsWarnings | ReadsRowCount
	case "CREATE":
		s.create(&l)
	case "DROP", "DEALLOCATE":
		s.drop(&l)
	case "PREPARE":
		s.Creates = append(s.Creates, statementName(&l))
	case "HANDLER", "BACKUP":
		s.Flags |= BindsToServer
	case "LOCK":
		s.flagIf(l.accept("INSTANCE"), BindsToServer)
	case "FLUSH":
		for t := l.next(); !t.is(";", ""); t = l.next() {
			s.flagIf(t.is("LOCK", "EXPORT"), BindsToServer)
		}
	case "RENAME":
		s.Flags |= Renames
	case "KILL":
		s.kill(&l)
	case "START", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE", "XA", "UNLOCK", "DO", "ALTER", "TRUNCATE", "EXPLAIN", "DESCRIBE",
		"DESC", "CHECK", "CHECKSUM", "OPTIMIZE", "REPAIR", "GRANT", "REVOKE", "HELP":
	default:
		s.Flags |= Opaque
	}
	s.Flags &^= OnlySettings
}

func (s *scanner) flagIf(condition bool, flags Flags) {
	if condition {
		s.Flags |= flags
	}
}

func (s *scanner) set(l *lexer) {
	switch {
	case l.accept("ROLE"):
		s.Flags |= SetsRole
		return
	case l.accept("RESOURCE"):
		s.Flags |= BindsToServer
		return
	case l.accept("STATEMENT"): // SET STATEMENT variable = value FOR statement
		for t := l.next(); !t.is("FOR", ";", ""); {
			t = l.next()
		}
		if inner := l.next(); inner.is("SET") {
			s.Flags |= Opaque
		} else {
			s.statement(inner, *l)
		}
		return
	}
	for global := false; s.assignment(l, &global); {
	}
}

// assignment reads one assignment of a SET statement, and reports whether another follows. global is the scope that the
// last scope keyword has chosen.
func (s *scanner) assignment(l *lexer, global *bool) bool {
	if l.accept("GLOBAL", "PERSIST", "PERSIST_ONLY") {
		*global = true
	} else if l.accept("SESSION", "LOCAL") {
		*global = false
	}
	name := l.next()
	span, session := name.Span, !*global
	if name.is("@@") {
		if name, session = l.next(), true; l.accept(".") {
			session, name = name.is("SESSION", "LOCAL"), l.next()
		}
	}
	s.flagIf(name.is("CHARACTER", "CHARSET", "CHAR") || name.is("NAMES") && l.peek().is("DEFAULT"), SetsCollation)
	s.flagIf(name.is("ROLE", "AUTHORIZATION"), BindsToServer)
	if name.is("NAMES", "character_set_connection", "collation_connection") {
		s.Collation = ""
	}
	value := *l
	t := l.next()
	for depth := 0; !t.is(";", "") && (depth > 0 || !t.is(",")); t = l.next() {
		switch span.End = t.End; {
		case t.is("("):
			depth++
		case t.is(")"):
			depth--
		case t.is("COLLATE") && name.is("NAMES") && !l.peek().is("DEFAULT"):
			s.Collation = strings.ToLower(string(l.peek().text))
		}
	}
	name.kind = word
	if session && len(s.mode.Switches) > 0 {
		if lower := strings.ToLower(string(name.text)); s.mode.Switches[lower] != "" {
			s.Switches = append(s.Switches, Switch{lower, booleanValue(value)})
		}
	}
	unusual := name.is("session_track_state_change", "session_track_transaction_info")
	if session && (unusual || name.is("session_track_system_variables", "session_track_schema")) {
		s.flagIf(unusual, WantsAllReports)
		if s.Has(OnlySettings) && !l.sawConditional && !l.unsure { // otherwise this may be the body of a stored program
			s.Trackers = append(s.Trackers, span)
		} else {
			s.Flags |= ChangesTrackers
		}
	}
	return t.is(",")
}

// booleanValue returns ON or OFF if the rest of an assignment is such a constant, and "" otherwise.
func booleanValue(l lexer) string {
	if !l.accept("=") {
		return ""
	}
	switch value := l.next(); {
	case !l.next().is(",", ";", ""):
	case value.is("1", "ON", "TRUE"):
		return "ON"
	case value.is("0", "OFF", "FALSE"):
		return "OFF"
	}
	return ""
}

func (s *scanner) create(l *lexer) {
	for l.accept("OR", "REPLACE") {
	}
	temporary := l.accept("TEMPORARY")
	if l.accept("TABLE", "SEQUENCE") {
		s.Flags |= CreatesTable | Inserts | UsesTables
		if temporary {
			s.Creates = append(s.Creates, tableName(l))
		}
	}
}

func (s *scanner) drop(l *lexer) {
	if l.accept("PREPARE") {
		s.Drops = append(s.Drops, statementName(l))
		return
	}
	l.accept("TEMPORARY")
	for more := l.accept("TABLE", "TABLES"); more; more = l.accept(",") {
		s.Drops = append(s.Drops, tableName(l))
	}
}

func tableName(l *lexer) Object {
	for l.accept("IF", "NOT", "EXISTS") {
	}
	table := Object{Table: true, Name: string(l.next().text)}
	if l.accept(".") {
		table.Schema, table.Name = table.Name, string(l.next().text)
	}
	return table
}

func statementName(l *lexer) Object { return Object{Name: string(bytes.ToLower(l.next().text))} }

func (s *scanner) kill(l *lexer) {
	for l.accept("HARD", "SOFT", "CONNECTION", "QUERY") {
	}
	number := l.next()
	l.accept(";")
	if id, err := strconv.ParseUint(string(number.text), 10, 32); err == nil && s.statements == 0 && l.next().kind == end {
		s.Kill, s.KillAt = uint32(id), number.Span
	}
}

// expressions reads the rest of a statement, and notes the functions and variables that it uses.
func (s *scanner) expressions(previous token) {
	var before token // the token before the current name, which may have several parts
	var buffer [40]byte
	qualified := false
	for t := s.next(); t.kind != end; previous, t = t, s.next() {
		if t.kind == symbol {
			switch {
			case t.text[0] == ';':
				return
			case t.is("@"):
				s.Flags |= UserVariables
			case t.text[0] == '(' && previous.kind != symbol:
				s.call(before, previous, qualified)
			}
			continue
		}
		if qualified = previous.is("."); !qualified {
			before = previous
		}
		if before.is("@@") {
			s.Flags |= systemVariables[string(t.upper(&buffer))]
		} else if t.kind == word && !isDigit(t.text[0]) {
			s.Flags |= keywordFlags(t.upper(&buffer), previous)
		}
	}
}

var systemVariables = map[string]Flags{
	"LAST_INSERT_ID": ReadsInsertID, "IDENTITY": ReadsInsertID, "WARNING_COUNT": ReadsWarnings, "ERROR_COUNT": ReadsWarnings,
	"LAST_GTID": ReadsLastValue, "PSEUDO_THREAD_ID": ReadsConnectionID,
}

func keywordFlags(keyword []byte, previous token) Flags {
	switch string(keyword) {
	case "FROM":
		return UsesTables
	case "SQL_CALC_FOUND_ROWS":
		return CalculatesFoundRows
	case "RENAME":
		return Renames
	case "CURRVAL":
		if previous.is(".") {
			return ReadsLastValue
		}
	case "VALUE":
		if previous.is("PREVIOUS") {
			return ReadsLastValue
		} else if previous.is("NEXT") {
			return SetsLastValue
		}
	case "NEXTVAL":
		return SetsLastValue
	}
	return 0
}

// call notes a name that is followed by an opening parenthesis.
func (s *scanner) call(before, name token, qualified bool) {
	if before.is("INTO", "INSERT", "REPLACE", "IGNORE", "TABLE", "WITH", "RECURSIVE", "AS") {
		return // a table with a list of columns
	}
	var buffer [40]byte
	upper := name.upper(&buffer)
	switch string(upper) {
	case "GET_LOCK":
		s.Locks++
		s.Flags |= Opaque // the count is only an estimate
	case "RELEASE_LOCK":
		s.Locks--
	case "RELEASE_ALL_LOCKS":
		s.Flags |= ReleasesAllLocks
	case "LAST_INSERT_ID":
		if s.peek().is(")") {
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
		s.flagIf(!stateless[string(upper)], Opaque)
	}
	s.flagIf(qualified || name.kind == quoted, Opaque)
}
