// This file finds the tables whose rows CLONE would not copy.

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

	"ha/internal/fsutil"
	"ha/mysqlctl/flavor"
)

// tableFile is the .sdi file that mysqld writes for a table that is not InnoDB.
type tableFile struct {
	Object struct {
		Name   string `json:"name"`
		Schema string `json:"schema_ref"`
		Engine string `json:"engine"`
		Hidden int    `json:"hidden"`
	} `json:"dd_object"`
}

// rowFiles maps storage engines to the extension of their data files. A table is assumed to have rows if its file
// is not empty. That is always true of an ARCHIVE table, whose file has a header.
var rowFiles = map[string]string{"MyISAM": ".MYD", "CSV": ".CSV", "ARCHIVE": ".ARZ"}

// Uncloned returns the tables whose rows CLONE does not copy, as "schema.table (engine)". CLONE copies
// all definitions but only InnoDB rows. No table is opened, because the first access to a MEMORY table
// after a restart logs a transaction.
func (s *Files) Uncloned(context.Context) ([]string, error) {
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

// NeverCloned is like [Files.Uncloned], but asks the server and includes empty tables, as they are in a clone.
func (s *Cloner) NeverCloned(ctx context.Context) (found []string, err error) {
	rows, err := s.conn.textRows(ctx,
		"SELECT TABLE_SCHEMA, TABLE_NAME, ENGINE FROM information_schema.TABLES WHERE ENGINE <> 'InnoDB' AND TABLE_SCHEMA NOT IN "+flavor.SystemSchemas)
	for _, row := range rows {
		if _, keeps := rowFiles[row[2]]; keeps {
			found = append(found, fmt.Sprintf("%s.%s (%s)", row[0], row[1], row[2]))
		}
	}
	slices.Sort(found)
	return found, err
}

// otherTables calls f for each table that is not InnoDB, with the path of its .sdi file without the
// extension. It opens no table.
func (s *Files) otherTables(f func(base string, t tableFile) error) error {
	files, err := filepath.Glob(filepath.Join(s.cfg.DataDir, "*", "*.sdi"))
	if err != nil {
		return err
	}
	for _, name := range files {
		switch filepath.Base(filepath.Dir(name)) {
		case "mysql", "sys", "performance_schema":
			continue // log tables are local to each server
		}
		text, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the table has just been dropped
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

// hasRows reports whether a non-InnoDB table has a data file that is not empty. base is the path of the
// table's .sdi file without the extension; it ends in a number that the data file names do not have.
func hasRows(base string, t tableFile) (bool, error) {
	ending, keeps := rowFiles[t.Object.Engine]
	if !keeps {
		// BLACKHOLE, MERGE and FEDERATED tables store no rows themselves. MEMORY tables are reloaded from
		// the primary whenever a replica starts, so a clone gets their rows too (see memtable.Refill).
		return false, nil
	}
	if i := strings.LastIndexByte(base, '_'); i > 0 {
		base = base[:i]
	}
	names, err := filepath.Glob(fsutil.GlobQuoted(base) + "*" + ending) // the wildcard matches the files of partitions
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
