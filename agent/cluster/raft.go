// This file words the errors for an unusable Raft store, and gives up the leadership when the store's disk is full.

package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/raftnode"
	"ha/raftnode/state"
)

// RaftError explains to an operator why Raft cannot start or continue.
func RaftError(err error) error {
	switch {
	case errors.Is(err, raftnode.ErrDisk):
		return coded.Coded(coded.CodeRaftDisk, "%w; mysqld is left as it is", err).WithHint("%s", codes.Do(coded.CodeRaftDisk, ""))
	case errors.Is(err, raftnode.ErrOldStore):
		return coded.Refused(coded.CodeOldStore, "%w: if the agent used it, a node that lacks committed Raft entries could become the coordinator", err).
			WithHint("move everything except MySQL's data out of the agent's data_dir, and start the agent with --join: " +
				"the host rejoins as a new node under its old name")
	case errors.Is(err, raftnode.ErrDamaged):
		return coded.Refused(coded.CodeRaftDamaged, "%w; mysqld is left as it is", err).WithHint("%s", codes.Do(coded.CodeRaftDamaged, ""))
	case errors.Is(err, raftnode.ErrGivenUp):
		return coded.Refused(coded.CodeLeftBehind, "%w: if this agent ran, it and the other excluded agents could elect a second primary", err).
			WithHint("%s", RemovedHint)
	case errors.Is(err, state.ErrTooNew):
		return coded.Refused(coded.CodeOldRelease, "%w; mysqld is left as it is", err).
			WithHint("install the release that the other agents have, and start this agent again")
	}
	return coded.Failed("Raft: %w", err)
}

// raftMarks returns the files that record how far the Raft store has been written, which reveals a store that was
// restored from an old copy. They are usually on other file systems than the store.
func (cn *Conn) raftMarks() []raftnode.MarkFile {
	files := []raftnode.MarkFile{{Path: filepath.Join(cn.Config.RuntimeDir, "mark-"+string(cn.ID))}}
	if !cn.Config.Witness {
		// An empty directory has to stay empty until mysqld has initialised it.
		files = append(files, raftnode.MarkFile{Path: filepath.Join(cn.Config.MySQL.DataDir, statefile.RaftMark.Name), Ready: cn.MysqldRuns})
	}
	return files
}

// DataDirError explains why a file in the agent's data directory, which also holds the Raft store, cannot
// be opened.
func DataDirError(what string, err error) error {
	for _, diskErr := range []error{syscall.EROFS, syscall.EIO, syscall.ENOSPC, syscall.EDQUOT} {
		if errors.Is(err, diskErr) {
			return RaftError(fmt.Errorf("%w: %s: %w", raftnode.ErrDisk, what, err))
		}
	}
	return coded.Failed("%s: %w", what, err)
}

// Problems reports a problem if the disk that holds the Raft store is full.
func (cn *Conn) Problems() []raftfsm.Problem {
	if err := cn.Raft.DiskFull(); err != nil {
		return []raftfsm.Problem{{
			Code: coded.CodeRaftDisk,
			Text: fmt.Sprintf("the disk of this node's Raft store is full, so the node does not count toward the majority (%v)", err),
		}}
	}
	return nil
}

// leaveFullDisk transfers Raft leadership to another voter when this node's disk is full, before a failed
// write forces an election. If no voter has free space, this node remains the leader and keeps renewing the
// primary's lease until it has to write to the Raft log.
func (cn *Conn) leaveFullDisk(ctx context.Context) {
	for wait.Idle(ctx, time.Second) == nil {
		if cn.Raft.DiskFull() != nil {
			cn.transferLeadership(ctx, "the disk that holds this node's Raft store is full")
		}
	}
}
