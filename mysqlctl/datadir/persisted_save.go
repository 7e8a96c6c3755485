package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// Variables set with SET PERSIST are stored in the data directory, and a clone does not include them.
// ha therefore copies them to a hidden file in that directory. Hidden files are kept when the data are replaced.

// persistedFiles are mysqld-auto.cnf and the backup that ha made before editing it.
var persistedFiles = []string{PersistedFile, PersistedFile + ".before-ha"}

func savedPath(dataDir, name string) string { return filepath.Join(dataDir, "."+name) }

// SavePersisted saves the persisted variables of a stopped server in hidden files, so that they survive
// when the data in dataDir are replaced. A file that cannot be parsed is not saved.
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

// AdoptPersisted renames the hidden files that SavePersisted wrote back to their original names.
func AdoptPersisted(dataDir string) error {
	for _, name := range persistedFiles {
		if err := os.Rename(savedPath(dataDir, name), filepath.Join(dataDir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
