package received

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ha/internal/fsutil"
	"ha/internal/platform"
)

// relayLog identifies one file of the relay log.
type relayLog struct {
	Path string `json:"path"`
	ID   string `json:"id"`
}

// continues reports whether the relay log is known not to have been discarded since l was its newest file. mysqld
// purges a file only when a later one exists, and starts the numbers again when it discards the log.
func (l relayLog) continues() bool {
	id, err := platform.FileID(l.Path)
	if !fsutil.IsAbsent(err) {
		return err == nil && id == l.ID
	}
	base, number := splitName(filepath.Base(l.Path))
	entries, _ := os.ReadDir(filepath.Dir(l.Path))
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		otherBase, otherNumber := splitName(e.Name())
		return otherBase == base && otherNumber > number
	})
}

func splitName(name string) (base string, number int) {
	suffix := filepath.Ext(name)
	number, _ = strconv.Atoi(strings.TrimPrefix(suffix, ".")) // 0 for the index
	return strings.TrimSuffix(name, suffix), number
}
