// Package conn opens and pools the agent's sessions to one mysqld, and classifies their errors. Start at pool.go.
// Killing a statement at its deadline is in mysqlctl/conn_exec.go, and clients' sessions are forwarded in package
// router.
package conn

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"maps"
	"slices"
	"sync"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/process"
)

// Limits of a pool.
const (
	maxSessions    = 12                    // the most sessions to one mysqld, not counting the session reserved for emergencies
	ReadySessions  = 4                     // sessions opened in advance, because a CREATE USER that waits for an acknowledgement blocks all logins
	ConnectTimeout = 2 * time.Second       // the timeout for opening one connection
	borrowWait     = 50 * time.Millisecond // how long to wait for a busy session to become free if the server refuses a new one
)

// Session is one connection together with its connection ID, which KILL needs. The pool of database/sql
// is not used, because it hides which connection a statement runs on.
type Session struct {
	Conn *sql.Conn
	ID   uint64
	Pool *Pool
}

// Close ends the session. It does nothing if c is nil.
func (c *Session) Close() {
	if c == nil {
		return
	}
	_ = c.Conn.Close()
	c.Pool.mu.Lock()
	delete(c.Pool.ids, c.ID)
	c.Pool.mu.Unlock()
}

// Alive reports whether the socket is still open, without a round trip.
func (c *Session) Alive(ctx context.Context) bool {
	return c.Conn.Raw(func(dc any) error {
		if r, ok := dc.(driver.SessionResetter); ok {
			return r.ResetSession(ctx)
		}
		return nil
	}) == nil
}

// Pool keeps sessions to one mysqld open.
type Pool struct {
	Proc           *process.Process // the mysqld process that the sessions are connected to
	socket         string
	user, password string
	db             *sql.DB
	bare           *sql.DB // opens sessions that have no default schema
	slots          chan struct{}
	Flavor         flavor.Flavor // set before the pool is shared

	mu         sync.Mutex
	free       []*Session
	trackers   []*Tracker      // the trackers that are not in use
	ids        map[uint64]bool // the connection IDs of all open sessions
	background *Session        // nil while it is in use
	closed     bool
}

// NewPool returns a pool without sessions. proc is nil if the process is not known.
func NewPool(proc *process.Process, socket, user, password string) (*Pool, error) {
	cfg := NewConfig("unix", socket, user, password)
	cfg.DBName = flavor.HomeSchema
	cfg.MultiStatements = true
	cfg.InterpolateParams = true
	conn, err := NewConnector(cfg, true)
	if err != nil {
		return nil, err
	}
	without := cfg.Clone()
	without.DBName = ""
	bareConn, err := NewConnector(without, true)
	if err != nil {
		return nil, err
	}
	db, bare := sql.OpenDB(conn), sql.OpenDB(bareConn)
	db.SetMaxIdleConns(-1) // Pool keeps idle connections itself, so database/sql must not
	bare.SetMaxIdleConns(-1)
	return &Pool{
		Proc:     proc,
		socket:   socket,
		user:     user,
		password: password,
		db:       db,
		bare:     bare,
		slots:    make(chan struct{}, maxSessions),
		ids:      make(map[uint64]bool),
	}, nil
}

// Open opens a session, regardless of the pool's limit.
func (p *Pool) Open(ctx context.Context) (*Session, error) { return p.openOn(ctx, p.db) }

// GetBare opens a single-use session without a default schema. mysqld applies binlog-ignore-db to the session's
// default schema, so having one could keep the session's statements out of the binary log.
func (p *Pool) GetBare(ctx context.Context) (*Session, error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c, err := p.openOn(ctx, p.bare)
	if err != nil {
		<-p.slots
	}
	return c, err
}

