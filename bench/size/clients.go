package main

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"sync"
	"time"

	"github.com/go-sql-driver/mysql"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	usualClients = 100
	looks        = 10 // of which the quickest counts
	logins       = 16 // at a time
)

// measureClients looks at a server with few and with many idle connections, and ends them.
func (b *bench) measureClients(ctx context.Context) error {
	if b.clients == 0 {
		return nil
	}
	if err := filesFor(b.clients + 500); err != nil {
		return err
	}
	s, err := b.open(ctx, "clients", fmt.Sprintf("--max-connections=%d", b.clients+100), "--back-log=4096", "--open-files-limit=65535")
	if err != nil {
		return err
	}
	defer s.end()
	if _, err := s.root.ExecContext(ctx, "CREATE USER app"); err != nil {
		return err
	}
	var look, ended [2]time.Duration
	for i, n := range []int{usualClients, b.clients} {
		c, err := connect(ctx, s, n)
		if err != nil {
			return fmt.Errorf("%d connections: %w", n, err)
		}
		if look[i], err = s.look(ctx); err != nil {
			return err
		}
		if ended[i], err = c.end(ctx, s); err != nil {
			return err
		}
	}
	b.count("connections", usualClients, b.clients)
	b.took("a look at the server", look[0], look[1], maxLook)
	b.took("ending them", ended[0], ended[1], maxEnd)
	return nil
}

// filesFor lets this process, and the servers that it starts, have n files open.
func filesFor(n int) error {
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil || l.Cur >= uint64(n) {
		return err
	}
	l.Cur, l.Max = uint64(n), max(l.Max, uint64(n))
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &l); err != nil {
		return fmt.Errorf("%d open files are needed (ulimit -n): %w", n, err)
	}
	return nil
}

// look is the quickest of some Status.
func (s *server) look(ctx context.Context) (time.Duration, error) {
	best := time.Duration(0)
	for i := range looks {
		limited, cancel := context.WithTimeout(ctx, patience)
		began := time.Now()
		_, err := s.Status(limited)
		took := time.Since(began)
		cancel()
		if err != nil {
			return 0, err
		}
		if i == 0 || took < best {
			best = took
		}
	}
	return best, nil
}

// clients are idle connections to a server.
type clients struct {
	sessions []driver.Conn
	sockets  []net.Conn
}

// connect logs clients in.
func connect(ctx context.Context, s *server, n int) (*clients, error) {
	c := &clients{}
	var mu sync.Mutex
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User = "tcp", net.JoinHostPort(s.Config().Host, fmt.Sprint(s.Config().Port)), "app"
	cfg.Logger = log.New(io.Discard, "", 0)
	cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err == nil {
			mu.Lock()
			c.sockets = append(c.sockets, socket)
			mu.Unlock()
		}
		return socket, err
	}
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(logins)
	for range n {
		group.Go(func() error {
			session, err := connector.Connect(ctx)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			c.sessions = append(c.sessions, session)
			return nil
		})
	}
	return c, group.Wait()
}

// end has the server's clients ended, as a fence does, and says when the last one was cut off.
func (c *clients) end(ctx context.Context, s *server) (time.Duration, error) {
	var cut sync.WaitGroup
	for _, socket := range c.sockets {
		cut.Go(func() { _, _ = socket.Read(make([]byte, 1)) })
	}
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	began := time.Now()
	err := s.KillClients(limited)
	stop := context.AfterFunc(limited, func() {
		for _, socket := range c.sockets {
			_ = socket.Close()
		}
	})
	defer stop()
	cut.Wait()
	took := time.Since(began)
	if limited.Err() != nil {
		err = errors.Join(err, errors.New("not all clients were cut off"))
	}
	for _, session := range c.sessions {
		_ = session.Close()
	}
	return took, err
}
