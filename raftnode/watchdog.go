// This file stops the leader's heartbeats, and then the process, if its disk hangs.

package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"ha/internal/platform"
)

// fatal calls Config.Fatal, once.
func (n *Node) fatal(reason error) {
	n.fatalOnce.Do(func() { go n.cfg.Fatal(reason) })
}

// watchDisk checks free space, and tests the disk while this node leads. A leader whose disk hangs would keep
// sending heartbeats but commit nothing (hashicorp/raft#503). watchDisk stops its heartbeats, so that
// another leader is elected before the primary's lease expires. If the hang persists, the process must
// exit, because Raft on this node is stuck and still acts as the leader.
func (n *Node) watchDisk() {
	for n.sleep(n.cfg.Timing.DiskCheck) {
		if !n.checkDisk() {
			return
		}
	}
}

// checkDisk checks the free space and, on the leader, makes a test write. It returns false if watchDisk should stop.
func (n *Node) checkDisk() bool {
	leads := n.IsLeader()
	done := make(chan error, 1)
	go func() { // a hanging call cannot be interrupted
		err := n.store.disk.checkSpace()
		if err == nil && leads {
			err = n.cfg.ProbeDisk()
		}
		done <- err
	}()
	mute := time.NewTimer(n.cfg.Timing.DiskMute)
	defer mute.Stop()
	defer n.muted.Store(false)
	bound := time.NewTimer(n.cfg.Timing.DiskBound)
	defer bound.Stop()
	for {
		select {
		case <-mute.C:
			n.muted.Store(true)
		case err := <-done:
			if err == nil {
				return true
			}
			if isFull(err) { // a full disk is not fatal, because the store can still reuse its free pages
				n.store.disk.setFull(err)
				return true
			}
			n.fatal(diskError(n.cfg.Dir, err))
			return false
		case <-bound.C:
			if n.IsLeader() {
				n.fatal(fmt.Errorf("a test write to the disk of %s did not finish within %v", n.cfg.Dir, n.cfg.Timing.DiskBound))
				return false
			}
			bound.Reset(n.cfg.Timing.DiskBound) // this node may become leader later
		case <-n.stop:
			return false
		}
	}
}

// scratchFile is the file that the leader writes to in order to test its disk.
type scratchFile struct {
	mu  sync.Mutex
	f   *os.File
	seq uint64
}

func openScratch(dir string) (*scratchFile, error) {
	f, err := os.OpenFile(filepath.Join(dir, "probe"), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("disk probe: %w", err)
	}
	return &scratchFile{f: f}, nil
}

// probe tests the disk by overwriting and syncing a few bytes, which needs no free space.
func (s *scratchFile) probe() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seq++
	if _, err := s.f.WriteAt(binary.BigEndian.AppendUint64(nil, s.seq), 0); err != nil {
		return err
	}
	if err := platform.Fdatasync(int(s.f.Fd())); err != nil {
		return os.NewSyscallError("fdatasync", err)
	}
	return nil
}

// close closes the file, unless a test write to it is hanging.
func (s *scratchFile) close() {
	if s.mu.TryLock() {
		defer s.mu.Unlock()
		_ = s.f.Close()
	}
}

// stuckTransfer detects a leadership transfer that never ends. Raft's transfer-in-progress flag can stay
// set forever, and the leader then rejects every command (hashicorp/raft#696).
type stuckTransfer struct {
	bound time.Duration
	mu    sync.Mutex
	since time.Time
}

// observe records the result of a Raft call, and reports whether a leadership transfer has blocked calls too long.
func (s *stuckTransfer) observe(err error, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !errors.Is(err, raft.ErrLeadershipTransferInProgress) {
		s.since = time.Time{}
		return false
	}
	if s.since.IsZero() {
		s.since = now
	}
	return now.Sub(s.since) > s.bound
}

func (n *Node) watchTransfer(err error) {
	if n.stuck.observe(err, time.Now()) {
		n.fatal(fmt.Errorf("a leadership transfer is stuck: Raft has refused all commands for over %v", n.stuck.bound))
	}
}
