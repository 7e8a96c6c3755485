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

// Fill moves the data in from, a directory below WorkDir(x), into an empty or missing data
// directory. It never replaces data, because an agent may have created some meanwhile.
func (p Place) Fill(from string) error {
	if !p.IsMountPoint() {
		if err := unix.Rename(from, p.RealPath()); err != nil { // os.Rename replaces no directory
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

// UndoFill undoes an interrupted Fill. It fails on an interrupted swap, which the agent must finish.
func (p Place) UndoFill() error {
	m, found, err := p.mover().readJournal()
	if err != nil || !found {
		return err
	}
	if !m.fills() {
		return fmt.Errorf("%w: an agent was interrupted while replacing them: start the agent to finish", ErrNotReplaceable)
	}
	if !m.Back {
		m = m.back()
		if err := p.mover().record(m); err != nil {
			return err
		}
	}
	return p.mover().finish(&m)
}

// Interrupted reports whether a swap or Fill is unfinished. The data directory may then appear
// empty, and Recover must be called first.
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
	// mv fails on a pattern without matches.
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
