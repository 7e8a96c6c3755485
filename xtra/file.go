package xtra

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Replace writes a file beside its place first, so that nobody reads half of one.
func Replace(path string, text []byte, mode fs.FileMode) error {
	if err := os.WriteFile(path+".tmp", text, mode); err != nil {
		return err
	}
	return os.Rename(path+".tmp", path)
}

// Copy makes one file of another's contents, and has it on the disk. If there is one it fails with
// os.O_EXCL, and takes its place with os.O_TRUNC.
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
	return errors.Join(err, out.Sync(), out.Close())
}

// ReplaceDurably writes a file that is there with all of its text after a crash, or as it was.
func ReplaceDurably(path string, text []byte, mode fs.FileMode) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name()) // in vain once it is renamed
	_, err = f.Write(text)
	if err = errors.Join(err, f.Chmod(mode), f.Sync(), f.Close()); err != nil {
		return err
	}
	if err := os.Rename(f.Name(), path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}
