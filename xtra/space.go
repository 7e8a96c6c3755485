package xtra

import (
	"io/fs"
	"path/filepath"
	"strings"
)

// Space describes the file system on which copies of the data are made.
func (p Place) Space() (Space, error) { return SpaceOf(p.spaceDir()) }

// CheckSpace returns ErrNoSpace unless need more bytes fit on the file system that holds the copies.
func (p Place) CheckSpace(need int64) error { return CheckSpace(p.spaceDir(), need) }

func (p Place) spaceDir() string {
	if p.IsMountPoint() {
		return p.RealPath()
	}
	return filepath.Dir(p.RealPath())
}

// DataSize returns the disk usage of the tablespaces. It walks the directory, so call it rarely.
func (p Place) DataSize() int64 {
	return diskUsage(p.RealPath(), func(name string) bool {
		return strings.HasSuffix(name, ".ibd") || strings.HasPrefix(name, "ibdata") || strings.HasPrefix(name, "undo_") || strings.HasSuffix(name, ".ibu")
	})
}

// OldSize returns the disk usage of Old and the kept directories.
func (p Place) OldSize() int64 {
	dirs, _ := filepath.Glob(p.WorkDir(".kept-*"))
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
