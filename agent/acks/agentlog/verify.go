package agentlog

import (
	"context"
	"errors"
	"syscall"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
	"ha/mysqlctl/logstore"
)

const (
	verifyEvery = time.Minute
	// verifyShare spaces out the checks of a large log: the pause is this many times as long as the last check took.
	verifyShare = 100
	// verifyTimeout is how long a seal order waits for the log's first check. It then fails, and is sent again.
	verifyTimeout = 300 * time.Millisecond
)

var errRewritten = errors.New("the log was truncated while it was being read")

// Verified returns an error until every log file has been checked for damage once. Until then, Position may
// include transactions that can no longer be read.
func (l *Log) Verified(ctx context.Context) error {
	select {
	case <-l.verified:
		return nil
	case <-ctx.Done():
	case <-time.After(verifyTimeout):
	}
	return coded.Refused(coded.CodeBusy, "the agent is still verifying its log in %s", l.cfg.Dir)
}

// verifyLoop checks the whole log for damage at startup, and then periodically.
func (l *Log) verifyLoop(ctx context.Context) {
	for {
		began := time.Now()
		pause := purgeEvery
		if err := l.verify(ctx); err == nil {
			l.setVerified()
			pause = max(verifyEvery, verifyShare*time.Since(began))
		} else if ctx.Err() == nil {
			l.cfg.Log.Warn("cannot check the agent's copy of the binary log for damage", "dir", l.cfg.Dir, "err", err)
		}
		if wait.For(ctx, pause) != nil {
			return
		}
	}
}

// verify reads the log and replaces it with an empty one if it is damaged. After an error the caller must retry.
func (l *Log) verify(ctx context.Context) error {
	l.files.Lock()
	rewrites := l.rewrites
	durable, _ := l.marks.Durable() // open has already handled any error from this call
	l.files.Unlock()
	if durable == (logstore.Extent{}) {
		return nil
	}
	err := logstore.Verify(ctx, l.cfg.Dir, durable)
	if !damaged(err) {
		return err
	}
	l.files.Lock()
	defer l.files.Unlock()
	if l.rewrites != rewrites {
		return errRewritten
	}
	return l.failed(l.replaceDamaged(err))
}

func damaged(err error) bool {
	return errors.Is(err, binlog.ErrUnreadable) || errors.Is(err, syscall.EIO)
}

// replaceDamaged quarantines the damaged files and starts an empty log with a new UUID, so that the cluster
// does not count on it for transactions that the old log acknowledged. The caller holds l.files.
func (l *Log) replaceDamaged(cause error) error {
	if has, err := l.store.Set(); err == nil && has.IsEmpty() && l.marks.Unused() { // nothing is lost with an unused log
		return l.reset(has)
	}
	l.cfg.Log.Error("acknowledged transactions cannot be read: starting a new log", "dir", l.cfg.Dir, "err", cause)
	if l.cfg.OnLost != nil {
		if err := l.cfg.OnLost(); err != nil {
			return err
		}
	}
	return l.reset(gtid.Set{})
}
