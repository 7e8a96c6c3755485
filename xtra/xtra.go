// Package xtra makes physical copies of a server's data and replaces a data directory with them.
//
// A copy is made next to the data, verified, and swapped in by rename. The directories that
// exist show how far a swap got, so recovery needs no log:
//
//	DATA.clone   garbage: an unfinished copy, or an old one being removed
//	DATA.gone    garbage: old data being removed
//	DATA.new     a verified copy
//	DATA.old     the data before the last swap
//	DATA.kept-N  earlier data that may exist on no other node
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

	"ha/internal/fsutil"
	"ha/internal/platform"
)

// Errors for use with errors.Is.
var (
	// ErrNotReplaceable means that the data directory cannot be replaced.
	ErrNotReplaceable = errors.New("the data cannot be replaced")
	// ErrIncomplete means that a copy lacks required files.
	ErrIncomplete = errors.New("copy is not complete")
	// ErrNoCopy means that there is no verified copy to swap in.
	ErrNoCopy = errors.New("no verified copy")
	// ErrDataGone means that a data directory that once existed is missing.
	ErrDataGone = errors.New("data directory is gone")
	// ErrDiskMissing means that the disk with an interrupted move is not mounted.
	ErrDiskMissing = errors.New("the data are on a disk that is not here")
)

// Progress receives the number of bytes copied and an estimate of the total.
type Progress func(bytes, total int64)

// CloneFunc copies a server's data into dir, which does not exist but whose
// parent does. It returns nil only if the copy is whole.
type CloneFunc func(ctx context.Context, dir string, progress Progress) error

// Place is a data directory and the copies beside it. Only one goroutine may use
// it at a time.
type Place struct {
	DataDir string
	// Step is a test hook, called with the name of the next step. An error simulates a crash there.
	Step func(next string) error
	// Aside, if set, receives the old and new path of an unknown file that was moved out of the way.
	OnMovedAside func(was, is string)

	mounted bool // treat DataDir as a mount point
}

func (p Place) clone() string { return p.WorkDir(".clone") }
func (p Place) fresh() string { return p.WorkDir(".new") }
func (p Place) gone() string  { return p.WorkDir(".gone") }

// Old is where Swap leaves the data that it replaced.
func (p Place) Old() string { return p.WorkDir(".old") }

// Scratch returns a temporary directory that is removed with the unfinished copy.
func (p Place) Scratch() string { return filepath.Join(p.clone(), "scratch") }

// Unfinished returns the path of the copy while it is being made and verified.
func (p Place) Unfinished() string { return filepath.Join(p.clone(), "data") }

func (p Place) step(next string) error {
	if p.Step == nil {
		return nil
	}
	return p.Step(next)
}

// Prepare removes earlier copies and creates the directory for the next. It leaves the data and Old.
func (p Place) Prepare() error {
	if err := p.Check(); err != nil {
		return err
	}
	if err := p.Clean(); err != nil {
		return err
	}
	if _, err := p.MakeWorkParent(); err != nil {
		return err
	}
	return mkdirLike(p.clone(), p.RealPath()) // the parent may belong to another user than mysqld's
}

