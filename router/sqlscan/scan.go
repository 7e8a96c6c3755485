// Package sqlscan finds out what a statement may do to the state of its session. It looks at tokens and does not parse,
// because it must be fast and accept the syntax of every server version. What it does not recognize is [Opaque]. Start
// at scan.go.
package sqlscan

import (
	"bytes"
	"strconv"

	"ha/internal/sqllex"
)

// Mode holds what decides the meaning of a session's SQL.
type Mode struct {
	sqllex.Mode
	// Sequences is true if the server has sequences and their functions.
	Sequences bool
	// Schema is the default schema.
	Schema string
}

// Span is a range of bytes in a statement.
type Span = sqllex.Span

// maxText limits Effects.Text, which a session may keep.
const maxText = 1024

// Scan describes a command, which may have several statements.
func Scan(sql []byte, mode Mode) Effects {
	s := scanner{Lexer: sqllex.New(sql, mode.Mode), sql: sql, mode: mode, Effects: Effects{Flags: OnlySettings}}
	for definition := false; ; {
		for s.Accept("(", ";") {
		}
		first := s.Next()
		if first.Kind == sqllex.End {
			break
		}
		earlier := s.Flags
		s.writing = false
		s.kind = s.statement(first, s.Lexer)
		if s.SawConditional && (s.kind != Setting || !s.endsInComment(first)) {
			s.kind = Other
		}
		s.expressions(first)
		s.statements++
		if s.statements == 1 {
			s.Kind, definition = s.kind, s.definitions > 0
		} else {
			s.Kind, definition = s.Kind.then(s.kind), definition && s.definitions == 1
			own := ReadsRowCount | ReadsWarnings // it reads what the statements before it have left
			if earlier.Has(Selects) {
				own |= ReadsFoundRows
			}
			s.Flags = s.Flags&^own | earlier&own | Conditional
		}
		s.Flags &^= Defines
		s.flagIf(definition && (s.statements == 1 || first.Is("END")), Defines)
	}
	s.finish()
	return s.Effects
}

type scanner struct {
	sqllex.Lexer
	Effects
	sql         []byte
	mode        Mode
	statements  int  // before the current one
	kind        Kind // of the current one
	writing     bool // the current one may change the tables that it names
	computes    bool // a SET has a value that is not a constant
	dynamic     bool // it has PREPARE or EXECUTE
	definitions int  // statements after which the text may be the body of a stored program
}

// endsInComment reports whether a server that skips a version comment around the verb has nothing else to run in its place.
func (s *scanner) endsInComment(verb sqllex.Token) bool {
	_, rest, _ := bytes.Cut(s.sql[verb.End:], []byte("*/"))
	l := sqllex.New(rest, s.mode.Mode)
	return l.Accept(";", "")
}

// finish draws the conclusions that depend on the whole text.
func (s *scanner) finish() {
	s.flagIf(s.SawConditional, Conditional|Versioned)
	s.flagIf(s.Unsure, Opaque)
	s.flagIf((s.dynamic || s.Has(UserVariables) && s.Kind != Write) && len(s.Locks) == 0 && bytes.Contains(bytes.ToUpper(s.sql), []byte("GET_LOCK")),
		QuotesLock)
	if !s.mode.Sequences && s.Has(SetsLastValue|ReadsLastValue) { // stored functions often have these names
		s.Flags = s.Flags&^(SetsLastValue|ReadsLastValue) | Calls
	}
	if s.Has(Opaque|BindsToServer) || s.Kind == Batch && s.Has(SetsAutocommit) {
		s.Kind = Other
	}
	if s.Has(Conditional) || len(s.Locks) != 1 {
		s.Flags &^= ReturnsLock
	}
	constant := s.Kind == Setting && s.Has(OnlySettings) && !s.computes
	if (constant || s.Kind == Begin || s.Kind == Savepoint) && !s.Has(Conditional) && len(s.sql) <= maxText {
		s.Text = string(s.sql)
	}
}

// statement records the effects that the first words of a statement imply. l is positioned after the first one.
func (s *scanner) statement(first sqllex.Token, l sqllex.Lexer) Kind {
	var buffer [40]byte
	verb := first.Upper(&buffer)
	switch string(verb) {
	case "SET":
		return s.set(&l)
	case "USE":
		s.mode.Schema = string(l.Next().Text)
		s.flagIf(l.SawConditional, Opaque)
		return Setting
	}
	s.Flags &^= OnlySettings
	switch string(verb) {
	case "SELECT", "WITH", "TABLE", "VALUES":
		s.Flags |= Selects
		s.flagIf(l.Accept("GET_LOCK", "RELEASE_LOCK") && l.Accept("(") && endsAfterCall(l), ReturnsLock)
		return Read
	case "DO":
		return Read
	case "EXPLAIN", "DESCRIBE", "DESC":
		if !skipTo(&l, "ANALYZE") {
			return Read
		}
	case "INSERT", "REPLACE":
		s.Flags, s.writing = s.Flags|Inserts|UsesTables, true
		return Write
	case "LOAD":
		s.Flags, s.writing = s.Flags|Inserts|UsesTables, true
		if l.Accept("DATA", "XML") {
			return Batch
		}
	case "UPDATE", "DELETE":
		s.Flags, s.writing = s.Flags|UsesTables, true
		return Write
	case "CALL":
		s.Flags |= Calls
		return Batch
	case "SHOW":
		s.flagIf(l.Accept("WARNINGS", "ERRORS", "COUNT"), ReadsWarnings)
		s.flagIf(showsCounters(l), ReadsCounters)
		return Setting
	case "BEGIN", "START", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE":
		return s.transactionControl(first, &l)
	default:
		s.otherStatement(string(verb), first.Span, &l)
	}
	return Other
}

