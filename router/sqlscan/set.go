package sqlscan

import (
	"slices"
	"strings"

	"ha/internal/sqllex"
)

func (s *scanner) set(l *sqllex.Lexer) Kind {
	switch {
	case l.Accept("ROLE"):
		s.Flags |= SetsRole
	case l.Accept("RESOURCE"):
		s.Flags |= BindsToServer
	case l.Accept("PASSWORD", "DEFAULT"):
	case l.Accept("TRANSACTION"):
		s.Flags |= SetsNextTransaction
		return Setting
	case l.Accept("STATEMENT"): // SET STATEMENT variable = value FOR statement
		timeout := l.Accept("max_statement_time")
		for t := l.Next(); !t.Is("FOR", ";", ""); t = l.Next() {
			timeout = timeout && !t.Is(",")
		}
		if inner := l.Next(); inner.Is("SET") {
			s.Flags |= Opaque
		} else if kind := s.statement(inner, *l); timeout { // other variables may change what is logged
			s.Flags |= HasTimeout
			return kind
		}
	default:
		s.kind = Setting
		for global := false; s.assignment(l, &global); {
		}
		return s.kind
	}
	return Other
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
		} else {
			s.flagIf(name.Is("transaction_isolation", "transaction_read_only", "tx_isolation", "tx_read_only"), SetsNextTransaction)
		}
	}
	if !session || name.Is("PASSWORD", "DEFAULT") {
		s.kind = Other
	}
	s.flagIf(name.Is("CHARACTER", "CHARSET", "CHAR") || name.Is("NAMES") && l.Peek().Is("DEFAULT"), SetsCollation)
	s.flagIf(name.Is("ROLE", "AUTHORIZATION", "rand_seed1", "rand_seed2"), BindsToServer)
	if name.Is("NAMES", "character_set_connection", "collation_connection") {
		s.Collation = ""
	}
	t := l.Next()
	value := *l
	toDefault := value.Accept("DEFAULT") && value.Accept(",", ";", "")
	off := !toDefault && value.Accept("0", "OFF", "FALSE") && value.Accept(",", ";", "")
	assigns := session && t.Is("=", ":") && !name.Is("PASSWORD")
	for depth := 0; !t.Is(";", "") && (depth > 0 || !t.Is(",")); t = l.Next() {
		s.computes = s.computes || t.Is("(", "@", "@@", "?", "DEFAULT")
		span.End = t.End
		switch {
		case t.Is("("):
			depth++
		case t.Is(")"):
			depth--
		case t.Is("COLLATE") && name.Is("NAMES") && !l.Peek().Is("DEFAULT"):
			s.Collation = strings.ToLower(string(l.Peek().Text))
		}
	}
	name.Kind = sqllex.Word
	if assigns {
		lower := strings.ToLower(string(name.Text))
		s.Assigns = append(s.Assigns, lower)
		s.Defaults = slices.DeleteFunc(s.Defaults, func(other string) bool { return other == lower })
		if toDefault {
			s.Defaults = append(s.Defaults, lower)
		}
		s.flagIf(name.Is("autocommit"), SetsAutocommit)
		s.flagIf(name.Is("autocommit") && !off, MayEnableAutocommit)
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
