package xenon

import (
	"regexp"
	"strings"
)

var serverGroup = regexp.MustCompile(`^\[(server|mysqld(-\d.*)?)\]`)

// DataDir is the data directory that a my.cnf names for its server; empty if it names none.
func DataDir(text string) (dir string) {
	server := false
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "[") {
			server = serverGroup.MatchString(line)
		}
		name, value, ok := strings.Cut(line, "=")
		if !server || !ok || strings.ToLower(strings.TrimSpace(name)) != "datadir" {
			continue
		}
		value, _, _ = strings.Cut(value, " #")
		dir = strings.Trim(strings.TrimSpace(value), `"'`) // the last counts
	}
	return dir
}
