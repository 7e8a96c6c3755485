package mysqlctl

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/process"
)

const (
	killPoll          = 3 * time.Millisecond
	replenishInterval = 2 * time.Second
	replenishTimeout  = 100 * time.Millisecond
)

// exec runs a statement that would be harmful if it took effect late. If ctx ends first, it kills
// the statement and waits until its session is gone. It returns ErrAbandoned if it cannot confirm that.
func (s *Connections) exec(ctx context.Context, query string, args ...any) error {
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

// uninterruptedTimeout is the timeout of execUninterrupted. Changing a channel takes 10 to 30 ms,
// and disabling semi-sync takes a second.
const uninterruptedTimeout = 5 * time.Second

// execUninterrupted is like exec, but lets the statement finish even if ctx ends. Killing a statement that creates,
// repoints or removes a channel leaves a channel that the server cannot open (errors 1201, 1872), or prevents
// creating one until a restart (error 1794). The statement that disables the semi-sync source ignores KILL, so exec
// would return ErrAbandoned for it.
func (s *Connections) execUninterrupted(ctx context.Context, query string, args ...any) error {
	if err := s.awaitPending(ctx, flavor.EffectOf(query).UndoneBy()); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), uninterruptedTimeout)
	defer cancel()
	return s.exec(ctx, query, args...)
}

func (s *Connections) execOn(ctx context.Context, c *conn.Session, grace time.Duration, query string, args ...any) (keep bool, err error) {
	run, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	gone := make(chan error, 1)
	returned, markReturned := context.WithCancel(context.Background())
	stop := context.AfterFunc(ctx, func() {
		defer cancel()
		switch {
		case flavor.EffectOf(query)&flavor.StartsThread == 0:
			gone <- s.endSession(c, grace)
		case wait.Sleep(returned, grace):
			gone <- fmt.Errorf("session %d is still running: killing a statement that starts a replication thread is unsafe", c.ID)
		default:
			gone <- nil
		}
	})
	_, err = c.Conn.ExecContext(run, query, args...)
	markReturned()
	if stop() {
		// An error can leave a batch of statements half done, for example with sql_log_bin still 0. So the session
		// is not reused after a failed batch.
		return err == nil || conn.Reusable(err) && !strings.Contains(query, ";"), err
	}
	abandoned := <-gone
	switch {
	case err == nil: // the statement finished before the KILL arrived
		return false, nil
	case abandoned != nil:
		s.pending.add(c.Pool.Proc, c.ID, query)
		return false, fmt.Errorf("%w: %w: %w", ErrAbandoned, ctx.Err(), abandoned)
	}
	return false, conn.OrDeadline(ctx, err)
}

// exited reports whether a server's process is known to have exited. p is nil for a server that is only inspected.
func exited(p *process.Process) bool { return p != nil && !p.Alive() }

// endSession kills one of the agent's sessions, unless its server has exited.
func (s *Connections) endSession(c *conn.Session, grace time.Duration) error {
	if exited(c.Pool.Proc) {
		return nil
	}
	if p, err := s.connected(); err != nil || p != c.Pool {
		return errors.New("cannot kill the session: the agent's connections to mysqld have been closed")
	}
	return s.killSession(c.ID, grace)
}

// commit runs a statement that may wait for a semi-sync acknowledgement. KILL cannot end that wait, so
// commit returns at ctx's deadline and leaves the statement running. It must be harmless if it finishes late.
func (s *Connections) commit(ctx context.Context, query string, args ...any) error {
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

// emergency is the connection reserved for KILL. It is opened in advance, because logins fail during
// a connection storm and while a CREATE USER waits for an acknowledgement.
type emergency struct {
	mu   sync.Mutex // guards c
	use  sync.Mutex // held while c is in use
	c    *conn.Session
	pool *conn.Pool
}

// reset closes the connection reserved for KILL. The next such connection is opened from pool p.
func (e *emergency) reset(p *conn.Pool) {
	e.mu.Lock()
	old := e.c
	e.c, e.pool = nil, p
	e.mu.Unlock()
	if old != nil {
		go old.Close() // Close can block if the connection is in use and the server is frozen
	}
}

// get returns the connection reserved for KILL, and reopens it if necessary.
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

// do runs f on the connection reserved for KILL. It closes the connection if f fails with anything
// other than an error returned by the server.
func (e *emergency) do(ctx context.Context, f func(*conn.Session) error) error {
	for !e.use.TryLock() {
		if !wait.Sleep(ctx, time.Millisecond) {
			return ctx.Err()
		}
	}
	defer e.use.Unlock()
	c, err := e.get(ctx)
	if err != nil {
		return err
	}
	err = f(c)
	if err != nil && !conn.IsServerError(err) {
		e.mu.Lock()
		if e.c == c {
			e.c = nil
		}
		e.mu.Unlock()
		c.Close()
	}
	return err
}

// killSession kills a session and waits up to the duration grace for it to disappear from the server.
// If grace is 0, it sends the KILL and does not wait.
func (s *Connections) killSession(id uint64, grace time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), max(grace, KillGrace))
	defer cancel()
	for first := true; ; first = false {
		exists := true
		err := s.emergency.do(ctx, func(c *conn.Session) (err error) {
			if first {
				if _, err := c.Conn.ExecContext(ctx, c.Pool.Flavor.KillStatement(id)); err != nil && !flavor.Is(err, flavor.NoSuchSession) {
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
		if !wait.Sleep(ctx, killPoll) {
			return fmt.Errorf("session %d still exists after KILL", id)
		}
	}
}

// replenishSessions reopens the sessions that the agent keeps in reserve, if any were lost. It has a short timeout,
// because a login may hang and must not delay the caller.
func (s *Connections) replenishSessions(ctx context.Context, waitingBarriers int) {
	p, err := s.connected()
	if err != nil || !p.NeedsSessions(maxBarriers) {
		return
	}
	if last := s.replenished.Load(); time.Now().UnixNano()-last < int64(replenishInterval) || !s.replenished.CompareAndSwap(last, time.Now().UnixNano()) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, replenishTimeout)
	defer cancel()
	if s.emergency.do(ctx, func(*conn.Session) error { return nil }) == nil {
		_ = p.Warm(ctx, conn.ReadySessions)
		_ = p.WarmTrackers(ctx, maxBarriers-waitingBarriers)
	}
}
