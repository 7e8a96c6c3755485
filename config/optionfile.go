package config

import (
	"slices"
	"strings"
)

// ParseOptionFile parses the given groups of a my.cnf as MySQL does. Dashes in names become underscores.
func ParseOptionFile(text string, groups ...string) map[string]string {
	out, section := map[string]string{}, ""
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			section = line
		}
		key, value, ok := strings.Cut(line, "=")
		if !ok || strings.ContainsAny(line[:1], "#;") || !slices.Contains(groups, section) {
			continue
		}
		out[strings.ReplaceAll(strings.TrimSpace(key), "-", "_")] = unquote(value)
	}
	return out
}

// escapes replaces the escape sequences that MySQL recognizes in an option value.
var escapes = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\'`, `'`, `\n`, "\n", `\r`, "\r", `\t`, "\t", `\b`, "\b", `\s`, " ")

// unquote strips the comment and quotes from an option value and replaces its escape sequences.
func unquote(value string) string {
	value = strings.TrimSpace(value[:commentAt(value)])
	if n := len(value); n > 1 && strings.ContainsRune(`"'`, rune(value[0])) && value[0] == value[n-1] {
		value = value[1 : n-1]
	}
	return escapes.Replace(value)
}

// commentAt returns the index of the first unquoted #, or len(value).
func commentAt(value string) int {
	quote, escaped := byte(0), false
	for i := range len(value) {
		c := value[i]
		switch {
		case escaped:
		case quote == 0 && c == '#':
			return i
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case c == quote:
			quote = 0
		}
		escaped = quote != 0 && c == '\\' && !escaped
	}
	return len(value)
}
