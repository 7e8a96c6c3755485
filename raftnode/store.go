package raftnode

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

const (
	// StoreFile is locked for as long as the store is open.
	StoreFile   = "raft.db"
	snapshotDir = "snapshots" // the directory name that raft.FileSnapshotStore uses
	lockTimeout = time.Second
	logCache    = 256 // entries kept in memory for followers
)

// keyCommitted holds the index up to which entries were known to be committed.
var keyCommitted = []byte("ha committed index")

// store holds the node's Raft log, votes and snapshots on disk.
type store struct {
	disk    *disk
	log     raft.LogStore
	snaps   raft.SnapshotStore
	scratch *scratchFile // nil if Config.ProbeDisk is set

	mu        sync.Mutex
	committed uint64 // the commit index that was last written to disk
}

func openStore(cfg Config) (*store, error) {
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("raft directory: %w", err)
	}
	path := filepath.Join(cfg.Dir, StoreFile)
	if err := checkFile(path); err != nil {
		return nil, openError(cfg.Dir, err)
	}
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout:        lockTimeout, // without a timeout, a second process would wait forever for the file lock
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
		},
	})
	if errors.Is(err, bolterrors.ErrIncompatibleValue) { // corruption has cleared the flag that identifies a bbolt bucket
		return nil, damaged(path, err)
	}
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("%s: %w", cfg.Dir, ErrLocked)
	}
	if err != nil {
		return nil, openError(cfg.Dir, err)
	}
	st := &store{disk: &disk{BoltStore: bolt, dir: cfg.Dir, log: cfg.Logger, fatal: func(error) {}}}
	if err := checkEntries(st.disk); err != nil {
		_ = bolt.Close()
		return nil, damaged(path, err)
	}
	if err := st.init(cfg); err != nil {
		_ = bolt.Close()
		return nil, openError(cfg.Dir, err)
	}
	return st, nil
}

// openError wraps err in [ErrDisk] if the disk caused it.
func openError(dir string, err error) error {
	for _, errno := range []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EIO, syscall.EROFS} {
		if errors.Is(err, errno) {
			return diskError(dir, err)
		}
	}
	return fmt.Errorf("open the Raft store: %w", err)
}

func (s *store) init(cfg Config) error {
	var err error
	s.log, err = raft.NewLogCache(logCache, s.disk)
	if err != nil {
		return err
	}
	snaps, err := raft.NewFileSnapshotStoreWithLogger(cfg.Dir, snapshotsKept, newLogger(cfg.Logger, slog.LevelWarn))
	if err != nil {
		return err
	}
	s.snaps = privateSnapshots{SnapshotStore: snaps, dir: filepath.Join(cfg.Dir, snapshotDir)}
	s.disk.replaced = s.replaced
	s.committed, err = s.disk.GetUint64(keyCommitted)
	if errors.Is(err, raftboltdb.ErrKeyNotFound) {
		return nil
	}
	return err
}

// saveCommit records that entries up to index are committed. The recorded index may lag behind the real
// commit index but never exceeds it. A failed write only means that the node restarts with an older state.
func (s *store) saveCommit(index uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if index > s.committed && s.disk.SetUint64(keyCommitted, index) == nil {
		s.committed = index
	}
}

func (s *store) close() error {
	if s.scratch != nil {
		s.scratch.close()
	}
	return s.disk.Close()
}

// replay restores the last snapshot and applies the entries up to the index upTo. Raft alone would
// stop at the snapshot and wait for a leader, so a node whose peers are all down would have stale
// state. Raft's RestoreCommittedLogs (v1.8.0) is unusable: it forgets the members whose configuration
// entry it replays, and the group never elects a leader again.
func replay(s *store, fsm raft.FSM, upTo uint64) (*replayedFSM, error) {
	r := &replayedFSM{FSM: fsm}
	index, err := restoreLatest(s.snaps, fsm)
	if err != nil {
		return nil, err
	}
	last, err := s.log.LastIndex()
	if err != nil {
		return nil, err
	}
	for index++; index <= min(upTo, last); index++ {
		var entry raft.Log
		if err := s.log.GetLog(index, &entry); err != nil {
			return nil, damaged(s.disk.dir, fmt.Errorf("entry %d: %w", index, err))
		}
		if entry.Type == raft.LogCommand {
			fsm.Apply(&entry)
			r.upTo = index
		}
	}
	return r, nil
}

// restoreLatest restores the newest snapshot and returns its index, or 0 if there is none.
func restoreLatest(snaps raft.SnapshotStore, fsm raft.FSM) (uint64, error) {
	list, err := snaps.List()
	if err != nil || len(list) == 0 {
		return 0, err
	}
	meta, r, err := snaps.Open(list[0].ID)
	if errors.As(err, new(*fs.PathError)) && !errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("snapshot %s: %w", list[0].ID, err)
	}
	if err != nil { // the snapshot file is missing or has a wrong checksum
		return 0, damaged("snapshot "+list[0].ID, err)
	}
	defer r.Close()
	if err := fsm.Restore(r); err != nil {
		return 0, fmt.Errorf("snapshot %s: %w", meta.ID, err)
	}
	return meta.Index, nil
}

// replayedFSM wraps the FSM to skip the entries that were already applied from disk at startup.
// Raft calls it from one goroutine.
type replayedFSM struct {
	raft.FSM
	upTo uint64 // index of the last command that was applied from disk at startup
	seen uint64 // index of the last command that Raft passed to Apply
}

func (f *replayedFSM) Apply(l *raft.Log) any {
	f.seen = l.Index
	if l.Index <= f.upTo {
		return nil // already replayed; no caller waits for the result
	}
	return f.FSM.Apply(l)
}

// Snapshot fails until Raft has passed all replayed entries to Apply. Until then Raft would record too low an index.
func (f *replayedFSM) Snapshot() (raft.FSMSnapshot, error) {
	if f.seen < f.upTo {
		return nil, raft.ErrNothingNewToSnapshot
	}
	return f.FSM.Snapshot()
}

// Restore installs the leader's snapshot, which supersedes the replayed entries.
func (f *replayedFSM) Restore(r io.ReadCloser) error {
	f.upTo = 0
	return f.FSM.Restore(r)
}
