package proxy

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/go-mysql-org/go-mysql/mysql"

	"ha/internal/wait"
	"ha/router/auth"
	"ha/router/protocol"
)

// Proxy serves clients. Its methods are safe for concurrent use.
type Proxy struct {
	config   Config
	vault    *auth.Vault
	hangups  *hangups
	routing  routing
	sessions registry
	counters counters
	lockGate lockGate

	wakeMover chan struct{}
	stop      context.CancelFunc
	running   sync.WaitGroup // the background work
}

// New returns a proxy without routes. The caller must call [Proxy.Shutdown].
func New(config Config) (*Proxy, error) {
	p := &Proxy{config: config, wakeMover: make(chan struct{}, 1)}
	var err error
	p.vault, err = auth.NewVault(config.Log)
	if err != nil {
		return nil, err
	}
	if config.ClientsFile != "" {
		p.vault.RememberClients(config.ClientsFile)
	}
	p.hangups, err = watchHangups()
	if err != nil {
		return nil, err
	}
	p.routing.init(config.ReadFallback)
	var ctx context.Context
	ctx, p.stop = context.WithCancel(context.Background())
	p.running.Go(func() { p.runMover(ctx) })
	return p, nil
}

// SetRoutes replaces the routes. It does not end a hold.
func (p *Proxy) SetRoutes(r Routes) {
	if p.routing.setRoutes(r) {
		wait.Signal(p.wakeMover)
	}
}

// Routes returns the current routes.
func (p *Proxy) Routes() Routes { return p.routing.view().Routes }

// Serve accepts clients until the listener is closed.
func (p *Proxy) Serve(l net.Listener, port Port) error {
	for failures := 0; ; {
		conn, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return nil
		case err != nil: // probably out of file descriptors
			failures++
			p.config.Log.Warn("cannot accept a connection", "err", err)
			time.Sleep(wait.Backoff(failures, 10*time.Millisecond, time.Second))
		default:
			failures = 0
			p.accept(conn, port)
		}
	}
}

func (p *Proxy) accept(conn net.Conn, port Port) {
	s, err := newSession(p, conn, port)
	if err != nil {
		p.config.Log.Warn("cannot accept a connection", "err", err)
		return
	}
	if !p.sessions.add(s, p.config.MaxConnections) {
		p.counters.refused.Add(1)
		// A new socket's buffer is empty, so this does not block.
		_ = s.client.SendError(protocol.Errorf(mysql.ER_CON_COUNT_ERROR, "too many connections: the limit is %d (--max-connections)", p.config.MaxConnections))
		_ = s.socket.Close()
		return
	}
	p.counters.accepted.Add(1)
	go s.start()
}

// Shutdown closes each session once it is between transactions, and all others when ctx ends.
func (p *Proxy) Shutdown(ctx context.Context) {
	p.routing.update(func(v *view) { v.stopping = true })
	for left := p.sessions.all(); len(left) > 0; left = p.sessions.all() {
		for _, s := range left {
			s.ifIdle(func() {
				if s.state.Unfinished() == "" && !s.waiting.Load() {
					s.disconnect()
				}
			})
			if ctx.Err() != nil {
				s.abort()
			}
		}
		time.Sleep(retryInterval)
		if ctx.Err() != nil {
			p.routing.setRoutes(Routes{Why: "the router has stopped"}) // ends the logins that are under way
		}
	}
	p.stop()
	p.running.Wait()
	p.hangups.close()
}