func (p *Pool) openOn(ctx context.Context, db *sql.DB) (*Session, error) {
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	c := &Session{Conn: conn, Pool: p}
	if err := conn.QueryRowContext(ctx, "SELECT CONNECTION_ID()").Scan(&c.ID); err != nil {
		c.Close()
		return nil, err
	}
	p.mu.Lock()
	p.ids[c.ID] = true
	p.mu.Unlock()
	return c, nil
}

// NeedsSessions reports whether fewer sessions are open than ReadySessions plus the given number of [Tracker] sessions.
func (p *Pool) NeedsSessions(trackers int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	open := len(p.ids)
	if p.background != nil {
		open--
	}
	return open <= ReadySessions+trackers // <= because p.ids also includes the session reserved for emergencies
}

// SessionIDs returns the ids of all open sessions.
func (p *Pool) SessionIDs() []uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Collect(maps.Keys(p.ids))
}

// Get returns an idle session or opens a new one, and blocks while the pool is at its limit. If the server
// refuses a new session, Get waits briefly for a busy session to be returned.
func (p *Pool) Get(ctx context.Context) (*Session, error) {
	select {
	case p.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c := p.takeFree(ctx); c != nil {
		return c, nil
	}
	c, err := p.Open(ctx)
	for end := time.Now().Add(borrowWait); Refused(err) && len(p.slots) > 1 && time.Now().Before(end) && wait.For(ctx, time.Millisecond) == nil; {
		if c := p.takeFree(ctx); c != nil {
			return c, nil
		}
	}
	if err != nil {
		if c := p.takeFree(ctx); c != nil {
			return c, nil
		}
		<-p.slots
		return nil, err
	}
	return c, nil
}

// takeFree returns a free session that is still connected, or nil.
func (p *Pool) takeFree(ctx context.Context) *Session {
	for {
		p.mu.Lock()
		n := len(p.free)
		if n == 0 || p.closed {
			p.mu.Unlock()
			return nil
		}
		c := p.free[n-1]
		p.free = p.free[:n-1]
		p.mu.Unlock()
		if c.Alive(ctx) {
			return c
		}
		c.Close()
	}
}

// Put returns a session to the pool. Pass keep=false to close a session whose state is unknown.
func (p *Pool) Put(c *Session, keep bool) {
	p.mu.Lock()
	keep = keep && !p.closed
	if keep {
		p.free = append(p.free, c)
	}
	p.mu.Unlock()
	if !keep {
		c.Close()
	}
	<-p.slots
}

// Warm opens sessions in advance, until the pool has n idle sessions.
func (p *Pool) Warm(ctx context.Context, n int) error { return warm(ctx, n, p.Get, p.Put) }

// warm fills a pool by taking n sessions from it, which opens any that are missing, and then putting them all back.
func warm[S any](ctx context.Context, n int, get func(context.Context) (S, error), put func(s S, keep bool)) error {
	for range n {
		s, err := get(ctx)
		if err != nil {
			return err
		}
		defer put(s, true)
	}
	return nil
}

// CloseFree closes the idle sessions.
func (p *Pool) CloseFree() {
	p.mu.Lock()
	free, trackers := append(p.free, p.background), p.trackers
	p.free = nil
	p.trackers = nil
	p.background = nil
	p.mu.Unlock()
	for _, c := range free {
		c.Close()
	}
	for _, t := range trackers {
		p.closeTracker(t)
	}
}

// Close ends the idle sessions now. Sessions in use are ended when they are returned to the pool.
func (p *Pool) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.CloseFree()
	// Close in the background, because database/sql waits for running statements.
	go p.db.Close()
	go p.bare.Close()
}

// Read runs a query on this session. It is a [flavor.Querier].
func (c *Session) Read(ctx context.Context, scan func(*sql.Rows) error, query string, args ...any) error {
	rows, err := c.Conn.QueryContext(ctx, query, args...)
	if err != nil {
		return OrDeadline(ctx, err)
	}
	defer rows.Close()
	if err := scan(rows); err != nil {
		return OrDeadline(ctx, err)
	}
	return OrDeadline(ctx, rows.Err())
}
