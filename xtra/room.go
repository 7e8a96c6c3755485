package xtra

import (
	"errors"
	"os"
	"path/filepath"
)

// TryRoom writes so many bytes into a directory and removes them. It syncs: some file systems find out only then
// that they are full.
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
