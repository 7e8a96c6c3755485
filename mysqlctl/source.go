// This file closes and opens a primary for writes, sets the required acknowledgements, and kills sessions.

package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

const (
	// releaseTimeout is how long a session may still appear to be waiting after its commit was acknowledged.
	releaseTimeout = 500 * time.Millisecond
	releasePoll    = 2 * time.Millisecond
)

// Fence sets super_read_only, which takes 0.1 ms on an idle server. Success means that the SET has
// returned and no commit waits for an acknowledgement, so no client can commit or receive OK from then on.
// Otherwise it returns ErrNotFenced, and also ErrAbandoned if the SET could not be cancelled. Waiting
// commits block the SET, and new writes queue behind it meanwhile.
func (s *Primary) Fence(ctx context.Context) error {
	fl := s.conn.flavor()
	if err := s.conn.exec(ctx, fl.Fence()); err != nil {
		return fmt.Errorf("%w: %w", ErrNotFenced, err)
	}
	if err := s.pauseScheduler(ctx); err != nil {
		return fmt.Errorf("%w: %w", ErrNotFenced, err)
	}
	// Count a session as a waiting commit only if every poll shows it waiting. Reads, and commits that are
	// already acknowledged, can briefly show the same thread state.
	var waiting []uint64
	for end := time.Now().Add(releaseTimeout); ; {
		now, err := fl.WaitingCommits(ctx, s.conn.read)
		if err != nil {
			return fmt.Errorf("%w: %w", ErrNotFenced, err)
		}
		if waiting == nil {
			waiting = now
		}
		still := setOf(now)
		waiting = slices.DeleteFunc(waiting, func(id uint64) bool { return !still[id] })
		if len(waiting) == 0 {
			return nil
		}
		if time.Now().After(end) || !wait.Sleep(ctx, releasePoll) {
			return fmt.Errorf("%w: %w (%d)", ErrNotFenced, ErrWaitingCommits, len(waiting))
		}
	}
}

// FenceQueued reports whether Fence's SET super_read_only is waiting for its lock, which blocks all new writes.
func (s *Primary) FenceQueued(ctx context.Context) (bool, error) {
	return s.conn.flavor().FenceQueued(ctx, s.conn.read, s.cfg.Account.User)
}

// Poison prevents a running server from completing any commit, waiting or new, by requiring more
// acknowledgements than are possible. It takes 1 ms and needs no lock that a waiting commit holds.
// ConfigureSource undoes it. It has no effect on commits while semi-sync is off: see Fence.
func (s *Primary) Poison(ctx context.Context) error {
	fl, err := s.conn.flavorWith(flavor.SemiSyncSourceLoaded, "semi-sync source")
	if err != nil {
		return err
	}
	return fl.Poison(ctx, s.conn.read, s.conn.exec)
}

// OpenWrites makes the server writable for clients. It is the last step of a promotion, and does not
// check whether that is safe.
func (s *Primary) OpenWrites(ctx context.Context) error {
	if err := s.conn.exec(ctx, s.conn.flavor().OpenWrites()); err != nil {
		return err
	}
	s.writeLock.release()
	return s.resumeScheduler(ctx)
}

// ConfigureSource sets how many acknowledgements a commit waits for, and verifies the result. k > 0
// implies AFTER_SYNC, an infinite timeout, wait_no_replica ON and the status ON. k = 0 disables waiting,
// which takes a second with replicas attached. Lowering k releases commits that wait for more
// acknowledgements, so the caller must record the lower number in the cluster state first.
func (s *Primary) ConfigureSource(ctx context.Context, k int) error {
	fl, err := s.conn.flavorWith(flavor.SemiSyncSourceLoaded, "semi-sync source")
	if err != nil {
		return err
	}
	if err := s.conn.awaitPending(ctx, flavor.ChangesSource); err != nil {
		return err
	}
	exec := s.conn.exec
	if k <= 0 {
		exec = s.conn.execUninterrupted
	}
	if err := fl.RequireAcks(ctx, s.conn.read, exec, k); err != nil {
		return fmt.Errorf("set the number of required semi-sync acknowledgements to %d: %w", k, err)
	}
	for {
		st, err := fl.SourceStatus(ctx, s.conn.read)
		if err != nil {
			return fmt.Errorf("read the semi-sync source status: %w", err)
		}
		if k > 0 && st.On && st.Enabled && st.WaitForCount == k || k <= 0 && !st.Enabled {
			return nil
		}
		if !wait.Sleep(ctx, 5*time.Millisecond) {
			return fmt.Errorf("mysqld has not applied the new semi-sync settings (enabled=%v, %d required acknowledgements): %w", k > 0, k, ctx.Err())
		}
	}
}

