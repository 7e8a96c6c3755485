// Package sqllex splits the SQL of MySQL and MariaDB into tokens, without allocating.
package sqllex

import (
	"bytes"
	"strings"
)

// Mode holds the settings of a session that change how its SQL is read.
type Mode struct {
	NoBackslashEscapes bool
	ANSIQuotes         bool
	// DoubleByte is true for character sets such as GBK, in which a character's second byte can look like punctuation.
	DoubleByte bool
}

// Kind is the kind of a token.
type Kind byte

// The kinds of tokens.
const (
	End    Kind = iota // of the text
	Word               // a keyword, a number or an unquoted name
	Quoted             // a string or a quoted name, without its quotes
	Symbol             // one punctuation character, or @@
)

// Token is a part of a statement. Text refers to the statement.
type Token struct {
	Kind Kind
	Text []byte
	Span
}

// Span is a range of bytes in a statement.
type Span struct{ Start, End int }

// Is reports whether the token is one of the given keywords or symbols.
func (t Token) Is(options ...string) bool {
	if t.Kind == Quoted {
		return false
	}
	for _, option := range options {
		if len(option) == len(t.Text) && strings.EqualFold(option, string(t.Text)) {
			return true
		}
	}
	return false
}

// Upper returns the token in upper case, or nothing if it is longer than any keyword.
func (t Token) Upper(buffer *[40]byte) []byte {
	if len(t.Text) > len(buffer) {
		return nil
	}
	for i, c := range t.Text {
		if 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		buffer[i] = c
	}
	return buffer[:len(t.Text)]
}

// Lexer splits SQL into tokens. A copy of a lexer can be used to look ahead.
type Lexer struct {
	sql  []byte
	pos  int
	mode Mode
	// inConditional is true inside a comment that some server versions execute. Its content is read as SQL.
	inConditional bool
	// SawConditional is true once such a comment has begun.
	SawConditional bool
	// Unsure is true if the server may split the text differently.
	Unsure bool
}

// New returns a lexer at the start of sql.
func New(sql []byte, mode Mode) Lexer { return Lexer{sql: sql, mode: mode} }

func isWordByte(c byte) bool {
	return 'a' <= c|0x20 && c|0x20 <= 'z' || isDigit(c) || c == '_' || c == '$' || c >= 0x80
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func (l *Lexer) at(prefix string) bool {
	return len(l.sql)-l.pos >= len(prefix) && string(l.sql[l.pos:l.pos+len(prefix)]) == prefix
}

// Next consumes and returns the next token.
func (l *Lexer) Next() Token {
	l.skipSpace()
	start, kind := l.pos, Symbol
	if start == len(l.sql) {
		return Token{Span: Span{start, start}}
	}
	switch c := l.sql[start]; {
	case isWordByte(c):
		for kind = Word; l.pos < len(l.sql) && isWordByte(l.sql[l.pos]); {
			l.pos++
		}
	case c == '\'' || c == '"' || c == '`':
		return l.quoted(c)
	case l.at("@@"):
		l.pos += 2
	default:
		l.pos++
	}
	return Token{kind, l.sql[start:l.pos], Span{start, l.pos}}
}

// Peek returns the next token without consuming it.
func (l *Lexer) Peek() Token {
	ahead := *l
	return ahead.Next()
}

// Accept consumes the next token if it is one of the given keywords or symbols.
func (l *Lexer) Accept(options ...string) bool {
	ahead := *l
	found := ahead.Next().Is(options...)
	if found {
		*l = ahead
	}
	return found
}

func (l *Lexer) quoted(quote byte) Token {
	start := l.pos
	escapes := !l.mode.NoBackslashEscapes && (quote == '\'' || quote == '"' && !l.mode.ANSIQuotes)
	for i := start + 1; i < len(l.sql); i++ {
		c := l.sql[i]
		if c != quote && c != '\\' {
			continue
		}
		l.Unsure = l.Unsure || l.mode.DoubleByte && c >= '@' && l.sql[i-1] >= 0x80
		switch {
		case c == '\\' && escapes, c == quote && i+1 < len(l.sql) && l.sql[i+1] == quote:
			i++
		case c == quote:
			l.pos = i + 1
			return Token{Quoted, l.sql[start+1 : i], Span{start, l.pos}}
		}
	}
	l.pos, l.Unsure = len(l.sql), true
	return Token{Quoted, nil, Span{start, l.pos}}
}

func (l *Lexer) skipSpace() {
	for l.pos < len(l.sql) {
		switch c := l.sql[l.pos]; {
		case c <= ' ':
			l.pos++
		case c > '/':
			return
		case c == '#', l.at("--") && (l.pos+2 == len(l.sql) || l.sql[l.pos+2] <= ' '):
			l.skipPast("\n")
		case l.at("/*!"), l.at("/*M!"):
			for l.skipPast("!"); l.pos < len(l.sql) && isDigit(l.sql[l.pos]); {
				l.pos++
			}
			l.inConditional, l.SawConditional = true, true
		case l.at("/*"):
			l.pos += 2
			l.skipPast("*/")
		case l.inConditional && l.at("*/"):
			l.pos, l.inConditional = l.pos+2, false
		default:
			return
		}
	}
}

func (l *Lexer) skipPast(text string) {
	_, rest, _ := bytes.Cut(l.sql[l.pos:], []byte(text))
	l.pos = len(l.sql) - len(rest)
}
