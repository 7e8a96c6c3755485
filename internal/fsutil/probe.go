package fsutil

import (
	"errors"
	"os"
	"path/filepath"
)

// ProbeSpace tests for free space by writing, syncing and removing a file of the given size. Some
// file systems report that they are full only on sync.
func ProbeSpace(dir string, bytes int) error {
	path := filepath.Join(dir, "room")
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	if _, err = f.Write(make([]byte, bytes)); err == nil {
		err = Sync(f)
	}
	return errors.Join(err, f.Close(), os.Remove(path))
}
