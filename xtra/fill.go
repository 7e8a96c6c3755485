// This file installs restored data in an empty data directory, and rolls that back.

package xtra

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Fill makes the directory named by from, which must be below a WorkDir path, the data directory. It fails if the
// data directory is not empty, which happens if an agent has initialized it in the meantime.
func (p Place) Fill(from string) error {
	if !p.IsMountPoint() {
		if err := unix.Rename(from, p.RealPath()); err != nil { // unlike os.Rename, this can replace an empty directory
			return err
		}
		return p.syncParent()
	}
	if names, err := p.Contents(); err != nil || len(names) > 0 {
		return errors.Join(err, fmt.Errorf("%s is no longer empty: it contains %s", p.DataDir, names))
	}
	name, err := filepath.Rel(p.hidden(""), from)
	if err != nil {
		return err
	}
	return p.mover().exchange(move{In: name})
}

// UndoFill rolls back an interrupted Fill. It fails if a Swap was interrupted instead, because only the
// agent may finish a Swap.
func (p Place) UndoFill() error {
	m, found, err := p.mover().readJournal()
	if err != nil || !found {
		return err
	}
	if !m.fills() {
		return fmt.Errorf("%w: an agent was interrupted while replacing the data files: start the agent to finish the replacement", ErrNotReplaceable)
	}
	if !m.Back {
		m = m.back()
		if err := p.mover().record(m); err != nil {
			return err
		}
	}
	return p.mover().finish(&m)
}

// Interrupted reports whether a Swap or Fill is unfinished. If so, the data directory may wrongly appear
// empty, and Recover must be called before it is used.
func (p Place) Interrupted() bool {
	if _, found, err := p.mover().readJournal(); found || err != nil {
		return true
	}
	data, err := exists(p.RealPath())
	if err != nil {
		return true
	}
	fresh, _ := exists(p.fresh())
	old, _ := exists(p.Old())
	return old && (!data || fresh && p.recreatedEmpty())
}

// fills reports whether m fills an empty data directory, or undoes such a move.
func (m move) fills() bool { return m.Back && m.In == "" || !m.Back && m.Out == "" }

// MoveAwayCommand returns a shell command with which an operator can empty the data directory and keep the data.
func (p Place) MoveAwayCommand() string {
	dir := filepath.Clean(p.DataDir)
	free := func(to string) string {
		for n := 2; ; n++ {
			if found, err := exists(to); !found || err != nil {
				return to
			}
			to = strings.TrimRight(to, "-0123456789") + "-" + strconv.Itoa(n)
		}
	}
	if !p.IsMountPoint() {
		return fmt.Sprintf("mv %s %s", dir, free(dir+".before"))
	}
	// Use only patterns that match a file, because mv fails on a pattern without matches.
	names, _ := p.Contents()
	var from []string
	for _, name := range names {
		pattern := "*"
		if strings.HasPrefix(name, ".") {
			if pattern = name; strings.HasPrefix(name, ".ha_") {
				pattern = ".ha_*"
			}
		}
		from = append(from, filepath.Join(dir, pattern))
	}
	slices.Sort(from)
	to := free(filepath.Join(dir, ".before"))
	return fmt.Sprintf("mkdir %s && mv %s %s", to, strings.Join(slices.Compact(from), " "), to)
}

// Contents lists the data directory, without the entries that mysqld ignores.
func (p Place) Contents() ([]string, error) {
	entries, err := os.ReadDir(p.RealPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var out []string
	for _, e := range entries {
		if !IgnoredByServer(e.Name()) {
			out = append(out, e.Name())
		}
	}
	return out, err
}
