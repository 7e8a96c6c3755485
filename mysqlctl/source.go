package mysqlctl

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

const (
	// letGoTime is how long a session may take to end that a fence has let go.
	letGoTime = 500 * time.Millisecond
	letGoPoll = 2 * time.Millisecond
)

// Fence makes the server read-only. nil means that the SET has returned and that
// no commit waits for an acknowledgement: nothing is committed or acknowledged by
// clients from then on. Otherwise the error is ErrNotFenced, and the SET was taken
// back (or ErrAbandoned too): commits that wait hold it up, and it lets every new
// write queue behind it meanwhile. Takes 0.1 ms on an idle server.
func (s *sourceRole) Fence(ctx context.Context) error {
	fl, err := s.conn.flavor()
	if err == nil {
		err = s.conn.exec(ctx, fl.Fence())
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotFenced, err)
	}
	// Whoever waits is there at each look. Sessions that were let go, or that read, are in
	// the same states for a moment.
	var waiting []uint64
	for end := time.Now().Add(letGoTime); ; {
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
		if time.Now().After(end) || !sleep(ctx, letGoPoll) {
			return fmt.Errorf("%w: %w (%d)", ErrNotFenced, ErrWaitingCommits, len(waiting))
		}
	}
}

// FenceQueued reports whether the SET of a Fence waits for its lock. No write can begin while it does.
func (s *sourceRole) FenceQueued(ctx context.Context) (bool, error) {
	fl, err := s.conn.flavor()
	if err != nil {
		return false, err
	}
	return fl.FenceQueued(ctx, s.conn.read, s.cfg.Account.User)
}

// Poison makes a living server unable to acknowledge anything, old or new, by
// asking for more acknowledgements than there can be: 1 ms, and no lock that a
// waiting commit holds is needed. ConfigureSource undoes it. Without semi-sync on
// it does nothing for commits: see Fence.
func (s *sourceRole) Poison(ctx context.Context) error {
	fl, err := s.conn.flavorWith(flavor.SemiSyncSourceLoaded, "semi-sync source")
	if err != nil {
		return err
	}
	return fl.Poison(ctx, s.conn.read, s.conn.exec)
}

// OpenWrites lets clients write. It is the last step of a promotion, and checks
// nothing.
func (s *sourceRole) OpenWrites(ctx context.Context) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	return s.conn.exec(ctx, fl.OpenWrites())
}

// ConfigureSource sets how many acknowledgements a commit waits for, and verifies
// it: k > 0 with AFTER_SYNC, the endless timeout, wait_no_replica ON and the status
// ON. k = 0 switches waiting off, which takes a second with replicas attached. A
// lower k, and 0, let commits that wait for more go: the caller has recorded that.
func (s *sourceRole) ConfigureSource(ctx context.Context, k int) error {
	fl, err := s.conn.flavorWith(flavor.SemiSyncSourceLoaded, "semi-sync source")
	if err != nil {
		return err
	}
	if err := s.conn.awaitPending(ctx, flavor.ChangesSource); err != nil {
		return err
	}
	exec := s.conn.exec
	if k <= 0 {
		exec = s.conn.execWhole
	}
	if err := fl.RequireAcks(ctx, s.conn.read, exec, k); err != nil {
		return fmt.Errorf("configure source for %d acks: %w", k, err)
	}
	for {
		st, err := fl.SourceStatus(ctx, s.conn.read)
		if err != nil {
			return fmt.Errorf("verify source: %w", err)
		}
		if k > 0 && st.On && st.Enabled && st.WaitForCount == k || k <= 0 && !st.Enabled {
			return nil
		}
		if !sleep(ctx, 5*time.Millisecond) {
			return fmt.Errorf("semi-sync source is not %v with %d acks: %w", k > 0, k, ctx.Err())
		}
	}
}

// KillClients ends all client sessions and running events: not ours, not the system's, not those of
// replicas and clones, and none that runs START REPLICA (see flavor.StartsThread). It returns when all have
// been told; clients are cut off then, though the thread of a commit that waits stays in the
// server, unacknowledged.
//
// The server takes as long over each KILL as the thread that it is for needs to wake up:
// many seconds for thousands of them on a busy host. So the connections of idle sessions
// are closed from outside, where that can be done, and they end by themselves.
func (s *sourceRole) KillClients(ctx context.Context) error {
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

// KillOwnSessions ends all other sessions of the agent's own account, those of an
// agent that was here before, and sees them gone: its abandoned SETs would take
// effect later. Commits that wait for an acknowledgement stay: nothing ends them,
// and ours carry nothing but barriers and accounts. A statement that ignores KILL is
// remembered as abandoned; ErrAbandoned if it sets super_read_only, which cannot be read then.
func (s *sourceRole) KillOwnSessions(ctx context.Context) error {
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

// KillDump ends the connections of the replica with this server uuid, and all of account
// unless that is empty, and sees them gone, which takes up to a second. A replica that has
// logged in and asks for no binary log yet is known by its account only. It comes back by
// itself: LockAccount first keeps it out.
func (s *sourceRole) KillDump(ctx context.Context, replicaUUID, account string) error {
	fl, err := s.conn.flavor()
	if err != nil {
		return err
	}
	return s.endAll(ctx, "connections of replica "+replicaUUID, func() ([]uint64, error) {
		return fl.DumpSessions(ctx, s.conn.read, replicaUUID, account)
	})
}

// endAll kills the sessions of a list, once each, until it is empty or ctx ends.
func (s *sourceRole) endAll(ctx context.Context, what string, list func() ([]uint64, error)) error {
	told := make(map[uint64]bool)
	for {
		ids, err := list()
		if err != nil || len(ids) == 0 {
			return err
		}
		for _, id := range ids {
			if told[id] {
				continue
			}
			told[id] = true
			if err := s.conn.killSession(id, 0); err != nil {
				return fmt.Errorf("end session %d: %w", id, err)
			}
		}
		if !sleep(ctx, killPoll) {
			return fmt.Errorf("%d %s: still there: %w", len(ids), what, ctx.Err())
		}
	}
}

// KillReadLocks ends the client sessions that hold FLUSH TABLES WITH READ LOCK or LOCK TABLES ... READ,
// as dumps of a replica do. On a primary those locks stop writes. It returns the sessions' IDs.
func (s *sourceRole) KillReadLocks(ctx context.Context) ([]uint64, error) {
	p, err := s.conn.connected()
	if err != nil {
		return nil, err
	}
	ids, err := p.Flavor.ReadLockHolders(ctx, s.conn.read, s.cfg.Account.User)
	if err == nil {
		err = p.KillSessions(ctx, ids)
	}
	return ids, conn.OrDeadline(ctx, err)
}
