// Package xtra takes physical copies of a server's data and puts them in the
// place of what was there.
//
// A copy is made beside the data, verified, and swapped in by rename. Which of
// the directories exist says how far that went, so that an interrupted swap
// needs no log:
//
//	DATA.clone   garbage: an unfinished copy, or an old one being removed
//	DATA.gone    garbage: old data being removed
//	DATA.new     a verified copy
//	DATA.old     what was in place before the last swap
//	DATA.kept-N  what was in place before, and holds what nobody else has
//
// DATA itself is missing only between the two renames of a swap, and DATA.new is
// there then: Recover finishes it. Nothing but a verified copy ever replaces data.
//
// Where DATA is a mount point all of them are in DATA/.ha, without the dot, and the
// entries of DATA are moved one by one: see move.go.
package xtra

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// Errors to be told apart with errors.Is.
var (
	// ErrPlace: the data in that directory cannot be replaced.
	ErrPlace = errors.New("the data cannot be replaced")
	// ErrIncomplete: the copy lacks something that every server has.
	ErrIncomplete = errors.New("copy is not complete")
	// ErrNoCopy: there is no verified copy to put in place.
	ErrNoCopy = errors.New("no verified copy")
	// ErrDataGone: the data directory is missing although one was here once.
	ErrDataGone = errors.New("data directory is gone")
	// ErrAway: the disk is not there on which data were being moved when that was interrupted.
	ErrAway = errors.New("the data are on a disk that is not here")
)

// Progress is told how many of how many bytes are copied; total is an estimate.
type Progress func(bytes, total int64)

// CloneFunc copies a server's data into dir, which does not exist but whose
// parent does. It returns nil only if the copy is whole.
type CloneFunc func(ctx context.Context, dir string, progress Progress) error

// Place is a data directory and the copies beside it. Only one goroutine may use
// it at a time.
type Place struct {
	DataDir string
	// Step, if set, is called between the steps of Take and Swap with the name
	// of the step that comes next; an error ends it there, as a crash would.
	// For tests.
	Step func(next string) error
	// Aside, if set, is told of something of nobody's that was in the way of the data, and
	// of where it is now.
	Aside func(was, is string)

	mounted bool // taken for a mount point, in tests
}

func (p Place) clone() string { return p.Beside(".clone") }
func (p Place) fresh() string { return p.Beside(".new") }
func (p Place) gone() string  { return p.Beside(".gone") }

// Old is where Swap leaves the data that it replaced.
func (p Place) Old() string { return p.Beside(".old") }

// Scratch is a directory below the unfinished copy: what is put there goes with it.
func (p Place) Scratch() string { return filepath.Join(p.clone(), "scratch") }

// Unfinished is the copy while it is being made and verified.
func (p Place) Unfinished() string { return filepath.Join(p.clone(), "data") }

func (p Place) step(next string) error {
	if p.Step == nil {
		return nil
	}
	return p.Step(next)
}

// Prepare removes what earlier copies left, verified or not, and makes the
// directory that the next one goes to. The data and Old are not touched.
func (p Place) Prepare() error {
	if err := p.Check(); err != nil {
		return err
	}
	if err := p.Clean(); err != nil {
		return err
	}
	if _, err := p.Above(); err != nil {
		return err
	}
	return makeLike(p.clone(), p.Real()) // the parent need not be mysqld's user's
}

