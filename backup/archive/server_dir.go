package archive

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/internal/coded"
	"ha/internal/crypt"
	"ha/mysqlctl/binlog"
	"ha/xtra"
)

// serverDir is a directory with one server's binary logs, whatever their base name is.
type serverDir struct {
	Dir
	names []string
}

func (d *serverDir) Names(context.Context) ([]string, error) { return d.names, nil }

func (d *serverDir) String() string { return string(d.Dir) }

// openAny returns the logs in a directory that holds an archive, or the binary logs of one server.
func openAny(dir string, keys crypt.IdentityFile) (Logs, error) {
	dir = filepath.Clean(dir)
	if stored, ok := Open(dir, keys).(*Stored); ok {
		return stored, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, coded.Usage("binary logs: %w", err)
	}
	d, base := &serverDir{Dir: Dir(dir)}, ""
	for _, e := range entries {
		if e.Name() == idFile || e.Name() == xtra.LockFile { // an agent may still add and compress files
			return d.Dir, nil
		}
		plain := strings.TrimSuffix(e.Name(), binlog.CompressedSuffix)
		stem, _, ok := binlog.SplitName(e.Name())
		if !ok || e.IsDir() || len(d.names) > 0 && d.names[len(d.names)-1] == plain {
			continue
		}
		if base != "" && stem != base {
			return nil, coded.Usage("%s has binary logs with two base names, %s and %s", dir, base, stem).
				WithHint("Give a directory with the logs of only one server.")
		}
		base, d.names = stem, append(d.names, e.Name())
	}
	slices.SortFunc(d.names, Compare)
	return d, nil
}
