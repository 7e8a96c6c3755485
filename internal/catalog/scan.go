// This file finds what one definition does itself, and which names it uses. The server has checked its syntax.

package catalog

import (
	"maps"
	"slices"
	"strings"

	"ha/internal/sqllex"
)

// code is the result for one definition.
type code struct {
	traits Traits
	uses   map[access]bool // includes names that are not objects, such as columns
}

// functions has the traits of built-in functions.
var functions = map[string]Traits{
	"get_lock": LeavesState | TakesLock, "release_lock": LeavesState, "release_all_locks": LeavesState,
	"nextval": LeavesState | Writes, "setval": LeavesState | Writes, "lastval": LeavesState | BindsToServer,
	"last_insert_id": ReadsInsertID, "row_count": ReadsDiagnostics, "found_rows": ReadsDiagnostics,
}

// variables has the traits of reading a system variable.
var variables = map[string]Traits{
	"last_insert_id": ReadsInsertID, "identity": ReadsInsertID, "warning_count": ReadsDiagnostics, "error_count": ReadsDiagnostics,
	"rand_seed1": BindsToServer, "rand_seed2": BindsToServer,
}

type scanner struct {
	code
	Definition
	lexer                 sqllex.Lexer
	mode                  sqllex.Mode
	previous, token, next sqllex.Token
	depth                 int // of parentheses
	// scopes has the parameters, and then the local variables of each open BEGIN or CASE.
	scopes [][]string
	// verb is the first word of the current statement. It is empty in the control flow around statements.
	verb string
	// targets is true in the part of a statement that names the tables to change.
	targets bool
	// ranStatement is true if the program has certainly replaced its caller's warnings and row count by now, and ranSelect if
	// FOUND_ROWS() too. handlerAt is the number of scopes around the handler that is being read, or 0.
	ranStatement, ranSelect bool
	handlerAt               int
}

func newScanner(d Definition) *scanner {
	s := &scanner{Definition: d, code: code{uses: map[access]bool{}}, scopes: [][]string{nil}}
	s.mode = sqllex.Mode{NoBackslashEscapes: strings.Contains(d.SQLMode, "NO_BACKSLASH_ESCAPES"), ANSIQuotes: strings.Contains(d.SQLMode, "ANSI_QUOTES")}
	s.lexer = sqllex.New([]byte(d.Text), s.mode)
	s.advance()
	return s
}

func scan(d Definition) code {
	if d.Kind == Table {
		if strings.EqualFold(d.Text, "InnoDB") {
			return code{}
		}
		return code{traits: Nontransactional}
	}
	s := newScanner(d)
	for s.header(); s.advance(); {
		s.step()
	}
	otherSyntax := d.Kind == Package || strings.Contains(d.SQLMode, "ORACLE") || strings.Contains(d.SQLMode, "MSSQL")
	if d.Unreadable || d.Text == "" || otherSyntax || s.lexer.Unsure || s.lexer.SawConditional {
		s.traits |= unknown
	}
	if d.Kind == Package {
		s.traits |= BindsToServer
	}
	return s.code
}

var unquote = strings.NewReplacer("'", " ", `"`, " ", "`", " ", "#", " ", "--", " ", "/*", " ", `\n`, " ", `\t`, " ")

// scanLoosely also reads the strings of a definition as code.
func scanLoosely(d Definition) code {
	d.Text = unquote.Replace(d.Text)
	s := newScanner(d)
	for s.advance() {
		if s.token.Kind == sqllex.Word {
			s.reference()
		}
	}
	for _, used := range slices.Collect(maps.Keys(s.uses)) {
		s.uses[access{used.key, true}] = true
		s.uses[access{key: key{used.schema, used.name, true}}] = true
	}
	return s.code
}

func (s *scanner) advance() bool {
	s.previous, s.token, s.next = s.token, s.next, s.lexer.Next()
	switch {
	case s.token.Is("("):
		s.depth++
	case s.token.Is(")"):
		s.depth--
	}
	return s.token.Kind != sqllex.End
}

