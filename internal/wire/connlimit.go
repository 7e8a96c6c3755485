package wire

import (
	"cmp"
	"net"
	"slices"
	"sync"
)

// maxHandshakes limits concurrent handshakes. Members need only a few, for milliseconds each, but
// an unauthenticated host may open any number of idle connections.
const maxHandshakes = 256

// ConnLimiter limits the number of unauthenticated connections.
type ConnLimiter struct {
	// Max is the limit; 0 means maxHandshakes.
	Max int

	mu    sync.Mutex
	conns []pendingConn // the oldest first
}

type pendingConn struct {
	net.Conn
	host string
}

// Add tracks an unauthenticated connection. If that exceeds the limit, it closes the oldest connection of
// the host with the most connections, so that a flood from one host cannot lock cluster members out.
func (c *ConnLimiter) Add(conn net.Conn) {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns = append(c.conns, pendingConn{conn, host})
	if len(c.conns) <= cmp.Or(c.Max, maxHandshakes) {
		return
	}
	count := map[string]int{}
	for _, s := range c.conns {
		count[s.host]++
	}
	worst := slices.MaxFunc(c.conns, func(a, b pendingConn) int { return count[a.host] - count[b.host] })
	i := slices.IndexFunc(c.conns, func(s pendingConn) bool { return s.host == worst.host })
	c.conns[i].Close()
	c.conns = slices.Delete(c.conns, i, i+1)
}

// Remove removes conn once it is authenticated or closed.
func (c *ConnLimiter) Remove(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns = slices.DeleteFunc(c.conns, func(s pendingConn) bool { return s.Conn == conn })
}