func (s *scanner) transactionControl(verb sqllex.Token, l *sqllex.Lexer) Kind {
	first := s.statements == 0 && !l.SawConditional
	l.Accept("WORK")
	s.flagIf(first && verb.Is("ROLLBACK") && !l.Peek().Is("TO"), RollsBack)
	s.flagIf(first && verb.Is("COMMIT"), Commits)
	switch plain := l.Accept(";", ""); {
	case verb.Is("BEGIN") && !plain: // a compound statement
		s.Flags |= Opaque
	case verb.Is("BEGIN"), verb.Is("START") && l.Accept("TRANSACTION"):
		s.Flags |= UnlocksTables
		s.flagIf(!plain && skipTo(l, "SNAPSHOT"), TakesSnapshot)
		s.flagIf(first, Begins)
		return Begin
	case verb.Is("SAVEPOINT"):
		return Savepoint
	case verb.Is("COMMIT") && plain:
		return Commit
	case verb.Is("ROLLBACK") && plain:
		return Rollback
	case verb.Is("RELEASE"), verb.Is("ROLLBACK") && l.Accept("TO"):
		return Batch
	}
	return Other
}

func (s *scanner) otherStatement(verb string, at Span, l *sqllex.Lexer) {
	switch verb {
	case "GET":
		s.Flags |= ReadsWarnings | ReadsRowCount
	case "CREATE":
		s.create(l)
	case "DROP", "DEALLOCATE":
		s.drop(l)
	case "PREPARE":
		s.Creates = append(s.Creates, statementName(l))
		s.dynamicSQL(l)
	case "EXECUTE":
		s.Flags |= Opaque
		s.dynamicSQL(l)
	case "HANDLER", "BACKUP":
		s.Flags |= BindsToServer
	case "LOCK":
		if l.Accept("INSTANCE") {
			s.Flags |= BindsToServer
		} else {
			s.Flags = s.Flags&^UnlocksTables | LocksTables
		}
	case "UNLOCK":
		s.flagIf(l.Accept("TABLE", "TABLES"), UnlocksTables)
	case "FLUSH":
		l.Accept("LOCAL", "NO_WRITE_TO_BINLOG", "SESSION")
		s.flagIf(l.Accept("STATUS"), ResetsCounters)
		s.flagIf(skipTo(l, "LOCK", "EXPORT"), BindsToServer)
	case "ANALYZE":
		s.flagIf(!l.Accept("TABLE", "TABLES", "LOCAL", "NO_WRITE_TO_BINLOG"), Opaque) // MariaDB runs any other statement
	case "RENAME":
		s.Flags |= Renames
	case "KILL":
		s.kill(at, l)
	case "ALTER":
		if !l.Accept("TABLE") {
			s.definitions++
		}
	case "XA":
		s.flagIf(!l.Accept("RECOVER"), XA)
	case "TRUNCATE", "CHECK", "CHECKSUM", "OPTIMIZE", "REPAIR", "GRANT", "REVOKE", "HELP":
	default:
		s.Flags |= Opaque
	}
}

// skipTo consumes a statement up to one of the given words, and reports whether it has one.
func skipTo(l *sqllex.Lexer, words ...string) bool {
	for t := l.Next(); !t.Is(";", ""); t = l.Next() {
		if t.Is(words...) {
			return true
		}
	}
	return false
}

// dynamicSQL notes the objects in the literal of PREPARE or EXECUTE IMMEDIATE.
func (s *scanner) dynamicSQL(l *sqllex.Lexer) {
	s.dynamic = true
	if skipTo(l, "FROM", "IMMEDIATE") {
		inner := Scan(l.Next().Text, s.mode)
		s.Refs, s.Flags = append(s.Refs, inner.Refs...), s.Flags|inner.Flags&BindsToServer
	}
}

func (s *scanner) flagIf(condition bool, flags Flags) {
	if condition {
		s.Flags |= flags
	}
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
	} else {
		s.definitions++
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

func (s *scanner) kill(verb Span, l *sqllex.Lexer) {
	if l.Peek().Is("HARD") {
		verb.End = l.Next().End
	}
	if l.Peek().Is("QUERY") && s.definitions == 0 && !l.Unsure {
		s.HardKills = append(s.HardKills, verb)
	}
	for l.Accept("HARD", "SOFT", "CONNECTION", "QUERY") {
	}
	number := l.Next()
	l.Accept(";")
	if id, err := strconv.ParseUint(string(number.Text), 10, 32); err == nil && s.statements == 0 && l.Next().Kind == sqllex.End {
		s.Kill, s.KillAt = uint32(id), number.Span
	}
}
