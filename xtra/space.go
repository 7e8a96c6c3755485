package xtra

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Space describes the file system on which copies of the data are made.
func (p Place) Space() (Space, error) { return SpaceOf(p.spaceDir()) }

// CheckRoom returns ErrNoRoom unless need more bytes fit beside the data.
func (p Place) CheckRoom(need int64) error { return CheckRoom(p.spaceDir(), need) }

func (p Place) spaceDir() string {
	if p.Inside() {
		return p.Real()
	}
	return filepath.Dir(p.Real())
}

// DataSize returns the disk usage of the tablespaces. It walks the directory, so call it rarely.
func (p Place) DataSize() int64 {
	return diskUsage(p.Real(), func(name string) bool {
		return strings.HasSuffix(name, ".ibd") || strings.HasPrefix(name, "ibdata") || strings.HasPrefix(name, "undo_") || strings.HasSuffix(name, ".ibu")
	})
}

// OldSize returns the disk usage of Old and the kept directories.
func (p Place) OldSize() int64 {
	dirs, _ := filepath.Glob(p.Beside(".kept-*"))
	var n int64
	for _, dir := range append(dirs, p.Old()) {
		n += diskUsage(dir, func(string) bool { return true })
	}
	return n
}

// diskUsage adds up the allocated size of the files that counts accepts. It skips files that vanish.
func diskUsage(dir string, counts func(name string) bool) int64 {
	var n int64
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && e.Name() == Hidden && path != dir {
			return fs.SkipDir // not part of the data
		}
		if err != nil || !e.Type().IsRegular() || !counts(e.Name()) {
			return nil //nolint:nilerr // it is gone, or not ours to read
		}
		if info, err := e.Info(); err == nil {
			n += sys(info).Blocks * 512
		}
		return nil
	})
	return n
}

// TryRoom tests for free space by writing, syncing and removing a file of the given size. Some
// file systems report that they are full only on sync.
func TryRoom(dir string, bytes int) error {
	path := filepath.Join(dir, "room")
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(make([]byte, bytes)); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close(), os.Remove(path))
}
