package xtra

import (
	"io/fs"
	"os"
	"path/filepath"
)

// Space returns the free and reserved space of the file system on which a new clone would be stored.
func (p Place) Space() (Space, error) { return SpaceOf(p.spaceDir()) }

// CheckSpace returns ErrNoSpace unless a clone of need bytes fits on the disk next to the current data.
func (p Place) CheckSpace(need int64) error { return CheckSpace(p.spaceDir(), need) }

func (p Place) spaceDir() string {
	if p.IsMountPoint() {
		return p.RealPath()
	}
	return filepath.Dir(p.RealPath())
}

// DataSize returns the disk usage of the files that a copy contains: the tablespaces, and on MariaDB the tables of other
// engines too. It walks the directory, so call it rarely.
func (p Place) DataSize() int64 {
	copied := []string{"*.ibd", "ibdata*", "undo_*", "*.ibu"}
	if mariadb, _ := exists(filepath.Join(p.RealPath(), mariadbAccounts)); mariadb {
		copied = append(copied, "undo[0-9]*", "*.MA[DI]", "*.MY[DI]", "*.ARZ", "*.CSV", "*.frm")
	}
	return diskUsage(p.RealPath(), func(name string) bool { return matches(name, copied) })
}

// DiskUsage returns the disk space used by all files below dir.
func DiskUsage(dir string) int64 { return diskUsage(dir, func(string) bool { return true }) }

// OldSize returns the disk usage of all old data directories, including those kept for an operator.
func (p Place) OldSize() int64 {
	var n int64
	for _, dir := range p.OldDirs() {
		n += DiskUsage(dir)
	}
	return n
}

// OldDirs returns the old data directories that exist, including those kept for an operator.
func (p Place) OldDirs() []string {
	dirs := p.Kept()
	if _, err := os.Stat(p.Old()); err == nil {
		dirs = append(dirs, p.Old())
	}
	return dirs
}

// Kept returns the directories that [Place.KeepOld] has made.
func (p Place) Kept() []string {
	dirs, _ := filepath.Glob(p.WorkDir(".kept-*"))
	return dirs
}

// diskUsage returns the disk space used by the files below dir for which counts returns true. It skips
// files that are deleted meanwhile.
func diskUsage(dir string, counts func(name string) bool) int64 {
	var n int64
	_ = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() && e.Name() == Hidden && path != dir {
			return fs.SkipDir // the .ha directory holds clones and old data, not the current data
		}
		if err != nil || !e.Type().IsRegular() || !counts(e.Name()) {
			return nil // skip files that were deleted or cannot be read
		}
		if info, err := e.Info(); err == nil {
			n += sys(info).Blocks * 512
		}
		return nil
	})
	return n
}
