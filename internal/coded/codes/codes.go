// Package codes explains what each HA- code means and what to do about it. `ha status` and docs/reference/codes.md both
// take their advice from here. The texts are in groups.go. health/status decides when a code is reported.
package codes

import (
	"cmp"
	"regexp"
	"strings"
	"sync"
)

// Code describes one HA- code. Word is the code itself: scripts match it, so it never changes.
type Code struct {
	Word   string
	Effect Effect
	Means  string
	// Do is the advice, with NODE as a placeholder for the affected node. The status may give
	// more specific advice when it knows the error.
	Do string
}

// Effect is what a code means for the cluster's health if an agent reports it as a problem.
type Effect int

// The effects. A problem that makes a node unfit needs none of its own, because the cluster is then degraded if it
// lacks an acker or a node to promote.
const (
	// Unknown is the effect of a code that this release does not have.
	Unknown Effect = iota
	// Explains has no effect. The code is a warning or a refusal, or explains what the status has found from evidence.
	Explains
	// Informs has no effect either, and is no warning.
	Informs
	// SuitsFollower is like Explains, for a setting that a follower may have on purpose.
	SuitsFollower
	// Impairs means that the node does not do all of its work.
	Impairs
	// StopsClients means that clients may be unable to write while the node is the primary.
	StopsClients
	// StopsHost is both Impairs and StopsClients.
	StopsHost
	// LosesRows means that commits may not reach the replicas while the node is the primary.
	LosesRows
	// SplitsWrites means that clients may write to another cluster too. It is critical.
	SplitsWrites
)

// Group is a titled set of related codes.
type Group struct {
	Title string
	Codes []Code
}

var byWord = sync.OnceValue(func() map[string]Code {
	all := map[string]Code{}
	for _, g := range Groups {
		for _, c := range g.Codes {
			all[c.Word] = c
		}
	}
	return all
})

// EffectOf returns the effect of a code.
func EffectOf(word string) Effect { return byWord()[word].Effect }

// Do returns the advice for a code in the form printed after `next:`, or "" if there is none.
func Do(word, node string) string {
	advice := strings.ReplaceAll(byWord()[word].Do, "NODE", cmp.Or(node, "NODE"))
	return phrase(markdownLink.ReplaceAllString(advice, "docs/$1"))
}

var markdownLink = regexp.MustCompile(`\[[^]]*\]\(\.\./([^)]*)\)`)

// phrase turns a sentence into a clause: lower case, without the final period.
func phrase(s string) string {
	if len(s) > 1 && s[0] >= 'A' && s[0] <= 'Z' && s[1] >= 'a' && s[1] <= 'z' {
		s = strings.ToLower(s[:1]) + s[1:]
	}
	return strings.TrimSuffix(s, ".")
}
