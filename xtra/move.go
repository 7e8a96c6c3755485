// This file replaces the data on a mount point file by file, and resumes or rolls back after a crash.

package xtra

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ha/internal/fsutil"
	"ha/internal/platform"
)

// A mover replaces the contents of a data directory that is a mount point and so cannot be renamed. It
// moves the files one by one and keeps a journal, so that Recover can finish or roll back the move. The
// system tablespaces are moved out first and moved in last, so that mysqld cannot start on partial data.
type mover struct{ place Place }

func (p Place) mover() mover { return mover{p} }

// exchange moves the current data into the directory m.Out, and then the data in m.In into the data directory.
func (mv mover) exchange(m move) error {
	if err := mv.begin(m); err != nil {
		return err
	}
	return mv.finish(&m)
}

// resume finishes an interrupted move, or rolls it back if finishing fails, for example on a full disk. It
// returns the name of the directory whose data are now in the data directory, or "" if nothing was moved in.
func (mv mover) resume(m move) (in string, err error) {
	if begun, err := mv.begun(m); err != nil {
		return "", err
	} else if !begun {
		return "", mv.drop(m.Out)
	}
	if err := os.RemoveAll(mv.place.clone()); err != nil { // free space first: an unfinished clone is useless and may be large
		return "", err
	}
	forward := mv.finish(&m)
	if forward == nil || m.Back {
		return m.In, forward
	}
	m = m.back()
	if err = mv.place.step("back"); err == nil {
		err = mv.record(m)
	}
	if err == nil {
		err = mv.finish(&m)
	}
	if err != nil {
		return "", fmt.Errorf("cannot finish or roll back the replacement of the data files; some of them are still in %s: %w",
			mv.place.hidden(""), errors.Join(forward, err))
	}
	return m.In, nil
}

// begun reports whether an interrupted move must be finished rather than abandoned. That is so if it has moved any
// file, or if it fills an empty data directory, in which the agent would otherwise initialize a new server.
func (mv mover) begun(m move) (bool, error) {
	if m.Emptied || m.Back || m.Out == "" {
		return true, nil
	}
	if err := mv.place.clearPath(m.Out); err != nil {
		return false, err
	}
	names, err := namesIn(mv.place.hidden(m.Out))
	return len(names) > 0, err
}

// finish performs the remaining steps of m.
func (mv mover) finish(m *move) error {
	if !m.Emptied && m.Out != "" {
		if err := mv.moveOut(m.Out); err != nil {
			return err
		}
	}
	if !m.Emptied {
		if err := mv.place.step("emptied"); err != nil {
			return err
		}
		emptied := *m
		emptied.Emptied = true
		if err := mv.record(emptied); err != nil {
			return err
		}
		*m = emptied
	}
	if m.In != "" {
		if err := mv.moveIn(m); err != nil {
			return err
		}
	}
	if err := mv.place.step("moved"); err != nil {
		return err
	}
	return mv.end()
}

// moveOut moves the data files into the directory out. If out already has a file of the same name, that file
// is the original from an earlier attempt, and the newer file in the data directory is moved out of the way.
func (mv mover) moveOut(out string) error {
	if err := mv.place.step("out"); err != nil {
		return err
	}
	if err := mv.place.clearPath(out); err != nil {
		return err
	}
	if err := mkdirLike(mv.place.hidden(out), mv.place.RealPath()); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	names, err := mv.dataEntries()
	if err != nil {
		return err
	}
	return mv.moveAll(systemFirst(names), mv.place.RealPath(), mv.place.hidden(out), func(name string) (bool, error) {
		return false, mv.place.putAside(filepath.Join(mv.place.RealPath(), name))
	})
}

