package agent

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"ha/agent/coordinator"
	"ha/coded"
	"ha/coded/codes"
	"ha/internal/wait"
	"ha/raftfsm"
	"ha/raftnode"
	"ha/raftnode/state"
)

// raftError is why Raft does not start or cannot go on, for a person.
func raftError(err error) error {
	if errors.Is(err, raftnode.ErrDisk) {
		e := coded.Failed("%w; mysqld is left as it is", err).WithHint("%s", codes.Do(coded.CodeRaftDisk, ""))
		e.Word = coded.CodeRaftDisk
		return e
	}
	if errors.Is(err, raftnode.ErrOldStore) {
		return coded.Refused(coded.CodeOldStore, "%w: with it this node could elect a coordinator that lacks what was committed", err).
			WithHint("move all but mysqld's data out of the agent's data_dir and start it with --join: it comes back as a new node under its old name")
	}
	if errors.Is(err, raftnode.ErrDamaged) {
		return coded.Refused(coded.CodeRaftDamaged, "%w; mysqld is left as it is", err).WithHint("%s", codes.Do(coded.CodeRaftDamaged, ""))
	}
	if errors.Is(err, raftnode.ErrGivenUp) {
		return givenUpError(err)
	}
	if errors.Is(err, state.ErrTooNew) {
		return coded.Refused(coded.CodeOldRelease, "%w; mysqld is left as it is", err).
			WithHint("install the release that the other agents have, and start this one again")
	}
	return coded.Failed("Raft: %w", err)
}

// raftMarkFile stands in mysqld's data dir.
const raftMarkFile = "ha.mark"

// raftMarks are where this node keeps how far its Raft store has come: on what
// are other file systems, usually.
func (a *Agent) raftMarks(id string) []raftnode.MarkFile {
	files := []raftnode.MarkFile{{Path: filepath.Join(a.cfg.RuntimeDir, "mark-"+id)}}
	if !a.cfg.Witness {
		files = append(files, raftnode.MarkFile{Path: filepath.Join(a.cfg.MySQL.DataDir, raftMarkFile), Ready: a.mysqldRuns}) // an empty directory has to stay empty until mysqld has initialised it
	}
	return files
}

// ownDirError is why something in the agent's own data dir, where the Raft store
// is as well, cannot be opened.
func ownDirError(what string, err error) error {
	for _, sick := range []error{syscall.EROFS, syscall.EIO, syscall.ENOSPC, syscall.EDQUOT} {
		if errors.Is(err, sick) {
			return raftError(fmt.Errorf("%w: %s: %w", raftnode.ErrDisk, what, err))
		}
	}
	return coded.Failed("%s: %w", what, err)
}

// raftProblems goes into this node's reports.
func (a *Agent) raftProblems() []raftfsm.Problem {
	if err := a.raft.DiskFull(); err != nil {
		return []raftfsm.Problem{{Code: coded.CodeRaftDisk, Text: fmt.Sprintf("its Raft store finds no room: it counts for nothing in the group's majority (%v)", err)}}
	}
	return nil
}

// leaveFullDisk hands leadership to a voter that has room, when this node has
// none: before a command finds that out, which would cost an election. Where
// nobody has room it stays, and leases are granted until something is to be
// committed.
func (a *Agent) leaveFullDisk(ctx context.Context) {
	for wait.Idle(ctx, time.Second) == nil {
		if a.raft.DiskFull() == nil || !a.raft.IsLeader() {
			continue
		}
		s, v, _, leading := a.coord.Status()
		if !leading {
			continue
		}
		if to := coordinator.OtherVoter(&s, &v); to != "" {
			a.coord.Handover(ctx, s, to, "the disk of the Raft store is full here")
		}
	}
}
