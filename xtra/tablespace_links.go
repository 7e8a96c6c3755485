// This file handles MariaDB's InnoDB tables with DATA DIRECTORY. Each has an .isl file with the path of its tablespace.
// mariadb-backup copies the tablespace into the schema's directory and keeps the .isl file, so a server on the copy
// opens whatever is at the original path.

package xtra

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// RecreateAdvice says how to turn a table with DATA DIRECTORY into an ordinary one.
const RecreateAdvice = "recreate each table without DATA DIRECTORY: CREATE TABLE, INSERT ... SELECT, DROP TABLE, RENAME TABLE"

// LinkedTablespaces lists the tablespaces, as schema/table, that a data directory expects elsewhere.
func LinkedTablespaces(dir string) (names []string) {
	links, _ := fs.Glob(os.DirFS(dir), "*/*.isl") // the only error is a malformed pattern
	for _, link := range links {
		if !IgnoredByServer(filepath.Dir(link)) {
			names = append(names, strings.TrimSuffix(link, ".isl"))
		}
	}
	return names
}

// UnlinkTablespaces makes a prepared copy use its own files for those tablespaces, and returns their names. The tables
// can then be read and written, but an ALTER TABLE that rebuilds one crashes the server (seen on 10.11.18).
func UnlinkTablespaces(dir string) ([]string, error) {
	names := LinkedTablespaces(dir)
	for _, name := range names {
		if _, err := os.Stat(filepath.Join(dir, name+".ibd")); err != nil {
			return nil, err
		}
		if err := os.Remove(filepath.Join(dir, name+".isl")); err != nil {
			return nil, err
		}
	}
	return names, nil
}
