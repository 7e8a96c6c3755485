package summary

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/go-mysql-org/go-mysql/replication"

	"ha/internal/sqllex"
)

const (
	// maxQuery is how much of a statement is examined, and maxShown how much of it is reported.
	maxQuery = 256 << 10
	maxShown = 1000

	modeANSIQuotes         = 1 << 2
	modeNoBackslashEscapes = 1 << 20
)

// latin1Collations lists the IDs of the collations of latin1.
var latin1Collations = []int64{5, 8, 15, 31, 47, 48, 49, 94}

// query is the content of a Query event.
type query struct {
	schema, text string
	sqlMode      int64
}

func readQuery(b *body, kind replication.EventType) (q query) {
	b.skip(8)
	schemaSize := b.number(1)
	b.skip(2)
	statusSize := b.number(2)
	if kind == replication.EXECUTE_LOAD_QUERY_EVENT {
		b.skip(13)
	}
	end, collation := b.left()-statusSize, int64(0)
	for more := true; more && b.ok() && b.left() > end; { // mysqld writes these status variables first
		switch b.number(1) {
		case 0, 3: // flags, auto_increment
			b.skip(4)
		case 1:
			q.sqlMode = b.number(8)
		case 6: // catalog
			b.skip(b.number(1))
		case 4:
			collation, more = b.number(2), false
		default:
			more = false
		}
	}
	b.skip(b.left() - end)
	q.schema = string(b.take(nil, schemaSize))
	b.skip(1)
	var text []byte
	b.content(func(b *body) { text = b.take(nil, min(b.left(), maxQuery)) })
	// Statements that the server generates are in UTF-8, whatever the client's character set is.
	q.text = string(text)
	if !utf8.Valid(text) && slices.Contains(latin1Collations, collation) {
		runes := make([]rune, len(text))
		for i, c := range text {
			runes[i] = rune(c)
		}
		q.text = string(runes)
	}
	return q
}

type tokenKind int

const (
	symbol tokenKind = iota
	word
	quotedName
	literal
)

// token is a word, quoted name, string literal or symbol of a statement.
type token struct {
	kind   tokenKind
	raw    string
	spaced bool // white space or a comment precedes it
}

func (t token) is(words ...string) bool {
	return (t.kind == word || t.kind == symbol) && slices.ContainsFunc(words, func(w string) bool { return strings.EqualFold(w, t.raw) })
}

// name returns the identifier that the token stands for.
func (t token) name() string {
	name := t.raw
	if t.kind == quotedName {
		quote := name[:1]
		name = strings.ReplaceAll(strings.TrimSuffix(name[1:], quote), quote+quote, quote)
	}
	return strings.ToValidUTF8(name, "?")
}

// tokens splits the statement. It drops comments, but keeps the content of executable comments.
func (q query) tokens() (out []token) {
	mode := sqllex.Mode{ANSIQuotes: q.sqlMode&modeANSIQuotes != 0, NoBackslashEscapes: q.sqlMode&modeNoBackslashEscapes != 0}
	l, end := sqllex.New([]byte(q.text), mode), 0
	for next := l.Next(); next.Kind != sqllex.End; next = l.Next() {
		t := token{kind: literal, raw: q.text[next.Start:next.End], spaced: next.Start > end}
		switch {
		case next.Kind == sqllex.Symbol:
			t.kind = symbol
		case next.Kind == sqllex.Word:
			t.kind = word
		case t.raw[0] == '`', t.raw[0] == '"' && mode.ANSIQuotes:
			t.kind = quotedName
		}
		out, end = append(out, t), next.End
	}
	return out
}

// shown formats a statement for display. It replaces string literals other than account names, and
// stops where credentials or a query begin.
func shown(tokens []token) string {
	var b strings.Builder
	for i, t := range tokens {
		if t.spaced && i > 0 {
			b.WriteByte(' ')
		}
		if b.Len() > maxShown {
			b.WriteString("...")
			break
		}
		followsAt := i > 0 && tokens[i-1].is("@")
		precedesAt := i+1 < len(tokens) && tokens[i+1].is("@")
		account := followsAt || precedesAt
		if t.kind == literal && !account {
			t.raw = "'?'"
		}
		b.WriteString(t.raw)
		credentials := t.is("IDENTIFIED", "OPTIONS") || (t.is("PASSWORD") && tokens[0].is("SET"))
		query := t.is("SELECT", "ROW") && tokens[0].is("CREATE")
		if credentials || query {
			b.WriteString(" ...")
			break
		}
	}
	return strings.ToValidUTF8(b.String(), "?")
}
