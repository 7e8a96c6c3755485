package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Values from SET PERSIST belong to the host, but are stored in the data directory, and no clone
// contains them. A hidden duplicate survives the replacement of the data, as all hidden files do.

// persistedFiles are mysqld's own and the one that a hand-back restores.
var persistedFiles = []string{PersistedFile, PersistedFile + ".before-ha"}

func savedPath(dataDir, name string) string { return filepath.Join(dataDir, "."+name) }

// SavePersisted keeps the persisted variables of a stopped server for the next one that starts in
// dataDir. A file that mysqld could not read is left behind.
func SavePersisted(dataDir string) error {
	for _, name := range persistedFiles {
		text, err := os.ReadFile(filepath.Join(dataDir, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if _, err := ParsePersisted(text); err != nil {
			continue
		}
		if err := replaceInDataDir(savedPath(dataDir, name), text); err != nil {
			return err
		}
	}
	return nil
}

// AdoptPersisted moves the saved hidden duplicates into place.
func AdoptPersisted(dataDir string) error {
	for _, name := range persistedFiles {
		if err := os.Rename(savedPath(dataDir, name), filepath.Join(dataDir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