// Take makes a copy with clone, verifies it and removes its server UUID. Swap then installs it.
// Take returns ErrNoSpace if the disk reaches its reserve.
func (p Place) Take(ctx context.Context, clone CloneFunc, progress Progress) error {
	dir := p.Unfinished()
	if err := p.step("copy"); err != nil {
		return err
	}
	err := Watch(ctx, dir, func(ctx context.Context) error {
		return WithWriteback(ctx, dir, func() error { return clone(ctx, dir, progress) })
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
	// With the donor's server_uuid, the copy would issue GTIDs that already exist.
	if err := os.Remove(filepath.Join(dir, "auto.cnf")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := platform.SyncAll(dir); err != nil {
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

// Swap replaces the data with the verified copy and keeps them as Old. mysqld must be stopped.
func (p Place) Swap() error {
	if err := cmp.Or(p.Check(), p.mover().checkIdle()); err != nil {
		return err
	}
	if _, err := os.Stat(p.fresh()); err != nil {
		return fmt.Errorf("%w: %w", ErrNoCopy, err)
	}
	if err := p.step("discard"); err != nil {
		return err
	}
	// Rename the previous Old before removing it, so that its remains are not mistaken for good data.
	if err := errors.Join(p.keepOperatorFiles(p.Old()), os.RemoveAll(p.clone())); err != nil {
		return err
	}
	if err := os.Rename(p.Old(), p.clone()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := p.step("away"); err != nil {
		return err
	}
	if err := p.install(); err != nil {
		return err
	}
	if err := p.keepOperatorFiles(p.Old()); err != nil {
		return err
	}
	if err := p.step("clean"); err != nil {
		return err
	}
	return os.RemoveAll(p.clone())
}

// install moves the data to Old and the verified copy to the data directory.
func (p Place) install() error {
	if p.IsMountPoint() {
		return p.mover().exchange(move{Out: "old", In: "new"})
	}
	if err := os.Rename(p.RealPath(), p.Old()); err != nil {
		return err
	}
	if err := p.step("in"); err != nil {
		return err
	}
	if err := os.Rename(p.fresh(), p.RealPath()); err != nil {
		return err
	}
	return p.syncParent()
}

// Recover finishes an interrupted swap or removes an interrupted copy, and reports whether it
// swapped the copy in. Call it before mysqld starts, and never while a copy is being made.
func (p Place) Recover() (swapped bool, err error) {
	if swapped, err = p.recover(); err != nil || p.IsMountPoint() {
		return swapped, err
	}
	return swapped, p.moveOldOut()
}

func (p Place) recover() (swapped bool, err error) {
	m, found, err := p.mover().readJournal()
	if err == nil && (found || p.IsMountPoint()) {
		err = p.clearPath("")
	}
	if err != nil {
		return false, err
	}
	if found {
		p.mounted = true // a journal is only written on a mount point
		in, err := p.mover().resume(m)
		if err != nil {
			return false, err
		}
		swapped = in == "new"
	} else if err := p.mover().end(); err != nil {
		return false, err
	}
	data, err := exists(p.RealPath())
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
	if data && fresh && old && p.recreatedEmpty() {
		if err := errors.Join(p.removeGone(), os.Rename(p.RealPath(), p.gone())); err != nil {
			return false, err
		}
		data = false
	}
	switch {
	case !data && fresh && old:
		if err := os.Rename(p.fresh(), p.RealPath()); err != nil {
			return false, err
		}
		swapped = true
		if err := p.syncParent(); err != nil {
			return true, err
		}
	case !data && old && !fresh:
		// undoByRenames was interrupted after moving the bad copy away.
		if gone, err := exists(p.gone()); err != nil || !gone {
			return false, errors.Join(err, p.dataGone())
		}
		if err := errors.Join(os.Rename(p.Old(), p.RealPath()), p.syncParent()); err != nil {
			return false, err
		}
	case !data && fresh:
		// No step of a swap leaves this state. Starting with an empty directory would hide the fault.
		return false, p.dataGone()
	case !data:
		return false, p.Clean()
	}
	// An operator's files may still be in Old, because a swap or undo moves them last.
	err = p.keepOperatorFiles(p.Old())
	if err == nil {
		err = p.removeGone()
	}
	if err != nil {
		return swapped, err
	}
	return swapped, p.Clean()
}

// moveOldOut moves old data from Hidden to sibling directories when DataDir is no longer a mount point.
func (p Place) moveOldOut() error {
	if data, err := exists(p.hidden("")); err != nil || !data {
		return err
	}
	names := []string{"old"}
	for n := 1; n <= maxKept; n++ {
		names = append(names, "kept-"+strconv.Itoa(n))
	}
	for _, name := range names {
		err := renameNew(p.hidden(name), p.WorkDir("."+name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.EEXIST) {
			return err
		}
	}
	return nil
}

// recreatedEmpty reports whether an empty data directory was created between the two renames of
// a swap, for example by tmpfiles.d at boot or by MySQL's package.
func (p Place) recreatedEmpty() bool {
	marked, err := exists(filepath.Join(p.fresh(), leaseFile))
	if p.IsMountPoint() || !marked || err != nil {
		return false
	}
	names, err := p.Contents()
	return err == nil && len(names) == 0
}

func (p Place) dataGone() error {
	return fmt.Errorf("%w: %s, but copies of it exist", ErrDataGone, p.DataDir)
}

func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if absent(err) {
		return false, nil
	}
	return err == nil, err
}

// syncParent syncs the directory that contains the copies and Old.
func (p Place) syncParent() error { return fsutil.SyncDir(filepath.Dir(p.Old())) }

func sys(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