// moveIn moves the entries of m.In into the data directory.
func (mv mover) moveIn(m *move) error {
	names, err := namesIn(mv.place.hidden(m.In))
	if err != nil {
		return err
	}
	if there, err := mv.place.Contents(); err != nil {
		return err
	} else if len(names) == 0 && len(there) == 0 && !m.Back {
		return fmt.Errorf("%w: the directory %s, which held the new data, is empty", ErrNoCopy, mv.place.hidden(m.In))
	}
	names = systemFirst(names)
	slices.Reverse(names)
	err = mv.moveAll(names, mv.place.hidden(m.In), mv.place.RealPath(), func(name string) (bool, error) {
		taken := filepath.Join(mv.place.RealPath(), name)
		if m.Out != "" && isOperatorFile(mv.place.RealPath(), name) { // move the operator's file to the old data; keepOperatorFiles brings it back later
			if err := renameNew(taken, filepath.Join(mv.place.hidden(m.Out), name)); !errors.Is(err, unix.EEXIST) && !absent(err) {
				return true, err
			}
		}
		return true, mv.place.putAside(taken)
	})
	if err != nil {
		return err
	}
	if err := mv.place.step("remove " + m.In); err != nil {
		return err
	}
	if err := os.Remove(mv.place.hidden(m.In)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// moveAll durably moves the named entries from one directory to another. If a name exists in both, it calls
// clear, which moves one of the two away and reports whether the rename must be retried.
func (mv mover) moveAll(names []string, from, to string, clear func(name string) (bool, error)) error {
	for _, name := range names {
		if err := mv.place.step("move " + name); err != nil {
			return err
		}
		err := renameNew(filepath.Join(from, name), filepath.Join(to, name))
		if errors.Is(err, unix.EEXIST) {
			var again bool
			if again, err = clear(name); err == nil && again {
				if err = mv.place.step("again " + name); err == nil {
					err = renameNew(filepath.Join(from, name), filepath.Join(to, name))
				}
			}
		}
		if err != nil {
			return fmt.Errorf("move %s to %s: %w", filepath.Join(from, name), to, err)
		}
	}
	// Sync the destination first, or a crash could lose an entry from both directories.
	err := fsutil.SyncDir(to)
	if _, gone := os.Lstat(from); gone != nil {
		return err
	}
	return errors.Join(err, fsutil.SyncDir(from))
}

// clearPath makes sure that .ha and .ha/name can be directories, by moving away any file with such a name.
func (p Place) clearPath(name string) error {
	for _, path := range []string{p.hidden(""), p.hidden(name)} {
		info, err := os.Lstat(path)
		if absent(err) || err == nil && info.IsDir() {
			continue
		}
		if err != nil {
			return err
		}
		if err := p.putAside(path); err != nil {
			return err
		}
	}
	return nil
}

// putAside moves an unexpected file out of the way, to a directory where an operator can find it. mysqld
// must not see the file, because it may belong to a different data set.
func (p Place) putAside(path string) error {
	dir := p.hidden("aside")
	if path == p.hidden("") {
		dir = p.RealPath()
	} else if err := mkdirLike(dir, p.RealPath()); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	for n := 1; ; n++ {
		to := filepath.Join(dir, fmt.Sprintf("%s.was-%d", filepath.Base(path), n))
		err := renameNew(path, to)
		if errors.Is(err, unix.EEXIST) {
			continue
		}
		if err == nil && p.OnMovedAside != nil {
			p.OnMovedAside(path, to)
		}
		return err
	}
}

// dataEntries lists the entries of the data directory that belong to MySQL.
func (mv mover) dataEntries() ([]string, error) {
	dir := mv.place.RealPath()
	names, err := namesIn(dir)
	return slices.DeleteFunc(names, func(name string) bool { return isOperatorFile(dir, name) }), err
}

// namesIn lists a directory. A missing directory counts as empty.
func namesIn(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if absent(err) {
		return nil, nil
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

// systemFirst sorts file names so that the files without which mysqld cannot start come first.
func systemFirst(names []string) []string {
	slices.SortStableFunc(names, func(a, b string) int { return rank(a) - rank(b) })
	return names
}

// rank returns the sort key for moving a file. The ha.* files, which identify the data, are moved out last
// and moved in first.
func rank(name string) int {
	if i := slices.Index(systemFiles, name); i >= 0 {
		return i
	}
	if strings.HasPrefix(name, "ha.") {
		return len(systemFiles) + 1
	}
	return len(systemFiles)
}

// renameNew renames a file, failing with EEXIST if the target exists.
func renameNew(from, to string) error {
	err := platform.Rename(from, to, platform.RenameNoReplace)
	if !errors.Is(err, unix.EINVAL) {
		return err
	}
	// ZFS before 2.2 does not support rename flags.
	if found, err := exists(to); err != nil {
		return err
	} else if found {
		return unix.EEXIST
	}
	return os.Rename(from, to)
}
