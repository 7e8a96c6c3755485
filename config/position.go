// This file finds the line and column of each key, for error messages.

package config

import (
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"
)

// position is the location of a key in the file, counted from 1.
type position struct{ line, column int }

func (p position) String() string {
	if p.line == 0 {
		return ""
	}
	return fmt.Sprintf("line %d, column %d", p.line, p.column)
}

var (
	tableLine = regexp.MustCompile(`^\s*\[\[?\s*([^\[\]]+?)\s*\]`)
	keyLine   = regexp.MustCompile(`^\s*((?:[A-Za-z0-9_-]+|"[^"]*"|'[^']*')(?:\s*\.\s*(?:[A-Za-z0-9_-]+|"[^"]*"|'[^']*'))*)\s*=`)
	quotes    = regexp.MustCompile(`["'\s]`)
)

// positions returns the first position of each key and table in a valid TOML text.
// The decoder does not provide positions.
func positions(text string) map[string]position {
	found := make(map[string]position)
	note := func(key string, line int, text string, at int) {
		if _, is := found[key]; !is {
			found[key] = position{line, utf8.RuneCountInString(text[:at]) + 1}
		}
	}
	table, long, n := "", "", 0
	for line := range strings.Lines(text) {
		n++
		if long != "" { // inside a multi-line string
			if strings.Contains(line, long) {
				long = ""
			}
			continue
		}
		if m := keyLine.FindStringSubmatchIndex(line); m != nil {
			note(table+quotes.ReplaceAllString(line[m[2]:m[3]], ""), n, line, m[2])
		} else if m := tableLine.FindStringSubmatchIndex(line); m != nil {
			table = quotes.ReplaceAllString(line[m[2]:m[3]], "")
			note(table, n, line, m[2])
			table += "."
		}
		for _, mark := range []string{`"""`, `'''`} {
			if strings.Count(line, mark)%2 == 1 {
				long = mark
			}
		}
	}
	return found
}
