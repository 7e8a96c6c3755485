// Package fsutil writes files atomically and durably, and describes file systems. It reads free space and the mount
// table, and tests for a full disk. The reserve of free space that copies must leave is in xtra.
package fsutil

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// Replace writes a file through a temporary one, so that readers never see a partial file. A power loss can
// undo it or leave the file empty, so it is only for caches and for state that ends with a reboot.
func Replace(path string, text []byte, mode fs.FileMode) error {
	if err := os.WriteFile(path+".tmp", text, mode); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}

// Copy copies a file and syncs the new file. The parameter old is os.O_EXCL to fail if the target
// exists, or os.O_TRUNC to overwrite the target.
func Copy(from, to string, old int, mode fs.FileMode) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|old, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, Sync(out), out.Close())
}

// ReplaceDurably replaces a file so that a crash leaves either the old or the new contents. State files
// are written through package statefile.
func ReplaceDurably(path string, text []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	return Install(f, path, text, f.Chmod(mode))
}

// Install writes text to the new temporary file f, closes f and durably renames it to path. The parameter
// prepared is the caller's error, if any, from setting f's mode or owner. On any error, Install removes f.
func Install(f *os.File, path string, text []byte, prepared error) error {
	_, err := f.Write(text)
	if err = errors.Join(prepared, err, Sync(f), f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		_ = os.Remove(f.Name())
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// Chown changes the owner of path recursively, without following symbolic links.
func Chown(path string, uid, gid int) error {
	return filepath.WalkDir(path, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return os.Lchown(path, uid, gid)
	})
}

// SyncDir syncs a directory, so that the creation, renaming and removal of its files survive a crash.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Exists reports whether path is known to exist. It does not follow a symbolic link. It is false after an I/O error,
// so use [MayExist] if a missing file would mean that all is well, or would let something be deleted or overwritten.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// MayExist is false only if path is known to be absent. It does not follow a symbolic link.
func MayExist(path string) bool {
	_, err := os.Lstat(path)
	return !IsAbsent(err)
}

// IsAbsent reports whether err proves that a file does not exist.
func IsAbsent(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}
