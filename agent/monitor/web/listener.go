package web

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"

	"ha/internal/wire"
)

// listener limits the number of open connections, and lets one port serve both HTTP and HTTPS.
type listener struct {
	net.Listener
	tls     *tls.Config // nil: plain HTTP only
	limiter *wire.ConnLimiter
	ready   chan net.Conn
	ended   chan struct{}
}

// peekedConn is a connection whose first bytes are in a buffer.
type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c *peekedConn) Read(p []byte) (int, error) { return c.in.Read(p) }

// run accepts connections until the listener is closed.
func (l *listener) run(ctx context.Context) {
	var pending sync.WaitGroup
	defer pending.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer close(l.ended)
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
				return
			}
			time.Sleep(10 * time.Millisecond) // too many files are open
			continue
		}
		peeked := &peekedConn{c, bufio.NewReader(c)}
		l.limiter.Add(peeked)
		pending.Go(func() {
			if !l.handOver(ctx, peeked) {
				l.limiter.Remove(peeked)
				_ = c.Close()
			}
		})
	}
}

// Accept returns the next connection on which a client has sent something.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.ready:
		return c, nil
	case <-l.ended:
		return nil, net.ErrClosed
	}
}

// tlsHandshake is the first byte that a TLS client sends. No HTTP request begins with it.
const tlsHandshake = 0x16

// handOver waits for the client's first byte, which shows whether the client uses TLS, and passes the connection to
// the HTTP server. It returns false if the client sends nothing or the listener is closed.
func (l *listener) handOver(ctx context.Context, c *peekedConn) bool {
	stop := context.AfterFunc(ctx, func() { _ = c.Close() })
	defer stop()
	_ = c.SetDeadline(time.Now().Add(idleTimeout))
	first, err := c.in.Peek(1)
	if err != nil {
		return false
	}
	_ = c.SetDeadline(time.Time{})
	var conn net.Conn = c
	if l.tls != nil && first[0] == tlsHandshake {
		conn = tls.Server(c, l.tls)
	}
	select {
	case l.ready <- conn:
		return true
	case <-l.ended:
		return false
	}
}
