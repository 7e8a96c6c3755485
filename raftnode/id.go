package raftnode

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"

	"ha/internal/fsutil"
	"ha/internal/statefile"
)

// IDFile is the file in the Raft directory that holds the node id.
var IDFile = statefile.NodeID.Name

// LoadOrCreateID returns the node id stored in dir; fresh reports whether it was just created. If the
// Raft store is missing, the id is replaced, because a node that lost its log must not vote under its old
// id. It returns [ErrIncomplete] if dir has a store but no id, or snapshots but no store.
func LoadOrCreateID(dir string) (id string, fresh bool, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", false, fmt.Errorf("raft directory: %w", err)
	}
	hasStore := fsutil.MayExist(filepath.Join(dir, StoreFile))
	id, err = readID(dir)
	if errors.Is(err, statefile.ErrDamaged) {
		if hasStore {
			return "", false, fmt.Errorf("%w: %w", ErrIncomplete, err)
		}
	} else if err != nil {
		return "", false, fmt.Errorf("node id: %w", err)
	}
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
	if err := statefile.NodeID.In(dir).Write([]byte(id + "\n")); err != nil {
		return "", false, fmt.Errorf("node id: %w", err)
	}
	return id, true, nil
}

var validID = regexp.MustCompile(`^[0-9a-f]{16}$`)

// readID returns the node id in dir, or "" if there is none.
func readID(dir string) (string, error) {
	file := statefile.NodeID.In(dir)
	id, _, err := file.Read()
	if id != "" && !validID.MatchString(id) {
		return "", file.Damaged(errors.New("it does not hold 16 hex digits"))
	}
	return id, err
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
