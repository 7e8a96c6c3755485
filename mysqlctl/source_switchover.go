package mysqlctl

import (
	"context"
	"fmt"
	"time"

	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// positionPoll is how often a server is asked how far it is, while clients may wait for that.
const positionPoll = 2 * time.Millisecond

// WaitReceived waits until the server has received or executed the set, or ctx ends.
func (s *replicaRole) WaitReceived(ctx context.Context, set gtid.Set) error {
	for {
		pos, err := s.Position(ctx)
		if err != nil || pos.All().Contains(set) {
			return err
		}
		if !sleep(ctx, positionPoll) {
			return fmt.Errorf("wait to receive %s: %w", set.Minus(pos.All()), ctx.Err())
		}
	}
}

// WaitExecuted waits until the server has executed the set, or ctx ends, and returns
// what it has executed.
func (s *replicaRole) WaitExecuted(ctx context.Context, set gtid.Set) (gtid.Set, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return gtid.Set{}, err
	}
	for {
		executed, err := fl.Executed(ctx, s.conn.read)
		if err != nil || executed.Contains(set) {
			return executed, err
		}
		if !sleep(ctx, positionPoll) {
			return executed, fmt.Errorf("wait for %s: %w", set.Minus(executed), ctx.Err())
		}
	}
}

// flushRoom is what must be free for a new binary log: the applier goes on writing.
const flushRoom = 16 << 20

// FlushBinlog begins a new binary log on a replica. One that attaches from then on
// finds its place at once: in a long file the server has to look for it from the
// beginning. It is not tried where the statement would hang and could not be ended:
// on a server whose commits may wait for acknowledgements (ErrWaitingCommits), and
// where there is hardly room (ErrDiskFull).
func (s *binaryLogs) FlushBinlog(ctx context.Context) error {
	st, err := s.monitor.Status(ctx)
	if err != nil {
		return err
	}
	if st.Source.On || st.Source.Enabled {
		return fmt.Errorf("flush binary log: %w", ErrWaitingCommits)
	}
	if _, free, err := s.BinlogRoom(); err == nil && free < flushRoom {
		return fmt.Errorf("flush binary log: %w", ErrDiskFull)
	}
	return s.conn.exec(ctx, "FLUSH NO_WRITE_TO_BINLOG BINARY LOGS")
}

// Blocker is a session that keeps the server from becoming read-only.
type Blocker = flavor.Blocker

// Words for what a blocker does.
const (
	BlockerTableLock = flavor.BlockerTableLock
	BlockerCommit    = flavor.BlockerCommit
	BlockerStatement = flavor.BlockerStatement
)

// Blockers are the sessions behind which SET GLOBAL super_read_only waits: that SET
// takes the global lock for writes, and then that for commits, so it is those that
// hold one of them. They are locked tables, statements that run or hang themselves
// (changes of data or tables, SELECT FOR UPDATE), commits that wait for an
// acknowledgement. Not those that wait for that SET, nor transactions that are open
// and idle, nor a global read lock, nor what only reads: they do not hold it up. Ours
// and the threads of replication are left out. The longest comes first.
func (s *sourceRole) Blockers(ctx context.Context) ([]Blocker, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return nil, err
	}
	out, err := fl.Blockers(ctx, s.conn.read, s.cfg.Account.User)
	if err != nil {
		return nil, fmt.Errorf("look for blockers: %w", err)
	}
	return out, nil
}
