package raftnode

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"ha/internal/fsutil"
)

// IDFile is the file in the Raft directory that holds the node id.
const IDFile = "node-id"

// LoadOrCreateID returns the node id stored in dir; fresh reports whether it was just created. If the
// Raft store is missing, the id is replaced, because a node that lost its log must not vote under its old
// id. It returns [ErrIncomplete] if dir has a store but no id, or snapshots but no store.
func LoadOrCreateID(dir string) (id string, fresh bool, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", false, fmt.Errorf("raft directory: %w", err)
	}
	b, err := os.ReadFile(filepath.Join(dir, IDFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", false, fmt.Errorf("node id: %w", err)
	}
	id = strings.TrimSpace(string(b))
	hasStore := fsutil.Exists(filepath.Join(dir, boltFile))
	hasSnaps, err := hasEntries(filepath.Join(dir, snapshotDir))
	switch {
	case err != nil:
		return "", false, fmt.Errorf("snapshots: %w", err)
	case id != "" && hasStore:
		return id, false, nil
	case hasStore:
		return "", false, fmt.Errorf("%w: %s has a store but no node id", ErrIncomplete, dir)
	case hasSnaps:
		return "", false, fmt.Errorf("%w: %s has snapshots but no store", ErrIncomplete, dir)
	}
	id = newID()
	if err := fsutil.ReplaceDurably(filepath.Join(dir, IDFile), []byte(id+"\n"), 0o600); err != nil {
		return "", false, fmt.Errorf("node id: %w", err)
	}
	return id, true, nil
}

// newID returns 16 hex digits: enough to avoid collisions, few enough to read aloud.
func newID() string {
	b := make([]byte, 8)
	rand.Read(b) // never returns an error: crypto/rand crashes the process instead
	return hex.EncodeToString(b)
}

func hasEntries(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return len(entries) > 0, err
}
