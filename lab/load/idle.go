package load

import (
	"context"
	"database/sql/driver"
	"fmt"
	"io"
	"log"
	"net"
	"sync"

	"github.com/go-sql-driver/mysql"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// logins is the number of concurrent logins.
const logins = 16

// Idlers are clients that are logged in and do nothing.
type Idlers struct {
	Sockets  []net.Conn
	sessions []driver.Conn
}

// Idle opens n idle sessions, without TLS.
func Idle(ctx context.Context, dsn string, n int) (*Idlers, error) {
	cfg, err := mysql.ParseDSN(dsn)
	if err != nil {
		return nil, err
	}
	c := &Idlers{}
	var mu sync.Mutex
	cfg.TLS, cfg.TLSConfig, cfg.Logger = nil, "", log.New(io.Discard, "", 0)
	cfg.DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error) {
		socket, err := new(net.Dialer).DialContext(ctx, network, addr)
		if err == nil {
			mu.Lock()
			c.Sockets = append(c.Sockets, socket)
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
	if err := group.Wait(); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes the remaining sessions.
func (c *Idlers) Close() {
	for _, session := range c.sessions {
		_ = session.Close()
	}
}

// FilesFor raises the open file limit of this process and its children to n.
func FilesFor(n int) error {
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