func (s *scanner) skipTo(text string) {
	for more := true; more; {
		more = s.advance() && !s.token.Is(text)
	}
}

// name returns a word or a quoted name in lower case, and "" for any other token.
func (s *scanner) name(t sqllex.Token) string {
	if t.Kind == sqllex.Word {
		return strings.ToLower(string(t.Text))
	}
	if t.Kind == sqllex.Quoted {
		if q := s.Text[t.Start]; q == '`' || q == '"' && s.mode.ANSIQuotes {
			return strings.ToLower(s.lexer.Name(t))
		}
	}
	return ""
}

// header consumes what comes before the body.
func (s *scanner) header() {
	switch {
	case s.Kind == View, s.Kind == Default:
		s.verb = "select"
	case s.Kind == Trigger && s.next.Is("CREATE") && s.lexer.Peek().Is("DEFINER", "TRIGGER"):
		s.skipTo("EACH")
	case s.Kind == Procedure, s.Kind == Function:
		for s.skipTo("("); s.advance() && s.depth > 0; {
			if s.depth == 1 && s.previous.Is("(", ",", "IN", "OUT", "INOUT") {
				s.declare()
			} else {
				s.step() // a parameter can have a default
			}
		}
	}
}

func (s *scanner) declare() {
	last := len(s.scopes) - 1
	s.scopes[last] = append(s.scopes[last], s.name(s.token))
}

func (s *scanner) step() {
	switch t := s.token; {
	case t.Is(";"):
		s.endStatement()
	case t.Is("@"): // even reading a user variable can create it
		s.traits |= LeavesState
	case t.Is("@@"):
		for s.advance(); s.next.Is(".") || s.token.Is("."); {
			s.advance()
		}
		s.note(variables[s.name(s.token)], s.ranStatement)
	case t.Is(",") && s.depth == 0 && s.verb == "set":
		s.assignment()
	case t.Is("(") && (s.verb == "insert" || s.verb == "replace"):
		s.targets = false
	case t.Kind == sqllex.Word && !s.next.Is("."):
		word := s.name(t)
		s.reference()
		s.keyword(word)
		if s.depth == 0 && (s.verb == "" || s.verb == "with" && t.Is("SELECT", "UPDATE", "DELETE")) {
			s.statement(word)
		}
	case s.name(t) != "":
		s.reference()
	}
}

func (s *scanner) endStatement() {
	s.ranSelect = s.ranSelect || s.verb == "select"
	s.ranStatement = s.ranStatement || slices.Contains([]string{"insert", "replace", "update", "delete"}, s.verb)
	if s.handlerAt == len(s.scopes) {
		s.ranStatement = false
		s.ranSelect = false
		s.handlerAt = 0
	}
	s.verb, s.targets = "", false
}

// note adds the traits of a function or variable. own is true if the diagnostics that it reads are the program's own.
func (s *scanner) note(traits Traits, own bool) {
	if own {
		traits &^= ReadsDiagnostics
	}
	s.traits |= traits
}

// reference consumes a name with its qualifiers.
func (s *scanner) reference() {
	called := s.previous.Is("CALL")
	schema, name := strings.ToLower(s.Schema), s.name(s.token)
	if s.next.Is("(") {
		s.note(functions[name], s.ranSelect || s.ranStatement && name != "found_rows")
		if name == "last_insert_id" && !s.lexer.Peek().Is(")") {
			s.traits |= LeavesState
		}
		s.uses[access{key: key{"", name, true}}] = true
	}
	var qualifier key // it may be a package
	for s.next.Is(".") && s.name(s.lexer.Peek()) != "" {
		qualifier = key{schema, name, true}
		s.advance()
		s.advance()
		schema, name = name, s.name(s.token)
	}
	if called || s.next.Is("(") {
		s.uses[access{key: key{schema, name, true}}] = true
		s.uses[access{key: qualifier}] = true
	}
	s.uses[access{key{schema, name, false}, false}] = true
	if s.targets {
		s.uses[access{key{schema, name, false}, true}] = true
	}
}

