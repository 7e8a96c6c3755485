// Package sqlscan finds out what a statement may do to the state of its session. It looks at tokens and does not parse,
// because it must be fast and accept the syntax of every server version. What it does not recognize is [Opaque]. Start
// at scan.go.
package sqlscan

import (
	"bytes"
	"strconv"
	"strings"

	"ha/internal/sqllex"
)

// Mode holds what decides the meaning of a session's SQL.
type Mode struct {
	sqllex.Mode
	// Sequences is true if the server has sequences and their functions.
	Sequences bool
	// Switches has an entry for each boolean variable whose assignments [Scan] must list.
	Switches map[string]string
}

// Span is a range of bytes in a statement.
type Span = sqllex.Span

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
	s := scanner{Lexer: sqllex.New(sql, mode.Mode), mode: mode, Effects: Effects{Flags: OnlySettings}}
	for {
		for s.Accept("(", ";") {
		}
		first := s.Next()
		if first.Kind == sqllex.End {
			break
		}
		earlier := s.Flags
		s.statement(first, s.Lexer)
		s.expressions(first)
		if s.statements++; s.statements > 1 { // it reads what the statements before it have left
			own := ReadsRowCount | ReadsWarnings
			if earlier.Has(Selects) {
				own |= ReadsFoundRows
			}
			s.Flags = s.Flags&^own | earlier&own | Conditional
		}
	}
	if s.SawConditional {
		s.Flags |= Conditional
	}
	if !mode.Sequences && s.Has(SetsLastValue|ReadsLastValue) { // stored functions often have these names
		s.Flags = s.Flags&^(SetsLastValue|ReadsLastValue) | Opaque
	}
	if s.Unsure {
		s.Flags |= Opaque
	}
	return s.Effects
}

type scanner struct {
	sqllex.Lexer
	Effects
	mode       Mode
	statements int // before the current one
}

