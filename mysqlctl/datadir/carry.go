package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// What SET PERSIST has stored belongs to the host, but lives in the data directory, and no copy
// contains it. A hidden duplicate survives the replacement of the data, as all hidden files do.

// persistedFiles are mysqld's own and the one that a hand-back restores.
var persistedFiles = []string{PersistedFile, PersistedFile + ".before-ha"}

func carried(dataDir, name string) string { return filepath.Join(dataDir, "."+name) }

// CarryPersisted keeps the persisted variables of a stopped server for the next one that starts in
// dataDir. A file that mysqld could not read is left behind.
func CarryPersisted(dataDir string) error {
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
		if err := replaceInDataDir(carried(dataDir, name), text); err != nil {
			return err
		}
	}
	return nil
}

// AdoptPersisted puts in place what [CarryPersisted] has kept.
func AdoptPersisted(dataDir string) error {
	for _, name := range persistedFiles {
		if err := os.Rename(carried(dataDir, name), filepath.Join(dataDir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
