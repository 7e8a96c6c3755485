// This file stops a mariadb-backup that blocks commits for too long, or that holds a lock while the primary changes.

package engine

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"time"

	"ha/internal/wait"
)

// Role is the part that a server plays in its cluster while it is copied.
type Role int

// These are the roles.
const (
	Replica  Role = iota
	Primary       // clients wait for its commits
	Changing      // the primary is changing, which may have to wait for this server's transactions
)

// commitLimits is how long a tool may block the commits of a server. That includes the wait for its lock, because new
// commits queue behind the request. The tool normally needs a fraction of a second.
var commitLimits = map[Role]time.Duration{Replica: time.Minute, Primary: 10 * time.Second}

const (
	// changingLimit is how long a tool may hold any lock while the primary changes.
	changingLimit = 500 * time.Millisecond
	lockPoll      = 50 * time.Millisecond
)

// stage is what a tool blocks.
type stage int

const (
	unlocked stage = iota
	blocksDDL
	blocksCommits
)

// stageMarks are parts of the messages about a stage. mariadb-backup prints the first before it asks for the lock.
var stageMarks = map[string]stage{
	"BACKUP STAGE BLOCK_DDL":      blocksDDL,
	"BACKUP STAGE BLOCK_COMMIT":   blocksCommits,
	"FLUSH TABLES WITH READ LOCK": blocksCommits, // xtrabackup, for MyISAM tables on a server without backup locks
	"All tables unlocked":         unlocked,
}

// locks follows a tool's messages to learn what it blocks. The tool's own timeouts do not cover these stages.
type locks struct {
	line   []byte // the unfinished line
	staged bool   // the tool announces each stage

	mu    sync.Mutex
	stage stage
	since time.Time
}

func (l *locks) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		l.line = append(l.line, part...)
		if !bytes.HasSuffix(part, []byte("\n")) {
			break
		}
		// Before 10.11.8 and 11.4.2 the tool takes all locks at once. Later releases print the same message
		// in their first stage, which blocks nothing.
		l.staged = l.staged || bytes.Contains(l.line, []byte("BACKUP STAGE START"))
		if !l.staged && bytes.Contains(l.line, []byte("Acquiring BACKUP LOCKS")) {
			l.enter(blocksCommits)
		}
		for mark, s := range stageMarks {
			if bytes.Contains(l.line, []byte(mark)) {
				l.enter(s)
			}
		}
		l.line = l.line[:0]
	}
	return len(p), nil
}

func (l *locks) enter(s stage) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s != l.stage {
		l.stage, l.since = s, time.Now()
	}
}

func (l *locks) now() (stage, time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stage, time.Since(l.since)
}

// limit calls stop if the tool blocks the server for too long. A copy that begins while the cluster has no
// primary is treated as that of a replica, so that such a cluster can still be backed up.
func (l *locks) limit(ctx context.Context, role func() Role, stop context.CancelCauseFunc) {
	stuck := role() == Changing
	for wait.Sleep(ctx, lockPoll) {
		s, held := l.now()
		if s == unlocked {
			continue
		}
		r := role()
		if r == Changing && stuck {
			r = Replica
		}
		switch {
		case r == Changing && held > changingLimit:
			stop(fmt.Errorf("stopped after it had locked the donor for %s, because the primary is changing", held.Round(lockPoll)))
		case r != Changing && s == blocksCommits && held > commitLimits[r]:
			stop(fmt.Errorf("stopped because it blocked the donor's commits for %s; a commit may be waiting for its acknowledgement", commitLimits[r]))
		}
	}
}
