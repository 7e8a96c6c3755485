package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
)

const (
	killPoll    = 3 * time.Millisecond
	upkeepEvery = 2 * time.Second
	upkeepTime  = 100 * time.Millisecond
)

// exec runs a statement whose late effect would do harm. It returns when the
// statement has: or, past the deadline of ctx, when the statement was KILLed and
// its session is gone from the server. If that cannot be seen: ErrAbandoned.
func (s *connections) exec(ctx context.Context, query string, args ...any) error {
	if err := s.awaitPending(ctx, flavor.EffectOf(query).UndoneBy()); err != nil {
		return err
	}
	p, err := s.connected()
	if err != nil {
		return err
	}
	c, err := p.Get(ctx)
	if err != nil {
		return err
	}
	keep, err := s.execOn(ctx, c, KillGrace, query, args...)
	p.Put(c, keep)
	return err
}

// wholeTime is how long a statement has, once it has begun, that is not to be ended. One
// for a channel takes 10 to 30 ms, semi-sync is off after a second.
const wholeTime = 5 * time.Second

// execWhole is exec for a statement that is not ended when ctx is, but takes its time. A
// KILL in the midst of one that makes, repoints or removes a channel leaves a channel that
// the server cannot open any more (errors 1201, 1872), or none, where none can be made before
// the server is started again (error 1794). One that switches the source off is not ended
// by a KILL: it would seem to be abandoned.
func (s *connections) execWhole(ctx context.Context, query string, args ...any) error {
	if err := s.awaitPending(ctx, flavor.EffectOf(query).UndoneBy()); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), wholeTime)
	defer cancel()
	return s.exec(ctx, query, args...)
}

func (s *connections) execOn(ctx context.Context, c *conn.Session, grace time.Duration, query string, args ...any) (keep bool, err error) {
	run, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	gone := make(chan error, 1)
	returned, markReturned := context.WithCancel(context.Background())
	stop := context.AfterFunc(ctx, func() {
		defer cancel()
		switch {
		case flavor.EffectOf(query)&flavor.StartsThread == 0:
			gone <- s.endSession(c, grace)
		case sleep(returned, grace):
			gone <- fmt.Errorf("session %d is left to finish", c.ID)
		default:
			gone <- nil
		}
	})
	s.changed()
	_, err = c.Conn.ExecContext(run, query, args...)
	markReturned()
	s.changed()
	if stop() {
		// An error may have left half of a multi-statement behind it: a session
		// with sql_log_bin=0 for one. Such a session is not used again.
		return err == nil || conn.Reusable(err) && !strings.Contains(query, ";"), err
	}
	abandoned := <-gone
	switch {
	case err == nil: // it was done before the KILL came
		return false, nil
	case abandoned != nil:
		s.pending.add(c.Pool.Proc, c.ID, query)
		return false, fmt.Errorf("%w: %w: %w", ErrAbandoned, ctx.Err(), abandoned)
	}
	return false, conn.OrDeadline(ctx, err)
}

// endSession sees to it that a session of ours is gone: by a KILL, if the server that
// it is in still lives.
func (s *connections) endSession(c *conn.Session, grace time.Duration) error {
	if !c.Pool.Proc.Alive() {
		return nil
	}
	if p, err := s.connected(); err != nil || p != c.Pool {
		return errors.New("connections were closed meanwhile")
	}
	return s.killSession(c.ID, grace)
}

// commit runs a statement that may wait for an acknowledgement, where nothing
// ends it, and whose late effect does no harm. It returns at the deadline.
func (s *connections) commit(ctx context.Context, query string, args ...any) error {
	p, err := s.connected()
	if err != nil {
		return err
	}
	c, err := p.GetBare(ctx)
	if err != nil {
		return err
	}
	_, err = c.Conn.ExecContext(ctx, query, args...)
	p.Put(c, false)
	return conn.OrDeadline(ctx, err)
}

// emergency is the connection that KILLs. It is opened when there is time, since
// in a connection storm, or while a CREATE USER waits for an acknowledgement, no
// new one can be had.
type emergency struct {
	mu   sync.Mutex // guards c
	use  sync.Mutex // held while c is in use
	c    *conn.Session
	pool *conn.Pool
}

// reset closes the connection and makes p the place to open the next one.
func (e *emergency) reset(p *conn.Pool) {
	e.mu.Lock()
	old := e.c
	e.c, e.pool = nil, p
	e.mu.Unlock()
	if old != nil {
		go old.Close() // may be in use on a frozen server
	}
}

// get returns the open connection, or opens one.
func (e *emergency) get(ctx context.Context) (*conn.Session, error) {
	e.mu.Lock()
	c, p := e.c, e.pool
	e.mu.Unlock()
	if p == nil {
		return nil, ErrNotRunning
	}
	if c != nil && c.Alive(ctx) {
		return c, nil
	}
	c.Close()
	fresh, err := p.Open(ctx)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.pool != p {
		fresh.Close()
		return nil, ErrNotRunning
	}
	e.c = fresh
	return fresh, err
}

// do runs f on the connection, and drops the connection if f fails.
func (e *emergency) do(ctx context.Context, f func(*conn.Session) error) error {
	for !e.use.TryLock() {
		if !sleep(ctx, time.Millisecond) {
			return ctx.Err()
		}
	}
	defer e.use.Unlock()
	c, err := e.get(ctx)
	if err != nil {
		return err
	}
	err = f(c)
	if err != nil && !conn.Answered(err) {
		e.mu.Lock()
		if e.c == c {
			e.c = nil
		}
		e.mu.Unlock()
		c.Close()
	}
	return err
}

// killSession KILLs a connection and waits, for grace at most, until it is gone from
// the server. With grace 0 it only sends the KILL.
func (s *connections) killSession(id uint64, grace time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), max(grace, KillGrace))
	defer cancel()
	for first := true; ; first = false {
		exists := true
		err := s.emergency.do(ctx, func(c *conn.Session) (err error) {
			if first {
				if _, err := c.Conn.ExecContext(ctx, c.Pool.Flavor.Kill(id)); err != nil && !flavor.Is(err, flavor.NoSuchSession) {
					return err
				}
			}
			if grace == 0 {
				return nil
			}
			exists, err = c.Pool.Flavor.SessionExists(ctx, c.Read, id)
			return err
		})
		if err != nil || grace == 0 || !exists {
			return err
		}
		if !sleep(ctx, killPoll) {
			return fmt.Errorf("session %d is still there after KILL", id)
		}
	}
}

// upkeep opens again what was lost of the connections that have to be there before
// there is trouble. It must not hold up its caller: a login may hang.
func (s *connections) upkeep(ctx context.Context, waitingBarriers int) {
	p, err := s.connected()
	if err != nil || !p.NeedsSessions(maxBarriers) {
		return
	}
	if last := s.upkept.Load(); time.Now().UnixNano()-last < int64(upkeepEvery) || !s.upkept.CompareAndSwap(last, time.Now().UnixNano()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, upkeepTime)
	defer cancel()
	if s.emergency.do(ctx, func(*conn.Session) error { return nil }) == nil {
		_ = p.Ready(ctx, conn.ReadySessions)
		_ = p.ReadyTrackers(ctx, maxBarriers-waitingBarriers)
	}
}