// statement records the effects that the kind of a statement implies. l is positioned after its first word.
func (s *scanner) statement(first sqllex.Token, l sqllex.Lexer) {
	var buffer [40]byte
	switch string(first.Upper(&buffer)) {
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
		s.flagIf(!l.Accept("WORK", ";", ""), Opaque) // a compound statement
	case "SHOW":
		s.flagIf(l.Accept("WARNINGS", "ERRORS", "COUNT"), ReadsWarnings)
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
		s.flagIf(l.Accept("INSTANCE"), BindsToServer)
	case "FLUSH":
		for t := l.Next(); !t.Is(";", ""); t = l.Next() {
			s.flagIf(t.Is("LOCK", "EXPORT"), BindsToServer)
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

func (s *scanner) set(l *sqllex.Lexer) {
	switch {
	case l.Accept("ROLE"):
		s.Flags |= SetsRole
		return
	case l.Accept("RESOURCE"):
		s.Flags |= BindsToServer
		return
	case l.Accept("STATEMENT"): // SET STATEMENT variable = value FOR statement
		for t := l.Next(); !t.Is("FOR", ";", ""); {
			t = l.Next()
		}
		if inner := l.Next(); inner.Is("SET") {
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
func (s *scanner) assignment(l *sqllex.Lexer, global *bool) bool {
	if l.Accept("GLOBAL", "PERSIST", "PERSIST_ONLY") {
		*global = true
	} else if l.Accept("SESSION", "LOCAL") {
		*global = false
	}
	name := l.Next()
	span, session := name.Span, !*global
	if name.Is("@@") {
		if name, session = l.Next(), true; l.Accept(".") {
			session, name = name.Is("SESSION", "LOCAL"), l.Next()
		}
	}
	s.flagIf(name.Is("CHARACTER", "CHARSET", "CHAR") || name.Is("NAMES") && l.Peek().Is("DEFAULT"), SetsCollation)
	s.flagIf(name.Is("ROLE", "AUTHORIZATION"), BindsToServer)
	if name.Is("NAMES", "character_set_connection", "collation_connection") {
		s.Collation = ""
	}
	value := *l
	t := l.Next()
	for depth := 0; !t.Is(";", "") && (depth > 0 || !t.Is(",")); t = l.Next() {
		switch span.End = t.End; {
		case t.Is("("):
			depth++
		case t.Is(")"):
			depth--
		case t.Is("COLLATE") && name.Is("NAMES") && !l.Peek().Is("DEFAULT"):
			s.Collation = strings.ToLower(string(l.Peek().Text))
		}
	}
	name.Kind = sqllex.Word
	if session && len(s.mode.Switches) > 0 {
		if lower := strings.ToLower(string(name.Text)); s.mode.Switches[lower] != "" {
			s.Switches = append(s.Switches, Switch{lower, booleanValue(value)})
		}
	}
	unusual := name.Is("session_track_state_change", "session_track_transaction_info")
	if session && (unusual || name.Is("session_track_system_variables", "session_track_schema")) {
		s.flagIf(unusual, WantsAllReports)
		if s.Has(OnlySettings) && !l.SawConditional && !l.Unsure { // otherwise this may be the body of a stored program
			s.Trackers = append(s.Trackers, span)
		} else {
			s.Flags |= ChangesTrackers
		}
	}
	return t.Is(",")
}

// booleanValue returns ON or OFF if the rest of an assignment is such a constant, and "" otherwise.
func booleanValue(l sqllex.Lexer) string {
	if !l.Accept("=") {
		return ""
	}
	switch value := l.Next(); {
	case !l.Next().Is(",", ";", ""):
	case value.Is("1", "ON", "TRUE"):
		return "ON"
	case value.Is("0", "OFF", "FALSE"):
		return "OFF"
	}
	return ""
}

func (s *scanner) create(l *sqllex.Lexer) {
	for l.Accept("OR", "REPLACE") {
	}
	temporary := l.Accept("TEMPORARY")
	if l.Accept("TABLE", "SEQUENCE") {
		s.Flags |= CreatesTable | Inserts | UsesTables
		if temporary {
			s.Creates = append(s.Creates, tableName(l))
		}
	}
}

func (s *scanner) drop(l *sqllex.Lexer) {
	if l.Accept("PREPARE") {
		s.Drops = append(s.Drops, statementName(l))
		return
	}
	l.Accept("TEMPORARY")
	for more := l.Accept("TABLE", "TABLES"); more; more = l.Accept(",") {
		s.Drops = append(s.Drops, tableName(l))
	}
}

func tableName(l *sqllex.Lexer) Object {
	for l.Accept("IF", "NOT", "EXISTS") {
	}
	table := Object{Table: true, Name: string(l.Next().Text)}
	if l.Accept(".") {
		table.Schema, table.Name = table.Name, string(l.Next().Text)
	}
	return table
}

func statementName(l *sqllex.Lexer) Object { return Object{Name: string(bytes.ToLower(l.Next().Text))} }

func (s *scanner) kill(l *sqllex.Lexer) {
	for l.Accept("HARD", "SOFT", "CONNECTION", "QUERY") {
	}
	number := l.Next()
	l.Accept(";")
	if id, err := strconv.ParseUint(string(number.Text), 10, 32); err == nil && s.statements == 0 && l.Next().Kind == sqllex.End {
		s.Kill, s.KillAt = uint32(id), number.Span
	}
}

// expressions reads the rest of a statement, and notes the functions and variables that it uses.
func (s *scanner) expressions(previous sqllex.Token) {
	var before sqllex.Token // the token before the current name, which may have several parts
	var buffer [40]byte
	qualified := false
	for t := s.Next(); t.Kind != sqllex.End; previous, t = t, s.Next() {
		if t.Kind == sqllex.Symbol {
			switch {
			case t.Text[0] == ';':
				return
			case t.Is("@"):
				s.Flags |= UserVariables
			case t.Text[0] == '(' && previous.Kind != sqllex.Symbol:
				s.call(before, previous, qualified)
			}
			continue
		}
		if qualified = previous.Is("."); !qualified {
			before = previous
		}
		if before.Is("@@") {
			s.Flags |= systemVariables[string(t.Upper(&buffer))]
		} else if t.Kind == sqllex.Word && t.Text[0] > '9' {
			s.Flags |= keywordFlags(t.Upper(&buffer), previous)
		}
	}
}

var systemVariables = map[string]Flags{
	"LAST_INSERT_ID": ReadsInsertID, "IDENTITY": ReadsInsertID, "WARNING_COUNT": ReadsWarnings, "ERROR_COUNT": ReadsWarnings,
	"LAST_GTID": ReadsLastValue, "PSEUDO_THREAD_ID": ReadsConnectionID,
}

func keywordFlags(keyword []byte, previous sqllex.Token) Flags {
	switch string(keyword) {
	case "FROM":
		return UsesTables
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
func (s *scanner) call(before, name sqllex.Token, qualified bool) {
	if before.Is("INTO", "INSERT", "REPLACE", "IGNORE", "TABLE", "WITH", "RECURSIVE", "AS") {
		return // a table with a list of columns
	}
	var buffer [40]byte
	upper := name.Upper(&buffer)
	switch string(upper) {
	case "GET_LOCK":
		s.Locks++
		s.Flags |= Opaque // the count is only an estimate
	case "RELEASE_LOCK":
		s.Locks--
	case "RELEASE_ALL_LOCKS":
		s.Flags |= ReleasesAllLocks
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
		s.flagIf(!stateless[string(upper)], Opaque)
	}
	s.flagIf(qualified || name.Kind == sqllex.Quoted, Opaque)
}
