package mysqlctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// tableFile is what mysqld writes beside the data of a table that InnoDB does not keep.
type tableFile struct {
	Object struct {
		Name   string `json:"name"`
		Schema string `json:"schema_ref"`
		Engine string `json:"engine"`
		Hidden int    `json:"hidden"`
	} `json:"dd_object"`
}

// rowFiles are the endings of the files in which engines keep rows. One that is empty has
// none; an ARCHIVE file always has a head.
var rowFiles = map[string]string{"MyISAM": ".MYD", "CSV": ".CSV", "ARCHIVE": ".ARZ"}

// Uncloned returns the tables with rows that CLONE does not copy, as schema.table (engine):
// it takes all tables along, and of other engines than InnoDB no row. To look for them
// opens none: the first look at a MEMORY table after a restart writes a transaction.
func (s *dataFiles) Uncloned(context.Context) ([]string, error) {
	var found []string
	err := s.otherTables(func(base string, t tableFile) error {
		rows, err := hasRows(base, t)
		if text := fmt.Sprintf("%s.%s (%s)", t.Object.Schema, t.Object.Name, t.Object.Engine); rows && !slices.Contains(found, text) {
			found = append(found, text)
		}
		return err
	})
	slices.Sort(found)
	return found, err
}

// otherTables hands over each table that InnoDB does not keep, and the path of its
// description without the ending. It opens none.
func (s *dataFiles) otherTables(f func(base string, t tableFile) error) error {
	files, err := filepath.Glob(filepath.Join(s.cfg.DataDir, "*", "*.sdi"))
	if err != nil {
		return err
	}
	for _, name := range files {
		switch filepath.Base(filepath.Dir(name)) {
		case "mysql", "sys", "performance_schema":
			continue // its logs, if they are tables, are each server's own
		}
		text, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // dropped just now
		}
		if err != nil {
			return err
		}
		var t tableFile
		if err := json.Unmarshal(text, &t); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if err := f(strings.TrimSuffix(name, filepath.Ext(name)), t); err != nil {
			return err
		}
	}
	return nil
}

// hasRows looks at the files of a table. base is that of its description, which ends in a
// number that the others lack.
func hasRows(base string, t tableFile) (bool, error) {
	ending, keeps := rowFiles[t.Object.Engine]
	if !keeps {
		// BLACKHOLE, MERGE, FEDERATED: their rows, if any, are elsewhere. MEMORY: each start
		// needs them anew, that of a copy, too (memory_refill.go).
		return false, nil
	}
	if i := strings.LastIndexByte(base, '_'); i > 0 {
		base = base[:i]
	}
	names, err := filepath.Glob(globQuoted(base) + "*" + ending) // with partitions
	if err != nil {
		return false, err
	}
	for _, name := range names {
		if st, err := os.Stat(name); err == nil && st.Size() > 0 {
			return true, nil
		}
	}
	return false, nil
}

// globQuoted makes a path match itself only.
func globQuoted(path string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`).Replace(path)
}