// KillClients kills all client sessions and running events. It spares the sessions of the agent, the
// system, replicas and clones, and any that runs START REPLICA (see flavor.StartsThread). On return all
// clients are disconnected, though the thread of a waiting commit stays in the server, unacknowledged.
//
// Each KILL takes as long as its target thread needs to wake up, which adds up to many seconds for
// thousands of sessions on a busy host. Idle connections are therefore closed from outside if possible.
func (s *Primary) KillClients(ctx context.Context) error {
	p, err := s.conn.connected()
	if err != nil {
		return err
	}
	busy, idle, err := p.Flavor.Clients(ctx, s.conn.read, s.cfg.Account.User)
	if err == nil {
		err = p.KillSessions(ctx, busy)
	}
	if err == nil {
		err = p.KillSessions(ctx, s.conn.hangUp(ctx, idle))
	}
	return conn.OrDeadline(ctx, err)
}

// KillOwnSessions kills the sessions that a previous agent left and waits until they are gone, because
// their SET statements could still take effect. Commits that wait for an acknowledgement cannot be killed
// and stay; they only write to ha.barrier or change accounts. Any other statement that ignores KILL is
// tracked until it ends. If such a statement sets super_read_only, the error is ErrAbandoned.
func (s *Primary) KillOwnSessions(ctx context.Context) error {
	p, err := s.conn.connected()
	if err != nil {
		return err
	}
	var left map[uint64]string // the statement of each session
	starts := make(map[uint64]string)
	err = s.endAll(ctx, "sessions of an earlier agent", func() ([]uint64, error) {
		statements, err := p.Flavor.Statements(ctx, s.conn.read, s.cfg.Account.User)
		if err != nil {
			return nil, err
		}
		own := setOf(p.SessionIDs())
		left = make(map[uint64]string)
		for id, query := range statements {
			switch {
			case own[id]:
			case flavor.EffectOf(query)&flavor.StartsThread != 0:
				starts[id] = query
			default:
				left[id] = query
			}
		}
		return slices.Collect(maps.Keys(left)), nil
	})
	for id, query := range starts {
		s.conn.pending.add(p.Proc, id, query)
	}
	if err == nil || ctx.Err() == nil || left == nil {
		return err
	}
	for _, query := range left {
		if flavor.EffectOf(query)&(flavor.OpensWrites|flavor.ClosesWrites) != 0 {
			return fmt.Errorf("%w: %w", ErrAbandoned, err)
		}
	}
	for id, query := range left {
		s.conn.pending.add(p.Proc, id, query)
	}
	return nil
}

// KillDump kills the connections of the replica with this server UUID, and all connections of account
// if that is not empty. It waits until they are gone, for up to a second. A replica that has not yet
// requested the binary log is known only by its account. Call LockAccount first, or it will reconnect.
func (s *Primary) KillDump(ctx context.Context, replicaUUID, account string) error {
	return s.endAll(ctx, "connections of replica "+replicaUUID, func() ([]uint64, error) {
		return s.conn.flavor().DumpSessions(ctx, s.conn.read, replicaUUID, account)
	})
}

// endAll calls list repeatedly and kills each session that it returns, until none is left or ctx ends.
func (s *Primary) endAll(ctx context.Context, what string, list func() ([]uint64, error)) error {
	killSent := make(map[uint64]bool)
	for {
		ids, err := list()
		if err != nil || len(ids) == 0 {
			return err
		}
		for _, id := range ids {
			if killSent[id] {
				continue
			}
			killSent[id] = true
			if err := s.conn.killSession(id, 0); err != nil {
				return fmt.Errorf("kill session %d: %w", id, err)
			}
		}
		if !wait.Sleep(ctx, killPoll) {
			return fmt.Errorf("%d %s are still open after KILL: %w", len(ids), what, ctx.Err())
		}
	}
}

// KillReadLocks kills the client sessions that hold FLUSH TABLES WITH READ LOCK or LOCK TABLES ... READ,
// as mysqldump does, and returns their IDs. Those locks would block writes on a promoted replica.
func (s *Primary) KillReadLocks(ctx context.Context) ([]uint64, error) {
	p, err := s.conn.connected()
	if err != nil {
		return nil, err
	}
	ids, err := p.Flavor.ReadLockHolders(ctx, s.conn.read, s.cfg.Account.User)
	return ids, conn.OrDeadline(ctx, errors.Join(err, p.KillSessions(ctx, ids)))
}

// GlobalLockers names the client sessions whose FLUSH TABLES WITH READ LOCK or similar lock keeps other clients
// waiting. It returns "" if there are none.
func (s *Monitor) GlobalLockers(ctx context.Context) (string, error) {
	found, err := s.conn.flavor().GlobalLockers(ctx, s.conn.read, s.cfg.Account.User)
	return coded.List(found), err
}

// ReceivingAgents counts the agents that stream this server's binary log to keep their own, unencrypted copy.
func (s *Monitor) ReceivingAgents(ctx context.Context) (n int, err error) {
	return s.conn.flavor().ReceivingAgents(ctx, s.conn.read)
}