// Take makes a copy beside the data with clone, verifies it and gives it a new
// server identity. Swap puts it in place. ErrNoRoom: the disk reached its reserve.
func (p Place) Take(ctx context.Context, clone CloneFunc, progress Progress) error {
	dir := p.Unfinished()
	if err := p.step("copy"); err != nil {
		return err
	}
	err := Watch(ctx, dir, func(ctx context.Context) error {
		return Pushed(ctx, dir, func() error { return clone(ctx, dir, progress) })
	})
	if err != nil {
		return fmt.Errorf("copy: %w", err)
	}
	if err := p.step("verify"); err != nil {
		return err
	}
	if err := verify(dir); err != nil {
		return err
	}
	// With the server_uuid of another server it would issue GTIDs that exist.
	if err := os.Remove(filepath.Join(dir, "auto.cnf")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := syncAll(dir); err != nil {
		return fmt.Errorf("sync copy: %w", err)
	}
	if err := p.step("name"); err != nil {
		return err
	}
	if err := os.Rename(dir, p.fresh()); err != nil {
		return err
	}
	return errors.Join(p.syncParent(), os.RemoveAll(p.clone()))
}

// Swap puts the verified copy in the place of the data, which become Old. No
// mysqld may run on them.
func (p Place) Swap() error {
	if err := cmp.Or(p.Check(), p.settled()); err != nil {
		return err
	}
	if _, err := os.Stat(p.fresh()); err != nil {
		return fmt.Errorf("%w: %w", ErrNoCopy, err)
	}
	if err := p.step("discard"); err != nil {
		return err
	}
	// An older Old becomes garbage by its name and is removed last: a half
	// removed directory must not look like the last good copy.
	if err := errors.Join(p.bringAlong(p.Old()), os.RemoveAll(p.clone())); err != nil {
		return err
	}
	if err := os.Rename(p.Old(), p.clone()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := p.step("away"); err != nil {
		return err
	}
	if err := p.putIn(); err != nil {
		return err
	}
	if err := p.bringAlong(p.Old()); err != nil {
		return err
	}
	if err := p.step("clean"); err != nil {
		return err
	}
	return os.RemoveAll(p.clone())
}

// putIn makes Old of the data, and data of the verified copy.
func (p Place) putIn() error {
	if p.Inside() {
		return p.exchange(move{Out: "old", In: "new"})
	}
	if err := os.Rename(p.Real(), p.Old()); err != nil {
		return err
	}
	if err := p.step("in"); err != nil {
		return err
	}
	if err := os.Rename(p.fresh(), p.Real()); err != nil {
		return err
	}
	return p.syncParent()
}

// Recover finishes an interrupted swap, or removes the leftovers of an
// interrupted copy; swapped says that the data are now the copy. It is called
// before mysqld is started, and never while a copy is being made.
func (p Place) Recover() (swapped bool, err error) {
	if swapped, err = p.recover(); err != nil || p.Inside() {
		return swapped, err
	}
	return swapped, p.comeOut()
}

func (p Place) recover() (swapped bool, err error) {
	m, found, err := p.noted()
	if err == nil && (found || p.Inside()) {
		err = p.directory("")
	}
	if err != nil {
		return false, err
	}
	if found {
		p.mounted = true // it was when that was written
		in, err := p.resume(m)
		if err != nil {
			return false, err
		}
		swapped = in == "new"
	} else if err := p.end(); err != nil {
		return false, err
	}
	data, err := exists(p.Real())
	if err != nil {
		return false, err
	}
	fresh, err := exists(p.fresh())
	if err != nil {
		return false, err
	}
	old, err := exists(p.Old())
	if err != nil {
		return false, err
	}
	if data && fresh && old && p.madeAnew() {
		if err := errors.Join(p.dropGone(), os.Rename(p.Real(), p.gone())); err != nil {
			return false, err
		}
		data = false
	}
	switch {
	case !data && fresh && old:
		if err := os.Rename(p.fresh(), p.Real()); err != nil {
			return false, err
		}
		swapped = true
		if err := p.syncParent(); err != nil {
			return true, err
		}
	case !data && old && !fresh:
		// A copy that was no good had been put aside (undoInTwo).
		if gone, err := exists(p.gone()); err != nil || !gone {
			return false, errors.Join(err, p.dataGone())
		}
		if err := errors.Join(os.Rename(p.Old(), p.Real()), p.syncParent()); err != nil {
			return false, err
		}
	case !data && fresh:
		// No step of a swap leaves this. To start with an empty directory
		// here would hide that something is wrong.
		return false, p.dataGone()
	case !data:
		return false, p.Clean()
	}
	// What people have may be with the old data: a swap, or its return, brings it along last.
	err = p.bringAlong(p.Old())
	if err == nil {
		err = p.dropGone()
	}
	if err != nil {
		return swapped, err
	}
	return swapped, p.Clean()
}

// comeOut moves old data out of a data directory that is no mount point any more, to where
// they are looked for.
func (p Place) comeOut() error {
	if data, err := exists(p.hidden("")); err != nil || !data {
		return err
	}
	names := []string{"old"}
	for n := 1; n <= maxKept; n++ {
		names = append(names, "kept-"+strconv.Itoa(n))
	}
	for _, name := range names {
		err := renameNew(p.hidden(name), p.Beside("."+name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.EEXIST) {
			return err
		}
	}
	return nil
}

// madeAnew says that the data directory was made between the two renames of a swap: a boot
// does that (tmpfiles.d), or MySQL's package. Nothing is in it, not even Mark's note.
func (p Place) madeAnew() bool {
	marked, err := exists(filepath.Join(p.fresh(), leaseFile))
	if p.Inside() || !marked || err != nil {
		return false
	}
	names, err := p.Contents()
	return err == nil && len(names) == 0
}

func (p Place) dataGone() error {
	return fmt.Errorf("%w: %s, but copies stand beside it", ErrDataGone, p.DataDir)
}

func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if absent(err) {
		return false, nil
	}
	return err == nil, err
}

// syncAll makes the whole file system of dir durable: one call, however many files.
func syncAll(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return unix.Syncfs(int(d.Fd()))
}

// syncParent makes the names of all that stands beside the data durable.
func (p Place) syncParent() error { return SyncDir(filepath.Dir(p.Old())) }

func sys(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
