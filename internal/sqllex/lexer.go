// Package sqllex splits the SQL of MySQL and MariaDB into tokens, without allocating.
package sqllex

import (
	"bytes"
	"strings"
	"unicode/utf8"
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
		kind = Word
		l.word()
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

// Name returns the identifier that a token of this lexer spells. Unlike the other methods, it allocates.
func (l *Lexer) Name(t Token) string {
	if t.Kind != Quoted {
		return string(t.Text)
	}
	quote := string(l.sql[t.Start])
	return strings.ReplaceAll(string(t.Text), quote+quote, quote)
}

func (l *Lexer) word() {
	start, end, bits := l.pos, l.pos, byte(0)
	for ; end < len(l.sql) && isWordByte(l.sql[end]); end++ {
		bits |= l.sql[end]
	}
	l.pos = end
	if isDigit(l.sql[start]) {
		l.pos = l.numberEnd(start, end)
	}
	if text := l.sql[start:end]; bits >= utf8.RuneSelf {
		const latin1Space = 0xa0
		cut := l.mode.DoubleByte && l.sql[end-1] >= utf8.RuneSelf && end < len(l.sql) && l.sql[end] >= '@'
		l.Unsure = l.Unsure || cut || bytes.IndexByte(text, latin1Space) >= 0 && !utf8.Valid(text)
	}
}

// numberEnd returns where a word that begins with a digit ends. A keyword may follow a fraction or an exponent directly,
// as in 1.0INTO, while 1st and db.1st are names.
func (l *Lexer) numberEnd(start, end int) int {
	digits := l.skipDigits(start)
	if digits == end {
		return end
	}
	before, fraction := bytes.CutSuffix(l.sql[:start], []byte("."))
	before = bytes.TrimRight(before, "0123456789")
	if n := len(before); n > 0 && (isWordByte(before[n-1]) || strings.IndexByte("`\"@.", before[n-1]) >= 0) {
		return end
	}
	if exponent := l.skipDigits(digits + 1); l.sql[digits]|0x20 == 'e' && exponent > digits+1 {
		return exponent
	}
	if fraction {
		return digits
	}
	return end
}

func (l *Lexer) skipDigits(from int) int {
	for from < len(l.sql) && isDigit(l.sql[from]) {
		from++
	}
	return from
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
			l.checkConditional(start)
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
		case c == '#', l.at("--") && (l.pos+2 == len(l.sql) || l.sql[l.pos+2] <= ' ' || l.sql[l.pos+2] == 0x7f):
			l.skipPast("\n")
		case l.at("/*!"), l.at("/*M!"):
			l.skipPast("!")
			if digits := l.skipDigits(l.pos) - l.pos; digits >= 5 { // a shorter number is not a version
				l.pos += min(digits, 6)
			}
			l.inConditional, l.SawConditional = true, true
		case l.at("/*"):
			l.pos += 2
			if !l.skipPast("*/") {
				l.Unsure = true
			}
		case l.inConditional && l.at("*/"):
			l.pos, l.inConditional = l.pos+2, false
		default:
			return
		}
	}
}

func (l *Lexer) skipPast(text string) (found bool) {
	start := l.pos
	_, rest, found := bytes.Cut(l.sql[start:], []byte(text))
	l.pos = len(l.sql) - len(rest)
	l.checkConditional(start)
	return found
}

// checkConditional examines the string or comment that was just read. A server that skips the conditional comment around
// it does not recognize it, and may find the end of that comment elsewhere.
func (l *Lexer) checkConditional(start int) {
	if text := l.sql[start:l.pos]; l.inConditional && (bytes.Contains(text, []byte("*/")) || bytes.Contains(text, []byte("/*"))) {
		l.Unsure = true
	}
}
