// Package datadir reads and writes files in a data directory, such as mysqld-auto.cnf. It needs no running server. It
// also finds the master keys that encrypted tablespaces need. Moving or replacing a whole data directory is in xtra.
package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ha/internal/fsutil"
	"ha/mysqlctl/ownschema"
)

// Contents lists a data directory, except for hidden files and lost+found, which do not keep mysqld
// from initializing it. A missing directory is empty.
func Contents(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	var names []string
	for _, e := range entries {
		if name := e.Name(); !strings.HasPrefix(name, ".") && name != "lost+found" {
			names = append(names, name)
		}
	}
	return names, err
}

// HasData reports whether dir holds a server's data. It is false if someone has emptied it, even under a running server.
func HasData(dir string) bool { return fsutil.Exists(filepath.Join(dir, "mysql")) }

// MakePublicDir creates a directory and its missing parents with mode 0755, regardless of the umask,
// because mysqld often runs as a different user than the agent.
func MakePublicDir(dir string) error {
	if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := MakePublicDir(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o755)
}

// MayHaveUserSchemas reports whether a data directory has a subdirectory that a new server lacks, or cannot be read.
func MayHaveUserSchemas(dir string) bool {
	entries, err := os.ReadDir(dir)
	return err != nil || slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		isSystem := slices.Contains([]string{"mysql", "sys", "performance_schema", "lost+found", ownschema.Name}, e.Name())
		return !e.Type().IsRegular() && e.Type()&fs.ModeSocket == 0 && !isSystem && !strings.ContainsAny(e.Name()[:1], ".#")
	})
}
