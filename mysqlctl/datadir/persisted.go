package datadir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ha/internal/fsutil"
)

// A member's mysqld must start read-only no matter who starts it, so ha keeps super_read_only=ON in mysqld-auto.cnf.
// The entry is in the section for static variables, which mysqld treats as command-line options. There it takes
// effect only after the init file has run, so it does not block the init file as a value from SET PERSIST would.
// mysqld keeps the entry when it rewrites the file, and RESET PERSIST removes it (tested on 8.0, 8.4 and 9.7).

const superReadOnly = "super_read_only"

// PersistedVariables is the content of mysqld-auto.cnf, which groups variables into sections. In version 1
// of the format, sections can be nested.
type PersistedVariables map[string]any

// PersistReadOnly makes the server in dataDir start with super_read_only=ON even without ha, and removes
// persisted values that would make it writable. It writes mysqld-auto.cnf only if a change is needed.
func PersistReadOnly(dataDir string) error {
	return editPersisted(dataDir, func(p PersistedVariables) bool {
		changed := p.remove(func(_, name, value string) bool {
			return (name == superReadOnly || name == "read_only") && !SameValue(value, "ON")
		})
		return p.AddStartReadOnly() || changed
	})
}

// editPersisted replaces mysqld-auto.cnf if edit reports a change. A missing file counts as empty.
func editPersisted(dataDir string, edit func(PersistedVariables) (changed bool)) error {
	name := filepath.Join(dataDir, PersistedFile)
	p := PersistedVariables{"Version": json.Number("1")} // every MySQL release can read version 1 of this file
	text, err := os.ReadFile(name)
	if err == nil {
		p, err = ParsePersisted(text)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s: %w", name, err)
	}
	if !edit(p) {
		return nil
	}
	if len(p) == 1 { // only the version is left
		return os.Remove(name)
	}
	if text, err = json.Marshal(p); err != nil {
		return err
	}
	return replaceInDataDir(name, text)
}

// ParsePersisted decodes the content of mysqld-auto.cnf.
func ParsePersisted(text []byte) (PersistedVariables, error) {
	var p PersistedVariables
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&p); err != nil {
		return nil, err
	}
	if p == nil {
		return nil, errors.New("not a JSON object")
	}
	return p, nil
}

// AddStartReadOnly adds the entry that makes mysqld start with super_read_only=ON, and reports whether
// the entry was missing.
func (p PersistedVariables) AddStartReadOnly() bool {
	path := []string{"mysql_static_parse_early_variables"}
	if fmt.Sprint(p["Version"]) == "1" {
		path = []string{"mysql_server", "mysql_server_static_options"}
	}
	section := map[string]any(p)
	for _, name := range path {
		inner, ok := section[name].(map[string]any)
		if !ok {
			inner = map[string]any{}
			section[name] = inner
		}
		section = inner
	}
	if _, ok := section[superReadOnly]; ok {
		return false
	}
	section[superReadOnly] = map[string]any{
		"Value":    "ON",
		"Metadata": map[string]any{"Timestamp": time.Now().UnixMicro(), "User": "ha", "Host": "localhost"},
	}
	return true
}

// RemoveStartReadOnly removes the entry that AddStartReadOnly added, and reports whether it was there.
// A user's own setting is never removed, because SET PERSIST does not put super_read_only in a static section.
func (p PersistedVariables) RemoveStartReadOnly() bool {
	return p.remove(func(section, name, _ string) bool {
		return name == superReadOnly && strings.Contains(section, "static")
	})
}

// remove deletes the variables that match, and sections that become empty.
func (p PersistedVariables) remove(match func(section, name, value string) bool) (removed bool) {
	for section, v := range p {
		variables, ok := v.(map[string]any)
		if !ok {
			continue
		}
		here := false
		for name, v := range variables {
			entry, _ := v.(map[string]any)
			if value, ok := entry["Value"].(string); ok && match(section, name, value) {
				delete(variables, name)
				here = true
			}
		}
		if PersistedVariables(variables).remove(match) || here {
			removed = true
			if len(variables) == 0 {
				delete(p, section)
			}
		}
	}
	return removed
}

// replaceInDataDir atomically replaces a file, and gives the new file the same owner as its directory.
func replaceInDataDir(name string, text []byte) error {
	dir, temp := filepath.Dir(name), name+".new"
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	_ = os.Remove(temp) // a crash may have left the temporary file behind
	f, err := os.OpenFile(temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	if st, ok := info.Sys().(*syscall.Stat_t); ok && os.Geteuid() == 0 {
		err = f.Chown(int(st.Uid), int(st.Gid))
	}
	return fsutil.Install(f, name, text, err)
}

// PersistedFile is where SET PERSIST keeps variables.
const PersistedFile = "mysqld-auto.cnf"

// ReplacePersisted writes text to the given file. It first backs up old, the previous contents, for [RestorePersisted].
func ReplacePersisted(name string, old, text []byte) error {
	if err := replaceInDataDir(name+".before-ha", old); err != nil {
		return err
	}
	return replaceInDataDir(name, text)
}

// PersistedValue finds a variable at any nesting level of mysqld-auto.cnf.
func PersistedValue(m map[string]any, variable string) (string, bool) {
	for name, v := range m {
		value, plain := v.(string)
		inner, object := v.(map[string]any)
		if object {
			value, plain = inner["Value"].(string)
		}
		if name == variable && plain {
			return value, true
		}
		if object && !plain {
			if value, ok := PersistedValue(inner, variable); ok {
				return value, true
			}
		}
	}
	return "", false
}

// RestorePersisted puts back the persisted variables that ha has removed, and undoes [PersistReadOnly].
func RestorePersisted(dataDir string) error {
	name := filepath.Join(dataDir, PersistedFile)
	if err := os.Rename(name+".before-ha", name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return editPersisted(dataDir, PersistedVariables.RemoveStartReadOnly)
}

// SameValue reports whether two option values are equivalent. An empty value means ON.
func SameValue(a, b string) bool {
	word := func(v string) string {
		switch v = strings.ToUpper(v); v {
		case "", "1", "TRUE":
			return "ON"
		case "0", "FALSE":
			return "OFF"
		}
		return v
	}
	return word(a) == word(b)
}

// ResetReadOnly removes the persisted read_only and super_read_only, so that my.cnf decides whether the server is writable.
func ResetReadOnly(dataDir string) error {
	return editPersisted(dataDir, func(p PersistedVariables) bool {
		return p.remove(func(_, name, _ string) bool { return name == superReadOnly || name == "read_only" })
	})
}
