package raftnode

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"runtime"
	"sync"
	"syscall"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolterrors "go.etcd.io/bbolt/errors"

	"ha/internal/coded"
	"ha/internal/fsutil"
)

// ErrDisk means that a write to the Raft store failed for a reason other than a full disk. Memory
// and disk may now differ, so the process must restart.
var ErrDisk = errors.New("the Raft store cannot be written")

// errFull is the error with which a node whose disk is full refuses to vote or to request votes.
var errFull = errors.New("the disk of the Raft store is full")

// errHangs is returned instead of sending an RPC while the leader's disk hangs.
var errHangs = errors.New("the disk of the Raft store hangs")

const (
	lowSpace      = 1 << 20  // with less free space than this, a test write decides whether the disk is full
	testWriteSize = 64 << 10 // size of the test write, which is larger than any Raft command
)

// The keys that Raft writes when the term changes.
const (
	keyTerm     = "CurrentTerm"
	keyVoteTerm = "LastVoteTerm"
	keyVoteCand = "LastVoteCand"
)

// disk wraps the Raft store to handle write errors, which Raft ignores: a follower that cannot write
// keeps answering heartbeats and voting, and a leader that cannot write runs for election again.
//
//   - On a full disk the node keeps running and reports [Node.DiskFull]. Once it has failed to store an
//     entry, it neither leads nor votes until there is free space. Its vote is not needed, because a
//     commit requires a majority that can write, and that majority can also elect a leader.
//   - Any other error is fatal.
type disk struct {
	*raftboltdb.BoltStore
	dir            string
	log            *slog.Logger
	fatal          func(error)
	beforeTruncate func(last uint64) (cut func()) // called before the entries after last are deleted; may be nil
	replaced       func() bool                    // reports whether a recovery snapshot has superseded the log; see IsMonotonic

	mu    sync.Mutex
	full  error // non-nil while the disk is full
	stuck bool  // true if an entry could not be stored since the disk filled up
}

// StoreLog and StoreLogs append entries.
func (d *disk) StoreLog(entry *raft.Log) error { return d.StoreLogs([]*raft.Log{entry}) }

func (d *disk) StoreLogs(entries []*raft.Log) error {
	err := d.checkWrite(d.BoltStore.StoreLogs(entries))
	d.mu.Lock()
	defer d.mu.Unlock()
	d.stuck = err != nil
	return err
}

// DeleteRange removes log entries: old entries after a snapshot, or recent entries that conflict with a new leader's log.
func (d *disk) DeleteRange(first, last uint64) error {
	if end, err := d.LastIndex(); err == nil && first > 0 && last >= end && d.beforeTruncate != nil {
		defer d.beforeTruncate(first - 1)()
	}
	return d.checkWrite(d.BoltStore.DeleteRange(first, last))
}

// Set stores a term or a vote. On a file system that writes in place this works even on a full
// disk, because bbolt reuses the pages that the last transaction freed.
func (d *disk) Set(key, value []byte) error {
	if k := string(key); (k == keyVoteTerm || k == keyVoteCand) && d.isStuck() {
		return errFull
	}
	if old, err := d.Get(key); err == nil && bytes.Equal(old, value) {
		return nil // skip the unchanged value: Raft rewrites its term at every start, even on a full disk
	}
	err := d.checkWrite(d.BoltStore.Set(key, value))
	if err != nil && string(key) == keyTerm {
		// Raft panics if storing the term fails. End Raft's goroutine instead, and let Config.Fatal stop the process.
		if !errors.Is(err, bolterrors.ErrDatabaseNotOpen) { // otherwise the node is already stopping
			d.fatal(diskError(d.dir, err))
		}
		runtime.Goexit()
	}
	return err
}

// SetUint64 stores a number, with the same error handling as Set.
func (d *disk) SetUint64(key []byte, value uint64) error {
	return d.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// checkWrite records a full disk, treats any other write error as fatal, and returns err.
func (d *disk) checkWrite(err error) error {
	switch {
	case err == nil, errors.Is(err, bolterrors.ErrDatabaseNotOpen): // the node is being stopped
	case isFull(err):
		d.setFull(err)
	default:
		d.fatal(diskError(d.dir, err))
	}
	return err
}

func isFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

func diskError(dir string, err error) error { return fmt.Errorf("%w: %s: %w", ErrDisk, dir, err) }

func (d *disk) setFull(err error) {
	d.mu.Lock()
	was := d.full
	d.full = err
	if err == nil {
		d.stuck = false
	}
	d.mu.Unlock()
	switch {
	case was == nil && err != nil:
		d.log.Warn("the disk of the Raft store is full: this node will not lead, and stops voting when a write fails",
			"code", coded.CodeRaftDisk, "dir", d.dir, "err", err)
	case was != nil && err == nil:
		d.log.Info("the disk of the Raft store has room again", "code", coded.CodeRaftDisk, "dir", d.dir)
	}
}

func (d *disk) isFull() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.full
}

func (d *disk) isStuck() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stuck && d.full != nil
}

// checkSpace updates whether the disk is full. It returns an error if the file system accepts no
// writes at all. With enough free space it costs one system call.
func (d *disk) checkSpace() error {
	usage, err := fsutil.UsageOf(d.dir)
	if err != nil {
		return os.NewSyscallError("statfs", err)
	}
	if usage.ReadOnly {
		return &fs.PathError{Op: "write", Path: d.dir, Err: syscall.EROFS}
	}
	if usage.Free >= lowSpace && d.isFull() == nil {
		return nil
	}
	err = fsutil.ProbeSpace(d.dir, testWriteSize)
	if err != nil && !isFull(err) {
		return err
	}
	d.setFull(err)
	return nil
}

// DiskFull returns an error while the store's disk is full. The node should not lead then, and is
// not a healthy voter. Entries may still fit in the store's free pages.
func (n *Node) DiskFull() error { return n.store.disk.isFull() }
