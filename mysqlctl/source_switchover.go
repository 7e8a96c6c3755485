package mysqlctl

import (
	"context"
	"fmt"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/gtid"
)

// positionPoll is how often a replica's GTID sets are polled. It is short, because clients wait during a switchover.
const positionPoll = 2 * time.Millisecond

// WaitReceived waits until the server has received or executed the set, or ctx ends.
func (s *Replica) WaitReceived(ctx context.Context, set gtid.Set) error {
	for {
		pos, err := s.Position(ctx)
		if err != nil || pos.All().Contains(set) {
			return err
		}
		if !wait.Sleep(ctx, positionPoll) {
			return fmt.Errorf("wait to receive %s: %w", set.Minus(pos.All()), ctx.Err())
		}
	}
}

// WaitExecuted waits until the server has executed the set and its rows are visible, or ctx ends. It returns
// what the server has executed.
func (s *Replica) WaitExecuted(ctx context.Context, set gtid.Set) (gtid.Set, error) {
	fl := s.conn.flavor()
	for {
		executed, committing, err := fl.Committing(ctx, s.conn.read)
		missing := set.Minus(executed.Minus(committing))
		if err != nil || missing.IsEmpty() {
			return executed, err
		}
		if !wait.Sleep(ctx, positionPoll) {
			return executed, fmt.Errorf("wait for %s: %w", missing, ctx.Err())
		}
	}
}

// Blocker is a session that keeps the server from becoming read-only.
type Blocker = flavor.Blocker

// Blockers returns the sessions that would block SET GLOBAL super_read_only, longest first. That SET
// takes the global write lock and then the commit lock, so it waits for locked tables, running or blocked
// statements (DML, DDL, SELECT FOR UPDATE) and commits that wait for an acknowledgement. It does not wait
// for sessions queued behind it, idle open transactions, a global read lock or plain reads. The agent's
// sessions and replication threads are omitted.
func (s *Primary) Blockers(ctx context.Context) ([]Blocker, error) {
	out, err := s.conn.flavor().Blockers(ctx, s.conn.read, s.cfg.Account.User)
	if err != nil {
		return nil, fmt.Errorf("list blocking sessions: %w", err)
	}
	return out, nil
}

// SurveySessions returns the state that sessions cannot see themselves, which routers need in order to move them.
// Without connection IDs it surveys all sessions, which is slow if there are thousands.
func (s *Primary) SurveySessions(ctx context.Context, ids ...uint32) (flavor.SessionSurvey, error) {
	return s.conn.flavor().Survey(ctx, s.conn.read, ids)
}
