package wire

import (
	"context"
	"net"
	"sync"
)

// acceptor is a net.Listener for connections that the Server has already accepted.
type acceptor struct {
	addr  net.Addr
	owns  bool // if true, Close also closes the accepted connections
	queue chan net.Conn
	done  chan struct{}

	mu    sync.Mutex
	conns map[*ownedConn]struct{} // accepted connections that are still open; tracked only if owns is true
}

// ownedConn is a connection that is closed together with its acceptor.
type ownedConn struct {
	net.Conn
	by *acceptor
}

func (c *ownedConn) Close() error {
	c.by.mu.Lock()
	delete(c.by.conns, c)
	c.by.mu.Unlock()
	return c.Conn.Close()
}

func newAcceptor(addr net.Addr, owns bool) *acceptor {
	return &acceptor{
		addr:  addr,
		owns:  owns,
		queue: make(chan net.Conn),
		done:  make(chan struct{}),
		conns: map[*ownedConn]struct{}{},
	}
}

func (a *acceptor) Accept() (net.Conn, error) {
	select {
	case c := <-a.queue:
		return a.own(c)
	case <-a.done:
		return nil, net.ErrClosed
	}
}

func (a *acceptor) own(c net.Conn) (net.Conn, error) {
	if !a.owns {
		return c, nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed() {
		c.Close()
		return nil, net.ErrClosed
	}
	oc := &ownedConn{Conn: c, by: a}
	a.conns[oc] = struct{}{}
	return oc, nil
}

func (a *acceptor) Addr() net.Addr { return a.addr }

func (a *acceptor) Close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed() {
		return nil
	}
	close(a.done)
	for c := range a.conns {
		c.Conn.Close()
	}
	clear(a.conns)
	return nil
}

func (a *acceptor) closed() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

// offer waits until Accept takes the connection c. If it returns false, the caller must close c.
func (a *acceptor) offer(ctx context.Context, c net.Conn) bool {
	select {
	case a.queue <- c:
		return true
	case <-a.done:
		return false
	case <-ctx.Done():
		return false
	}
}
