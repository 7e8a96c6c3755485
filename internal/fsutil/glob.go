package fsutil

import "strings"

// GlobQuoted returns a pattern for filepath.Glob that matches only path.
func GlobQuoted(path string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(path)
}
