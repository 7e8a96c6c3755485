// Package statefile declares the files in which ha keeps state, and reads and writes them. A reader learns whether a
// file is absent or damaged, because damage must never be taken to mean that nothing has happened. Start at files.go.
//
// Calls block while the disk hangs. Do not make them under a lock that reports or orders need.
package statefile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"ha/internal/fsutil"
)

// Place is the kind of directory that a file is in.
type Place int

// The places. `ha uninstall` deletes the files of the first four.
const (
	Agent    Place = iota // the agent's data_dir
	AgentLog              // the directory of the agent's log, in data_dir
	Runtime               // runtime_dir
	Server                // MySQL's data directory
	Archive
	Elsewhere
)

// File declares a state file.
type File struct {
	Name    string // may be a pattern
	Place   Place
	Mode    fs.FileMode // 0 means that only the owner has access
	Durable bool        // a write survives a power loss
	Key     string      // a JSON key that every release has written, so that a file without it is damaged
	Holds   string
	// IfDamaged says what ha assumes or refuses, and Remedy what the operator must do if that does not end by itself.
	IfDamaged string
	Remedy    string
}

var declared []File

func declare(f File) File {
	declared = append(declared, f)
	return f
}

// All returns the declared files.
func All() []File { return slices.Clone(declared) }

// Path is a declared file at its location.
type Path struct {
	file File
	path string
}

// In locates the file in dir. Without a directory, such as MySQL's on a witness, the file is absent.
func (f File) In(dir string) Path {
	if dir == "" {
		return f.At("")
	}
	return f.At(filepath.Join(dir, f.Name))
}

// At locates the file by its whole path.
func (f File) At(path string) Path { return Path{f, path} }

func (p Path) String() string { return p.path }

// Durable reports whether a write waits for the disk.
func (p Path) Durable() bool { return p.file.Durable }

// ErrDamaged is the error for a file with invalid content. Unlike an I/O error, it does not pass.
var ErrDamaged = errors.New("damaged")

// Damaged returns an [ErrDamaged] that names the file and the remedy.
func (p Path) Damaged(cause error) error {
	err := fmt.Errorf("%s is %w (%w)", p, ErrDamaged, cause)
	if p.file.Remedy == "" {
		return err
	}
	return fmt.Errorf("%w: %s", err, p.file.Remedy)
}

// read returns the content, which may be empty.
func (p Path) read() (text []byte, found bool, err error) {
	info, err := os.Lstat(p.path)
	if err == nil && info.Mode().Type() == fs.ModeSymlink {
		info, err = os.Stat(p.path)
		if fsutil.IsAbsent(err) {
			return nil, true, p.Damaged(errors.New("it links to a missing file"))
		}
	}
	if err == nil && !info.Mode().IsRegular() { // opening a pipe would block
		return nil, true, p.Damaged(errors.New("it is not a regular file"))
	}
	if err == nil {
		text, err = os.ReadFile(p.path)
	}
	switch {
	case fsutil.IsAbsent(err):
		return nil, false, nil
	case err != nil:
		return nil, true, fmt.Errorf("%w: check the disk and the file's permissions", err)
	case !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0:
		return nil, true, p.Damaged(errors.New("it is not text"))
	}
	return text, true, nil
}

// Read returns the file's text without surrounding white space. found is false only if the file is known to be absent.
// An empty file is damaged.
func (p Path) Read() (text string, found bool, err error) {
	content, found, err := p.read()
	text = strings.TrimSpace(string(content))
	if found && err == nil && text == "" {
		err = p.Damaged(errors.New("it is empty"))
	}
	return text, found, err
}

// ReadJSON decodes a file. It returns the zero value if the file is absent, and with every error.
func ReadJSON[T any](p Path) (value T, found bool, err error) {
	text, found, err := p.Read()
	if !found || err != nil {
		return value, found, err
	}
	if text == "null" {
		return value, true, p.Damaged(errors.New("it holds no value"))
	}
	var decoded T
	if err := json.Unmarshal([]byte(text), &decoded); err != nil {
		return value, true, p.Damaged(err)
	}
	if key := p.file.Key; key != "" {
		var fields map[string]json.RawMessage
		if json.Unmarshal([]byte(text), &fields) != nil || fields[key] == nil {
			return value, true, p.Damaged(fmt.Errorf("it lacks %q", key))
		}
	}
	return decoded, true, nil
}

// Marked is for a file whose existence is the state. It is false only if the file is known to be absent.
func (p Path) Marked() bool { return fsutil.MayExist(p.path) }

// Mark is like Marked, and also returns the note in the file, which may be empty, or why that cannot be read.
func (p Path) Mark() (note string, marked bool) {
	text, marked, err := p.read()
	if err != nil {
		return err.Error(), true
	}
	return strings.TrimSpace(string(text)), marked
}

// Write replaces the file atomically, with its declared mode and durability.
func (p Path) Write(text []byte) error {
	if p.path == "" {
		return fmt.Errorf("write %s: it has no directory", p.file.Name)
	}
	_ = syscall.Rmdir(p.path) // a file cannot be renamed over a directory
	mode := p.file.Mode | 0o600
	if p.file.Durable {
		return fsutil.ReplaceDurably(p.path, text, mode)
	}
	return fsutil.Replace(p.path, text, mode)
}

// WriteJSON is like Write for a value that [ReadJSON] reads.
func (p Path) WriteJSON(value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return p.Write(text)
}
