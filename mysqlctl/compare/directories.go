// This file recognizes the directories that a server without a data dictionary lists as schemas, although no
// CREATE DATABASE has made them.

package compare

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// unencoded is the prefix under which the server lists a directory whose name it would not have chosen.
const unencoded = "#mysql50#"

// ForeignName reports whether an entry of [Reader.Schemas] is, by its name, a directory such as lost+found or .cache.
func ForeignName(schema, tables string) bool {
	name, found := strings.CutPrefix(schema, unencoded)
	return found && (noTables(tables) || name == "lost+found" || strings.HasPrefix(name, "."))
}

func noTables(tables string) bool { return strings.HasPrefix(tables, "0 ") }

// Directories returns the entries of [Reader.Schemas] that have no tables and lack the options that CREATE DATABASE
// stores in db.opt. An empty db.opt does not count, because mariadb-backup adds one to each empty directory.
func (r *Reader) Directories(schemas map[string]string) (names []string) {
	exists := func(name string) bool {
		_, err := os.Stat(filepath.Join(r.DataDir, name))
		return err == nil
	}
	if r.DataDir == "" || !exists("mysql/db.frm") { // a data dictionary lists only real schemas
		return nil
	}
	for name, tables := range schemas {
		if !noTables(tables) || !exists(name) {
			continue
		}
		info, err := os.Stat(filepath.Join(r.DataDir, name, "db.opt"))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || err == nil && info.Size() == 0 {
			names = append(names, name)
		}
	}
	return names
}
