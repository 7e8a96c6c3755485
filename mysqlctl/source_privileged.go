// This file keeps the accounts that ignore read_only from writing to a primary that hands over its role.

package mysqlctl

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"ha/mysqlctl/flavor"
)

const (
	// writeLockLimit is how long FenceAll holds its lock if the server neither follows nor reopens. The clients have been
	// routed away by then.
	writeLockLimit = 5 * time.Second
	// dismissTimeout limits the disconnection of the clients after writeLockLimit.
	dismissTimeout = 2 * time.Second
)

// writeLock holds the function that ends the lock of FenceAll, or nil.
type writeLock struct{ atomic.Pointer[func()] }

func (l *writeLock) release() {
	if unlock := l.Swap(nil); unlock != nil {
		(*unlock)()
	}
}

// FenceAll is like Fence, but also stops the accounts that ignore read_only, so that the position is final. Their
// writes wait for a lock. OpenWrites lets them continue, and Follow disconnects them.
//
// Clients may keep the server from becoming read-only for the time within. The lock, for which the server closes
// all its tables, may take until ctx ends.
func (s *Primary) FenceAll(ctx context.Context, within time.Duration) error {
	lock := s.needsWriteLock(ctx)
	limited, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	if !lock {
		return s.Fence(limited)
	}
	err := s.conn.exec(limited, s.conn.flavor().Fence())
	if err == nil {
		err = s.lockOutPrivileged(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotFenced, err)
	}
	return s.Fence(ctx)
}

// needsWriteLock avoids the lock if it can, because it makes the COMMIT of an ordinary account wait instead of fail at once.
func (s *Primary) needsWriteLock(ctx context.Context) bool {
	fl, ok := s.conn.flavor().(flavor.Privileged)
	if !ok || s.writeLock.Load() != nil {
		return false
	}
	needed, err := fl.HasPrivileged(ctx, s.conn.read)
	return needed || err != nil
}

func (s *Primary) lockOutPrivileged(ctx context.Context) error {
	unlock, err := s.conn.lockWrites(ctx)
	if err != nil {
		return err
	}
	s.writeLock.Store(&unlock)
	time.AfterFunc(writeLockLimit, func() {
		if s.writeLock.Load() == &unlock {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dismissTimeout)
			defer cancel()
			if s.dismissWriters(ctx) != nil {
				s.writeLock.release()
			}
		}
	})
	return nil
}

// dismissWriters disconnects the clients and then ends the lock of FenceAll, if that is held.
func (s *Primary) dismissWriters(ctx context.Context) error {
	fl, ok := s.conn.flavor().(flavor.Privileged)
	if !ok || s.writeLock.Load() == nil {
		return nil
	}
	if err := s.KillClients(ctx); err != nil {
		return err
	}
	// A statement that was sent just before its connection was closed would still run.
	err := s.endAll(ctx, "sessions that wait to write", func() ([]uint64, error) {
		return fl.LockedOutWriters(ctx, s.conn.read, s.cfg.Account.User)
	})
	if err == nil {
		s.writeLock.release()
	}
	return err
}

// lockWrites blocks the writes of all accounts until unlock is called, or the agent exits.
func (s *Connections) lockWrites(ctx context.Context) (unlock func(), err error) {
	p, err := s.connected()
	if err != nil {
		return nil, err
	}
	c, err := p.Get(ctx)
	if err != nil {
		return nil, err
	}
	unlock = func() { p.Put(c, false) }
	alive, err := s.execOn(ctx, c, KillGrace, flavor.LockWrites)
	if err == nil && !alive {
		err = ctx.Err()
	}
	if err != nil {
		unlock()
		return nil, fmt.Errorf("%s: %w", flavor.LockWrites, err)
	}
	return unlock, nil
}

// PrivilegedWrites returns how many rows each user that ignores read_only has changed over TCP, by user@host.
func (s *Monitor) PrivilegedWrites(ctx context.Context) (changed map[string]int64, err error) {
	if fl, ok := s.conn.flavor().(flavor.Privileged); ok {
		ctx, cancel := context.WithTimeout(ctx, flavor.DiagnosticTimeout)
		defer cancel()
		changed, err = fl.PrivilegedWrites(ctx, s.conn.read)
	}
	return changed, err
}
