package memtable

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"ha/internal/fsutil"
)

// Forms lists the MEMORY tables that are defined by .frm files.
func Forms(dataDir string) ([]Table, error) {
	files, err := filepath.Glob(filepath.Join(fsutil.GlobQuoted(dataDir), "*", "*.frm"))
	if err != nil {
		return nil, err
	}
	var found []Table
	for _, path := range files {
		schema, name := filepath.Base(filepath.Dir(path)), strings.TrimSuffix(filepath.Base(path), ".frm")
		if slices.Contains([]string{"mysql", "sys", "performance_schema"}, schema) || strings.HasPrefix(name, "#") { // # marks the work files of DDL
			continue
		}
		is, err := isMemoryForm(path)
		if err != nil {
			return nil, err
		}
		if is {
			found = append(found, Table{Schema: DecodeFileName(schema), Name: DecodeFileName(name)})
		}
	}
	return found, nil
}

// isMemoryForm reads a table's engine from the header of its .frm file.
func isMemoryForm(path string) (bool, error) {
	const (
		magic                       = "\xfe\x01" // a view's file is text
		engineAt, partitionEngineAt = 3, 61
		heap, partitioned           = 6, 20
	)
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) { // the table has just been dropped
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer f.Close()
	header, err := io.ReadAll(io.LimitReader(f, partitionEngineAt+1))
	if len(header) <= partitionEngineAt || string(header[:len(magic)]) != magic {
		return false, err
	}
	return header[engineAt] == heap || header[engineAt] == partitioned && header[partitionEngineAt] == heap, nil
}

var encodedCharacter = regexp.MustCompile(`@[0-9a-f]{4}`)

// DecodeFileName returns the name of a schema or table. It leaves the short codes of accented and non-Latin letters
// as they are. Such a name matches no table, and is corrected once the server runs.
func DecodeFileName(name string) string {
	return encodedCharacter.ReplaceAllStringFunc(strings.TrimSuffix(name, "@@@"), func(code string) string {
		r, _ := strconv.ParseUint(code[1:], 16, 16)
		return string(rune(r))
	})
}
