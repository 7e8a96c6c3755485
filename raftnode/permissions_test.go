package raftnode

import (
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
)

// readable lists the paths at and below dir that have group or other permissions.
func readable(t *testing.T, dir string) []string {
	t.Helper()
	var found []string
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			found = append(found, info.Mode().String()+" "+path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// Snapshots are private from the first byte, even in an existing directory, although Raft
// creates them world-readable.
func TestSnapshotsArePrivate(t *testing.T) {
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	st, err := openStore(Config{Dir: dir, ID: "a", Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = st.close() }()
	sink, err := st.snaps.Create(raft.SnapshotVersionMax, 3, 1, raft.Configuration{}, 1, nil)
	if err != nil {
		t.Fatal(err)
	}
	unfinished := filepath.Join(dir, snapshotDir, sink.ID()+".tmp")
	if bad := readable(t, unfinished); len(bad) > 0 {
		t.Errorf("before its first byte: %q", bad)
	}
	if _, err := sink.Write([]byte("passwords")); err != nil {
		t.Fatal(err)
	}
	if err := sink.Close(); err != nil {
		t.Fatal(err)
	}
	if bad := readable(t, filepath.Join(dir, snapshotDir, sink.ID())); len(bad) > 0 {
		t.Errorf("finished: %q", bad)
	}
	if _, r, err := st.snaps.Open(sink.ID()); err != nil {
		t.Errorf("it cannot be read back: %v", err)
	} else {
		r.Close()
	}
}
