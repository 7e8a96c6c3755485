package sqllex

import (
	"strings"
	"testing"
)

var splits = []struct {
	sql, want string
	mode      Mode
	unsure    bool
}{
	{sql: " \t\n"},
	{sql: "SET @@a.$b:=@à;", want: "SET|@@|a|.|$b|:|=|@|à|;"},
	{sql: "'a''b' `c``d\\` \"\"", want: "a'b|c`d\\|"},
	{sql: `'a\'b' "c\"d"`, want: `a\'b|c\"d`},
	{sql: `'a\' b`, want: `a\|b`, mode: Mode{NoBackslashEscapes: true}},
	{sql: `"a\" b`, want: `a\|b`, mode: Mode{ANSIQuotes: true}},
	{sql: `a 'b\`, want: "a|", unsure: true},
	{sql: "a#'\nb-- '\nc/*/'*/d--\x7f'\ne--", want: "a|b|c|d|e"},
	{sql: "1--1*/2", want: "1|-|-|1|*|/|2"},
	{sql: "a /* b", want: "a", unsure: true},
	{sql: "/*!50000a*/ /*M!100100 b*/ /*!c*/", want: "a|b|c"},
	{sql: "KILL /*!12*/", want: "KILL|12"},
	{sql: "/*!99999 ' */ f() -- '", want: " */ f() -- ", unsure: true},
	{sql: "/*!99999 # */ f()", unsure: true},
	{sql: "/*M! /* */ a", want: "a", unsure: true},
	{sql: "1.0INTO .5FOR 1e3INTO 1.5e3x", want: "1|.|0|INTO|.|5|FOR|1e3|INTO|1|.|5e3|x"},
	{sql: "1st 1end 0x1e1f d1.2nd `d`.1e1x @1e1x", want: "1st|1end|0x1e1f|d1|.|2nd|d|.|1e1x|@|1e1x"},
	{sql: "LOCK\xa0TABLES", want: "LOCK\xa0TABLES", unsure: true},
	{sql: "'\xbf\\''", want: "\xbf\\'", mode: Mode{DoubleByte: true}, unsure: true},
	{sql: "\xbf`,f(),a`", want: "\xbf|,f(),a", mode: Mode{DoubleByte: true}, unsure: true},
	{sql: "\xbf\xbf,'\xbf\xbf'", want: "\xbf\xbf|,|\xbf\xbf", mode: Mode{DoubleByte: true}},
}

func TestTokens(t *testing.T) {
	for _, c := range splits {
		var names []string
		l := New([]byte(c.sql), c.mode)
		for token := l.Next(); token.Kind != End; token = l.Next() {
			names = append(names, l.Name(token))
		}
		if got := strings.Join(names, "|"); got != c.want || l.Unsure != c.unsure || l.SawConditional != strings.Contains(c.sql, "!") {
			t.Errorf("%q: got %q (unsure: %v, conditional: %v), want %q", c.sql, got, l.Unsure, l.SawConditional, c.want)
		}
	}
}

func TestKeywordsAreMatchedWithoutAllocating(t *testing.T) {
	sql := []byte("select /*! 'from' */ 1.0e1")
	if n := testing.AllocsPerRun(1, func() {
		var buffer [40]byte
		l := New(sql, Mode{})
		if string(l.Peek().Upper(&buffer)) != "SELECT" || l.Accept("SELEC") || !l.Accept("DO", "SELECT") || l.Next().Is("FROM") {
			t.Error("a keyword must match in any case, in full, and only without quotes")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzTokensAdvance(f *testing.F) {
	for _, c := range splits {
		f.Add([]byte(c.sql), c.mode.DoubleByte)
	}
	f.Fuzz(func(t *testing.T, sql []byte, other bool) {
		l, end := New(sql, Mode{other, other, other}), 0
		for token := l.Next(); token.Kind != End; token = l.Next() {
			if token.Start < end || token.End <= token.Start || token.End > len(sql) {
				t.Fatalf("%+v follows position %d", token, end)
			}
			end = token.End
		}
	})
}
