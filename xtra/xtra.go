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
	"ha/internal/statefile"
)

// Errors for use with errors.Is.
var (
	// ErrNotReplaceable means that the data directory cannot be replaced.
	ErrNotReplaceable = errors.New("the data cannot be replaced")
	// ErrIncomplete means that a clone or backup lacks required files.
	ErrIncomplete = errors.New("copy is not complete")
	// ErrNoCopy means that there is no verified clone to replace the data with.
	ErrNoCopy = errors.New("no verified copy is available to replace the data")
	// ErrDataGone means that a data directory that once existed is missing.
	ErrDataGone = errors.New("data directory is gone")
	// ErrDiskMissing means that a replacement of the data files was interrupted, and their disk is not mounted now.
	ErrDiskMissing = errors.New("the disk that holds the data is not available")
)

// CloneFunc copies a server's data into the new directory dir, whose parent already exists. It returns
// nil only if all data were copied.
type CloneFunc func(ctx context.Context, dir string) error

// Place manages a data directory and the working directories that hold new clones and old data. Only one
// goroutine may use it at a time.
type Place struct {
	DataDir string
	// Step is a test hook, called with the name of the next step. An error simulates a crash there.
	Step func(next string) error
	// OnMovedAside, if set, is called with the old and new path of an unexpected file that was moved out of the way.
	OnMovedAside func(was, is string)

	mounted bool // treat DataDir as a mount point
}

func (p Place) clone() string { return p.WorkDir(".clone") }
func (p Place) fresh() string { return p.WorkDir(".new") }
func (p Place) gone() string  { return p.WorkDir(".gone") }

// Old returns the directory in which Swap leaves the data that it has replaced.
func (p Place) Old() string { return p.WorkDir(".old") }

// Scratch returns a temporary directory for use during a clone. It is removed together with the unfinished clone.
func (p Place) Scratch() string { return filepath.Join(p.clone(), "scratch") }

// Unfinished returns the directory that holds a clone while it is being written and verified.
func (p Place) Unfinished() string { return filepath.Join(p.clone(), "data") }

func (p Place) step(next string) error {
	if p.Step == nil {
		return nil
	}
	return p.Step(next)
}

// Prepare removes earlier clones and creates the directory for a new clone. It leaves the current and old data alone.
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
	return mkdirLike(p.clone(), p.RealPath()) // copy the data directory's owner, because mysqld's user may not own the parent
}

// Take runs clone, verifies the cloned data and removes their server UUID, so that Swap can install them.
// It returns ErrNoSpace if the clone would use the reserved disk space.
func (p Place) Take(ctx context.Context, clone CloneFunc) error {
	dir := p.Unfinished()
	if err := p.step("copy"); err != nil {
		return err
	}
	err := Watch(ctx, dir, func(ctx context.Context) error {
		return WithWriteback(ctx, dir, func() error { return clone(ctx, dir) })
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
	// Remove auto.cnf: with the donor's server_uuid, this server would issue GTIDs that already exist.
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

// Swap replaces the data with the verified clone, and keeps the replaced data in the directory Old. mysqld
// must be stopped.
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
	// Rename the old data of the previous Swap before removing them, so that a half-removed directory is not
	// mistaken for valid data.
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

// install moves the current data to the directory Old, and the verified clone to the data directory.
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

// Recover finishes an interrupted Swap or removes an unfinished clone, and reports whether it installed a
// clone as the data directory. Call it before mysqld starts, and never while a clone is running.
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
	data, dataErr := exists(p.RealPath())
	fresh, freshErr := exists(p.fresh())
	old, oldErr := exists(p.Old())
	if err := cmp.Or(dataErr, freshErr, oldErr); err != nil {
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
		// An Undo was interrupted after it had moved the rejected clone away. Finish it by restoring the old data.
		if gone, err := exists(p.gone()); err != nil || !gone {
			return false, errors.Join(err, p.dataGone())
		}
		if err := errors.Join(os.Rename(p.Old(), p.RealPath()), p.syncParent()); err != nil {
			return false, err
		}
	case !data && fresh:
		// Only the clone exists, without current or old data. An interrupted Swap never leaves this state, so
		// report an error instead of letting mysqld start with an empty directory.
		return false, p.dataGone()
	case !data:
		return false, p.Clean()
	}
	// An operator's own files may still be in the old data directory, because Swap and Undo move them last.
	if err := p.keepOperatorFiles(p.Old()); err != nil {
		return swapped, err
	}
	if err := p.removeGone(); err != nil {
		return swapped, err
	}
	return swapped, p.Clean()
}

// moveOldOut moves old data directories from DATADIR/.ha to DATADIR.old and DATADIR.kept-N. It is needed
// when the data directory used to be a mount point and no longer is.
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

// recreatedEmpty reports whether another program, such as systemd-tmpfiles or MySQL's package, created an
// empty data directory after an interrupted Swap had renamed the real one away.
func (p Place) recreatedEmpty() bool {
	marked, err := exists(filepath.Join(p.fresh(), statefile.CopyLease.Name))
	if p.IsMountPoint() || !marked || err != nil {
		return false
	}
	names, err := p.Contents()
	return err == nil && len(names) == 0
}

func (p Place) dataGone() error {
	return fmt.Errorf("%w: %s is missing, but old or cloned data exist next to it", ErrDataGone, p.DataDir)
}

func exists(path string) (bool, error) {
	_, err := os.Lstat(path)
	if absent(err) {
		return false, nil
	}
	return err == nil, err
}

// syncParent syncs the directory that contains the clone and old data directories.
func (p Place) syncParent() error { return fsutil.SyncDir(filepath.Dir(p.Old())) }

func sys(info fs.FileInfo) *syscall.Stat_t { return info.Sys().(*syscall.Stat_t) }
