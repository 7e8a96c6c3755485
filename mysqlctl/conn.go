package mysqlctl

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"

	"ha/mysqlctl/conn"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/flavor/detect"
	"ha/mysqlctl/process"
)

// connected returns the connection pool of the running server, or ErrNotRunning.
func (s *Connections) connected() (*conn.Pool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pool == nil {
		return nil, ErrNotRunning
	}
	return s.pool, nil
}

// flavor returns the flavor (SQL dialect) of the server that the agent last connected to, even if that server has
// stopped since. To test whether the running server has a feature, use runningFlavor instead.
func (s *Connections) flavor() flavor.Flavor { return s.lastInfo().Flavor }

// runningFlavor returns the flavor of the running server, or ErrNotRunning.
func (s *Connections) runningFlavor() (flavor.Flavor, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pool == nil {
		return nil, ErrNotRunning
	}
	return s.info.Flavor, nil
}

// lastInfo returns the server's version, UUID and flavor as they were read when the agent last connected.
func (s *Connections) lastInfo() flavor.Info {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.info
}

// flavorWith returns the flavor of the running server, or ErrUnsupported if it lacks a plugin.
func (s *Connections) flavorWith(loaded flavor.Feature, plugin string) (flavor.Flavor, error) {
	fl, err := s.runningFlavor()
	if err == nil && !fl.Has(loaded) {
		return nil, fmt.Errorf("%w: the %s plugin is not loaded", ErrUnsupported, plugin)
	}
	return fl, err
}

// read runs a read-only statement and passes its rows to scan. It retries once on a lost connection.
func (s *Connections) read(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error {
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

// readOne scans the first row of a query into dest. It returns sql.ErrNoRows if there is no row.
func (s *Connections) readOne(ctx context.Context, dest []any, query string, args ...any) error {
	return flavor.Querier(s.read).One(ctx, dest, query, args...)
}

// textRows returns all rows of a query as strings, with "\x00" in place of NULL.
func (s *Connections) textRows(ctx context.Context, query string) ([][]string, error) {
	return flavor.Querier(s.read).Text(ctx, query)
}

func (s *Connections) commitAs(ctx context.Context, charset, collation, statement string) error {
	return s.commit(ctx, "SET character_set_client = "+charset+", collation_connection = "+collation+"; "+statement)
}

func (s *Connections) setProcess(p *process.Process) {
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

// connect reads the server's version and plugins, and opens the agent's sessions in advance, because logging in
// may be impossible later, during a failure.
func (s *Connections) connect(ctx context.Context) error {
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
	initProblems, err := initFileProblems(ctx, p, s.cfg.Socket)
	if err != nil {
		s.log.Warn("cannot check whether init_file has run", "err", err)
	}
	s.mu.Lock()
	old := s.pool
	s.pool = p
	s.info = info
	s.initProblems = initProblems
	s.mu.Unlock()
	if old != nil {
		old.Close()
	}
	proc.WatchThreads()
	_ = os.Remove(initFileOf(s.cfg.Socket)) // the init file is still there if Start returned before mysqld was ready
	s.emergency.reset(p)
	err = s.emergency.do(ctx, func(*conn.Session) error { return nil })
	if err == nil {
		err = errors.Join(p.Warm(ctx, conn.ReadySessions), p.WarmTrackers(ctx, maxBarriers))
	}
	if flavor.Classify(err).NoFreeConnection() { // replenishSessions opens the missing sessions later
		s.log.Warn("max_connections or max_user_connections leaves too few sessions for the agent: raise the limit", "err", err)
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
	return detect.Inspect(ctx, c.Read, checkedNames)
}

// Close closes the connections and leaves mysqld running.
func (s *Connections) Close() error {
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

// lockedOut reports whether err means that mysqld refuses logins with the agent's account.
func (s *Connections) lockedOut(ctx context.Context, err error) bool {
	if errors.Is(err, ErrNotRunning) { // the agent has never connected
		err = s.connect(ctx)
	}
	return conn.AccountRefused(err)
}

// TryLogin tests the agent's account by opening and closing a session. Existing sessions keep working
// when the account is dropped or locked, so only a new login reveals such a change.
func (s *Connections) TryLogin(ctx context.Context) error {
	p, err := s.connected()
	if err != nil {
		return err
	}
	c, err := p.Open(ctx)
	c.Close()
	return err
}
