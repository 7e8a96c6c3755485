package mysqlctl

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/process"
)

// connected returns the pool of the running server.
func (s *connections) connected() (*conn.Pool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pool == nil {
		return nil, ErrNotRunning
	}
	return s.pool, nil
}

// flavor returns the flavor of the running server.
func (s *connections) flavor() (flavor.Flavor, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pool == nil {
		return nil, ErrNotRunning
	}
	return s.info.Flavor, nil
}

// lastInfo returns what was read from the server at the last connect.
func (s *connections) lastInfo() flavor.Info {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.info
}

// flavorWith returns the flavor of the running server, or ErrUnsupported if it lacks a plugin.
func (s *connections) flavorWith(loaded flavor.Feature, plugin string) (flavor.Flavor, error) {
	fl, err := s.flavor()
	if err == nil && !fl.Has(loaded) {
		return nil, fmt.Errorf("%w: the %s plugin is not loaded", ErrUnsupported, plugin)
	}
	return fl, err
}

// read runs a statement that changes nothing and hands its rows to scan. A lost
// connection is tried once more, as reading twice does no harm.
func (s *connections) read(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error {
	p, err := s.connected()
	if err != nil {
		return err
	}
	for try := 0; ; try++ {
		c, err := p.Get(ctx)
		if err != nil {
			return err
		}
		err = c.Read(ctx, scan, query, args...)
		p.Put(c, err == nil || ctx.Err() == nil && conn.Reusable(err))
		if err == nil || try > 0 || ctx.Err() != nil || !conn.LostConnection(err) {
			return err
		}
	}
}

// readOne reads the first row into dest; sql.ErrNoRows if there is none.
func (s *connections) readOne(ctx context.Context, dest []any, query string, args ...any) error {
	return flavor.Querier(s.read).One(ctx, dest, query, args...)
}

// sleep waits for d; false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool { return wait.For(ctx, d) == nil }

// textRows returns all rows of a query; NULL is "\x00".
func (s *connections) textRows(ctx context.Context, query string) ([][]string, error) {
	return flavor.Querier(s.read).Text(ctx, query)
}

func (s *connections) commitAs(ctx context.Context, charset, collation, statement string) error {
	return s.commit(ctx, "SET character_set_client = "+charset+", collation_connection = "+collation+"; "+statement)
}

func (s *connections) setProcess(p *process.Process) {
	s.mu.Lock()
	old := s.pool
	s.proc.current.Store(p)
	s.pool = nil
	s.mu.Unlock()
	s.emergency.reset(nil)
	if old != nil {
		old.Close()
	}
}

// connect opens the sessions that have to be there before there is trouble, and
// reads what does not change while mysqld runs.
func (s *connections) connect(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*conn.ConnectTimeout)
	defer cancel()
	proc := s.proc.current.Load()
	if proc == nil {
		return ErrNotRunning
	}
	p, err := conn.NewPool(proc, s.cfg.Socket, s.cfg.Account.User, s.cfg.Account.Password)
	if err != nil {
		return err
	}
	info, err := readInfo(ctx, p)
	if err == nil && info.Flavor.Has(flavor.CloneLoaded) {
		err = allowClonePackets(ctx, p)
	}
	if err != nil {
		p.Close()
		return err
	}
	p.Flavor = info.Flavor
	s.mu.Lock()
	old := s.pool
	s.pool, s.info = p, info
	s.mu.Unlock()
	if old != nil {
		old.Close()
	}
	proc.WatchThreads()
	_ = os.Remove(initFileOf(s.cfg.Socket)) // of a Start that ended too early for it
	s.emergency.reset(p)
	err = s.emergency.do(ctx, func(*conn.Session) error { return nil })
	if err == nil {
		err = errors.Join(p.Ready(ctx, conn.ReadySessions), p.ReadyTrackers(ctx, maxBarriers))
	}
	if conn.Exhausted(err) { // upkeep opens the others when there is room
		s.log.Warn("max_connections or max_user_connections leaves fewer sessions to the agent than it wants: raise it", "err", err)
		return nil
	}
	return err
}

func readInfo(ctx context.Context, p *conn.Pool) (flavor.Info, error) {
	c, err := p.Get(ctx)
	if err != nil {
		return flavor.Info{}, err
	}
	defer p.Put(c, true)
	return flavor.Inspect(ctx, c.Read, checkedNames)
}

// Close closes the connections. mysqld goes on running.
func (s *connections) Close() error {
	s.mu.Lock()
	p := s.pool
	s.pool = nil
	s.mu.Unlock()
	s.emergency.reset(nil)
	if p != nil {
		p.Close()
	}
	return nil
}

// lockedOut reports that a statement failed with err because the agent's account is refused.
func (s *connections) lockedOut(ctx context.Context, err error) bool {
	if errors.Is(err, ErrNotRunning) { // it never got in
		err = s.connect(ctx)
	}
	return conn.AccountRefused(err)
}

// TryLogin opens and closes one session. The sessions that are open keep working when the account is
// dropped or locked, so nothing else shows it before a new one is needed.
func (s *connections) TryLogin(ctx context.Context) error {
	p, err := s.connected()
	if err != nil {
		return err
	}
	c, err := p.Open(ctx)
	c.Close()
	return err
}
