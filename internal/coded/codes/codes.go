// Package codes explains what each HA- code means and what to do about it. `ha status` and docs/reference/codes.md both
// take their advice from here. The texts are in groups.go. internal/status decides when a code is reported.
package codes

import (
	"cmp"
	"regexp"
	"strings"
)

// Code describes one HA- code. Word is the code itself: scripts match it, so it never changes.
type Code struct {
	Word  string
	Means string
	// Do is the advice, with NODE as a placeholder for the affected node. The status may give
	// more specific advice when it knows the error.
	Do string
}

// Group is a titled set of related codes.
type Group struct {
	Title string
	Codes []Code
}

// Do returns the advice for a code in the form printed after `next:`, or "" if there is none.
func Do(word, node string) string {
	node = cmp.Or(node, "NODE")
	for _, g := range Groups {
		for _, c := range g.Codes {
			if c.Word == word {
				return phrase(markdownLink.ReplaceAllString(strings.ReplaceAll(c.Do, "NODE", node), "docs/$1"))
			}
		}
	}
	return ""
}

var markdownLink = regexp.MustCompile(`\[[^]]*\]\(\.\./([^)]*)\)`)

// phrase turns a sentence into a clause: lower case, without the final period.
func phrase(s string) string {
	if len(s) > 1 && s[0] >= 'A' && s[0] <= 'Z' && s[1] >= 'a' && s[1] <= 'z' {
		s = strings.ToLower(s[:1]) + s[1:]
	}
	return strings.TrimSuffix(s, ".")
}
