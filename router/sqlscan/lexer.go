package sqlscan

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
	// Sequences is true if the server has sequences and their functions.
	Sequences bool
	// Switches has an entry for each boolean variable whose assignments [Scan] must list.
	Switches map[string]string
}

type tokenKind byte

const (
	end    tokenKind = iota // of the text
	word                    // a keyword, a number or an unquoted name
	quoted                  // a string or a quoted name, without its quotes
	symbol                  // one punctuation character, or @@
)

type token struct {
	kind tokenKind
	text []byte
	Span
}

// Span is a range of bytes in a statement.
type Span struct{ Start, End int }

// is reports whether the token is one of the given keywords or symbols.
func (t token) is(options ...string) bool {
	if t.kind == quoted {
		return false
	}
	for _, option := range options {
		if len(option) == len(t.text) && strings.EqualFold(option, string(t.text)) {
			return true
		}
	}
	return false
}

// upper returns the token in upper case, or nothing if it is longer than any keyword.
func (t token) upper(buffer *[40]byte) []byte {
	if len(t.text) > len(buffer) {
		return nil
	}
	for i, c := range t.text {
		if 'a' <= c && c <= 'z' {
			c -= 'a' - 'A'
		}
		buffer[i] = c
	}
	return buffer[:len(t.text)]
}

// lexer splits SQL into tokens. A copy of a lexer can be used to look ahead.
type lexer struct {
	sql  []byte
	pos  int
	mode Mode
	// inConditional is true inside a comment that some server versions execute. Its content is read as SQL.
	inConditional, sawConditional bool
	// unsure is true if the server may split the text differently.
	unsure bool
}

func isWordByte(c byte) bool {
	return 'a' <= c|0x20 && c|0x20 <= 'z' || isDigit(c) || c == '_' || c == '$' || c >= 0x80
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func (l *lexer) at(prefix string) bool {
	return len(l.sql)-l.pos >= len(prefix) && string(l.sql[l.pos:l.pos+len(prefix)]) == prefix
}

func (l *lexer) next() token {
	l.skipSpace()
	start, kind := l.pos, symbol
	if start == len(l.sql) {
		return token{Span: Span{start, start}}
	}
	switch c := l.sql[start]; {
	case isWordByte(c):
		for kind = word; l.pos < len(l.sql) && isWordByte(l.sql[l.pos]); {
			l.pos++
		}
	case c == '\'' || c == '"' || c == '`':
		return l.quoted(c)
	case l.at("@@"):
		l.pos += 2
	default:
		l.pos++
	}
	return token{kind, l.sql[start:l.pos], Span{start, l.pos}}
}

func (l *lexer) peek() token {
	ahead := *l
	return ahead.next()
}

// accept consumes the next token if it is one of the given keywords or symbols.
func (l *lexer) accept(options ...string) bool {
	ahead := *l
	found := ahead.next().is(options...)
	if found {
		*l = ahead
	}
	return found
}

func (l *lexer) quoted(quote byte) token {
	start := l.pos
	escapes := !l.mode.NoBackslashEscapes && (quote == '\'' || quote == '"' && !l.mode.ANSIQuotes)
	for i := start + 1; i < len(l.sql); i++ {
		c := l.sql[i]
		if c != quote && c != '\\' {
			continue
		}
		l.unsure = l.unsure || l.mode.DoubleByte && c >= '@' && l.sql[i-1] >= 0x80
		switch {
		case c == '\\' && escapes, c == quote && i+1 < len(l.sql) && l.sql[i+1] == quote:
			i++
		case c == quote:
			l.pos = i + 1
			return token{quoted, l.sql[start+1 : i], Span{start, l.pos}}
		}
	}
	l.pos, l.unsure = len(l.sql), true
	return token{quoted, nil, Span{start, l.pos}}
}

func (l *lexer) skipSpace() {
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
			l.inConditional, l.sawConditional = true, true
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

func (l *lexer) skipPast(text string) {
	_, rest, _ := bytes.Cut(l.sql[l.pos:], []byte(text))
	l.pos = len(l.sql) - len(rest)
}
