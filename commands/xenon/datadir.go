package xenon

import (
	"regexp"
	"strings"
)

var serverGroup = regexp.MustCompile(`^\[(server|mysqld(-\d.*)?)\]`)

// DataDir returns the server's datadir from the text of a my.cnf, or "" if it sets none.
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
		dir = strings.Trim(strings.TrimSpace(value), `"'`) // the last value wins
	}
	return dir
}
