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

// Hidden is the subdirectory that holds new clones and old data if the data directory is a mount
// point, so that they stay on the same disk. InnoDB does not scan directories whose names begin
// with a dot, and MySQL does not treat them as schemas.
const Hidden = ".ha"

// maxLinks is the most symbolic links to follow, in case they form a loop.
const maxLinks = 40

// RealPath returns DataDir, or its target if it is a symbolic link. The path may not exist, because Swap
// renames the old directory away before it renames the new directory into place.
func (p Place) RealPath() string {
	path := filepath.Clean(p.DataDir)
	for range maxLinks {
		to, err := os.Readlink(path)
		if err != nil {
			return path
		}
		if !filepath.IsAbs(to) {
			// A relative target may contain "..", so resolve it against the real path of the directory that holds the link.
			above, err := filepath.EvalSymlinks(filepath.Dir(path))
			if err != nil {
				return path
			}
			to = filepath.Join(above, to)
		}
		path = filepath.Clean(to)
	}
	return path
}

// IsMountPoint reports whether the data directory is a mount point. A mount point cannot be renamed,
// and its siblings are on another disk.
func (p Place) IsMountPoint() bool { return p.mounted || isMount(p.RealPath()) }

// WorkDir returns the path of a working directory on the same disk as the data. For the suffix ".old" this
// is DATADIR.old, or DATADIR/.ha/old if the data directory is a mount point.
func (p Place) WorkDir(suffix string) string {
	dir := p.RealPath()
	if p.IsMountPoint() {
		return filepath.Join(dir, Hidden, strings.TrimPrefix(suffix, "."))
	}
	return dir + suffix
}

// MakeWorkParent returns the directory that contains the WorkDir paths. If the data directory is a mount
// point, this is its subdirectory .ha, which is created with the same owner if it is missing.
func (p Place) MakeWorkParent() (string, error) {
	dir := p.RealPath()
	if !p.IsMountPoint() {
		return filepath.Dir(dir), nil
	}
	hidden := filepath.Join(dir, Hidden)
	if err := p.clearPath(""); err != nil {
		return "", err
	}
	if err := mkdirLike(hidden, dir); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return hidden, fsutil.SyncDir(dir)
}

// mkdirLike creates dir with the same owner as the directory like, so that mysqld can write to it.
func mkdirLike(dir, like string) error {
	info, err := os.Stat(like)
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o750); err != nil {
		return err
	}
	if owner := sys(info); int(owner.Uid) != os.Geteuid() {
		return os.Chown(dir, int(owner.Uid), int(owner.Gid))
	}
	return nil
}

// Check returns ErrNotReplaceable unless the data can be replaced. The parent directory (or the mount point
// itself) must be writable, and no other file system may be mounted among the data.
func (p Place) Check() error {
	dir := p.RealPath()
	here, err := os.Lstat(dir)
	if err != nil {
		return err
	}
	if !here.IsDir() {
		return fmt.Errorf("%w: %s is not a directory", ErrNotReplaceable, dir)
	}
	writable := filepath.Dir(dir)
	if p.IsMountPoint() {
		writable = dir
	}
	mounts, err := mountsBelow(dir)
	if err != nil {
		return err
	}
	for _, path := range mounts {
		name, _, _ := strings.Cut(strings.TrimPrefix(path, dir+"/"), "/")
		if p.IsMountPoint() && name != Hidden && isOperatorFile(dir, name) {
			continue // an operator's own directory stays where it is, so a mount inside it does no harm
		}
		return fmt.Errorf("%w: a separate disk is mounted on %s and would not be replaced: "+
			"stop mysqld, unmount the disk and copy its contents into that directory; or, if it holds no MySQL data, mount it outside %s",
			ErrNotReplaceable, path, dir)
	}
	if err := unix.Access(writable, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("%w: %s cannot be written: %w", ErrNotReplaceable, writable, err)
	}
	return nil
}

// mountsBelow returns the mount points at any depth below dir.
func mountsBelow(dir string) ([]string, error) {
	text, err := os.ReadFile(fsutil.MountInfo)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // without /proc the mounts cannot be listed, so assume that there are none
	}
	real, err2 := filepath.EvalSymlinks(dir)
	if err := errors.Join(err, err2); err != nil {
		return nil, err
	}
	var out []string
	for _, m := range fsutil.ParseMounts(string(text)) {
		name, below := strings.CutPrefix(m.Point, real+"/")
		// Check each path with isMount, because mountinfo also lists mounts that a later mount has hidden.
		if path := filepath.Join(dir, name); below && isMount(path) && !slices.Contains(out, path) {
			out = append(out, path)
		}
	}
	return out, nil
}

// isMount reports whether path is a mount point. A bind mount from the same disk has its
// parent's device number, so only statx (Linux 5.8 and later) detects it.
func isMount(path string) bool {
	if mount, known := platform.IsMountRoot(path); known {
		return mount
	}
	here, err := os.Lstat(path)
	if err != nil {
		return false
	}
	above, err := os.Stat(filepath.Dir(path))
	return err == nil && sys(here).Dev != sys(above).Dev
}
