package raftnode

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"

	"ha/internal/statefile"
)

// Files returns the names of this package's files in the Raft directory.
func Files() []string { return []string{IDFile, StoreFile, snapshotDir, statefile.Lineage.Name} }

// MakePrivate removes group and other permissions from path, recursively. It ignores missing files.
func MakePrivate(path string) error {
	return filepath.WalkDir(path, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type()&fs.ModeSymlink == 0 {
			var info fs.FileInfo
			if info, err = d.Info(); err == nil && info.Mode().Perm()&0o077 != 0 {
				err = os.Chmod(path, info.Mode().Perm()&0o700)
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// privateSnapshots restricts the files of a FileSnapshotStore, which creates them world-readable.
// Snapshots hold the passwords of the replicas' accounts.
type privateSnapshots struct {
	raft.SnapshotStore
	dir string
}

// Create creates a snapshot's files, and makes them private to their owner before any data are written.
func (p privateSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := p.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	// The error is ignored, because the permissions of the Raft directory protect the files too.
	_ = MakePrivate(filepath.Join(p.dir, sink.ID()+".tmp"))
	return sink, nil
}
