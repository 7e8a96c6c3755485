// This file rewrites a script, so that it can share a server with others and leaves data behind.

package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	createSchema    = regexp.MustCompile("(?i)create (?:or replace )?(?:database|schema) (?:if not exists )?`?([a-z]\\w*)")
	defaultSchema   = regexp.MustCompile(`\btest\b`)
	xaStatement     = regexp.MustCompile(`(?i)\bxa\s+(start|begin|end|prepare|commit|rollback)\s+['"]`)
	xaInHex         = regexp.MustCompile(`(?i)\bxa\s+\w+\s+(0x|x')`)
	connectLocally  = regexp.MustCompile(`(?i)(connect[\s(]+\w+\s*,\s*)localhost`)
	createTemporary = regexp.MustCompile("(?i)temporary\\s+(?:table|sequence)\\s+(?:if not exists\\s+)?`?(\\w+)")
	dropTables      = regexp.MustCompile(`(?i)^\s*drop tables? (?:if exists )?(\w+(?:\s*,\s*\w+)*)\s*;\s*$`)
)

// isolateNames gives the script its own names for schemas and XA transactions, and makes it connect over TCP.
func isolateNames(script, schema string) string {
	for _, match := range createSchema.FindAllStringSubmatch(script, -1) {
		if name := match[1]; name != "test" {
			script = regexp.MustCompile(`\b`+name+`\b`).ReplaceAllString(script, schema+"_"+name)
		}
	}
	script = defaultSchema.ReplaceAllString(script, schema)
	script = connectLocally.ReplaceAllString(script, "${1}127.0.0.1")
	script = xaInHex.ReplaceAllString(script, fmt.Sprintf("${0}%x", schema))
	return xaStatement.ReplaceAllString(script, "${0}"+schema)
}

var disconnect = regexp.MustCompile(`(?im)^\s*(--\s*)?disconnect\b.*\n`)

// pauseAfterDisconnects gives the server time to detach a prepared XA transaction from its session. The suite waits by
// counting sessions, which does not work on a shared server.
func pauseAfterDisconnects(script string) string {
	if !xaStatement.MatchString(script) {
		return script
	}
	return disconnect.ReplaceAllString(script, "${0}--sleep 2\n")
}

// executeOnce keeps MariaDB's client from repeating a SELECT and requiring the same answer, which other tests can change.
func executeOnce(script string) string {
	return "--disable_ps2_protocol\n" + strings.ReplaceAll(script, "enable_ps2_protocol", "disable_ps2_protocol")
}

const (
	keptSuffix = "_kept"
	keptDrops  = 4
	// renameErrors are those of tables that cannot change their schema, for example because they are locked or have triggers.
	renameErrors = "--error 0,1017,1025,1050,1100,1146,1192,1435,1450\n"
)

// keepTables makes some DROP TABLE statements move their tables to another schema first. A copy would not do:
// its rows would be logged again, and hide what differs on a replica.
func keepTables(script, schema string) string {
	lines := slices.Collect(strings.Lines(script))
	drops := dropsAfterWrites(lines)
	keep := keptDrops
	if strings.Contains(strings.ToLower(script), "references") {
		keep = 1 // a child that is kept would prevent a later DROP of its parent
		slices.Reverse(drops)
	} else {
		random(0, schema).Shuffle(len(drops), func(i, j int) { drops[i], drops[j] = drops[j], drops[i] })
	}
	// Renaming a temporary table stops MariaDB's replicas.
	temporary := map[string]bool{}
	for _, match := range createTemporary.FindAllStringSubmatch(script, -1) {
		temporary[match[1]] = true
	}
	for _, at := range drops[:min(keep, len(drops))] {
		names := dropTables.FindStringSubmatch(lines[at])[1]
		lines[at] = ""
		for i, name := range strings.Fields(strings.ReplaceAll(names, ",", " ")) {
			if !temporary[name] {
				lines[at] += renameErrors + fmt.Sprintf("RENAME TABLE %s TO %s.line%d_%d;\n", name, schema+keptSuffix, at+1, i)
			}
		}
		lines[at] += "DROP TABLE IF EXISTS " + names + ";\n"
	}
	return strings.Join(lines, "")
}

// dropsAfterWrites returns the indexes of the DROP TABLE statements that should succeed and probably drop rows.
func dropsAfterWrites(lines []string) []int {
	var drops []int
	var written, otherDelimiter, atStatement bool
	for i, line := range lines {
		command, argument := splitCommand(line)
		switch command {
		case "insert", "replace", "load":
			written = true
		case "delimiter":
			otherDelimiter = !strings.HasPrefix(argument, ";")
		case "error":
			atStatement = false
			continue
		case "drop":
			if written && atStatement && !otherDelimiter && dropTables.MatchString(line) {
				drops = append(drops, i)
				written = false
			}
		}
		line = strings.TrimSpace(line)
		if line != "" && !strings.HasPrefix(line, "#") && !strings.HasPrefix(line, "--") {
			atStatement = strings.HasSuffix(line, ";")
		}
	}
	return drops
}
