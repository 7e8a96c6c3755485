package raftnode

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
)

// Files are the names of what this package keeps in its directory.
func Files() []string { return []string{IDFile, boltFile, snapshotDir, lineageFile} }

// MakePrivate takes all rights from others than the owner, for path and all below it. What is not there,
// or goes meanwhile, is private.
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

// privateSnapshots are a FileSnapshotStore's, which makes them for everybody to read. They hold the
// passwords of the replicas' accounts.
type privateSnapshots struct {
	raft.SnapshotStore
	dir string
}

// Create makes the files of a snapshot, which are empty still when their modes are set.
func (p privateSnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := p.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	// What cannot be closed here is behind a directory that can.
	_ = MakePrivate(filepath.Join(p.dir, sink.ID()+".tmp"))
	return sink, nil
}