// keyword handles the words that matter in any place.
func (s *scanner) keyword(word string) {
	switch word {
	case "begin", "case":
		if word == "begin" && s.verb == "" || word == "case" && !s.previous.Is("END") {
			s.scopes = append(s.scopes, nil)
		}
	case "end":
		if len(s.scopes) > 1 && !s.next.Is("IF", "LOOP", "WHILE", "REPEAT", "FOR") {
			s.scopes = s.scopes[:len(s.scopes)-1]
		}
	case "set", "select", "where":
		s.targets = s.targets && s.depth > 0
	case "value":
		if s.previous.Is("NEXT") && s.next.Is("FOR") {
			s.traits |= functions["nextval"]
		} else if s.previous.Is("PREVIOUS") && s.next.Is("FOR") {
			s.traits |= functions["lastval"]
		}
	case "rand_seed1", "rand_seed2":
		s.traits |= BindsToServer
	case "outfile", "dumpfile":
		s.traits |= Writes | Nontransactional
	case "diagnostics", "warnings", "errors":
		if s.verb == "get" || s.verb == "show" {
			s.note(ReadsDiagnostics, s.ranStatement)
		}
	}
}

// statement handles a word that may begin a statement.
func (s *scanner) statement(word string) {
	if s.next.Is("(") && s.token.Is("INSERT", "REPLACE", "TRUNCATE", "SET") || s.token.Is("SET") && s.previous.Is("CHARACTER", "CHAR") {
		return // a function or a type
	}
	switch word {
	case "select", "with", "return", "call", "signal", "resignal", "get", "show", "fetch":
		s.verb = word
	case "end", "else", "elseif", "when": // what came before may have been skipped
		s.ranStatement, s.ranSelect = s.handlerAt > 0, false
	case "declare":
		s.declaration()
	case "set":
		s.verb = word
		s.assignment()
	case "insert", "replace", "update", "delete":
		s.verb, s.targets = word, true
		s.traits |= Writes
	case "prepare", "execute":
		s.traits |= unknown
	case "start", "stop":
		if s.next.Is("TRANSACTION") {
			s.traits |= EndsTransaction
		} else if s.next.Is("SLAVE", "REPLICA", "ALL", "GROUP_REPLICATION") {
			s.traits |= LeavesState
		}
	case "commit", "rollback":
		s.traits |= EndsTransaction
	case "savepoint", "release", "xa", "lock", "unlock", "deallocate", "handler":
		s.traits |= LeavesState
	case "create", "alter", "drop", "rename", "truncate", "grant", "revoke", "analyze", "optimize", "repair", "check", "flush", "reset",
		"install", "uninstall", "load", "import", "cache", "change", "purge", "backup", "kill", "binlog", "clone", "shutdown", "restart":
		s.traits |= LeavesState | Writes | Nontransactional
	}
}

func (s *scanner) declaration() {
	s.advance()
	if s.next.Is("HANDLER") {
		s.advance() // a statement follows
		s.ranStatement, s.handlerAt = true, len(s.scopes)
		return
	}
	s.verb = "declare"
	if s.next.Is("CURSOR", "CONDITION") {
		return
	}
	for s.declare(); s.next.Is(","); s.declare() {
		s.advance()
		s.advance()
	}
}

// assignment looks ahead at what a SET statement assigns to.
func (s *scanner) assignment() {
	name, after := s.name(s.next), s.lexer.Peek()
	local := slices.ContainsFunc(s.scopes, func(names []string) bool { return slices.Contains(names, name) })
	switch {
	case local && after.Is("=", ":", "."), s.Kind == Trigger && name == "new" && after.Is("."):
	case s.next.Is("STATEMENT", "GLOBAL", "PERSIST", "PERSIST_ONLY", "PASSWORD", "DEFAULT"):
		s.traits |= unknown
	default:
		s.traits |= LeavesState
	}
}
