package wire

import (
	"cmp"
	"net"
	"slices"
	"sync"
)

// maxHandshakes is how many connections may be in their handshakes at once. Members need a few, each
// for some milliseconds; a stranger may open any number and say nothing.
const maxHandshakes = 256

// Crowd are connections of who has not shown yet who they are, or never will.
type Crowd struct {
	// Most is how many there may be at once; 0: as many as may be in their handshakes.
	Most int

	mu    sync.Mutex
	conns []stranger // the oldest first
}

type stranger struct {
	net.Conn
	host string
}

// Enter lets conn in. Where there are too many, the oldest of the host that has the most of them is
// closed: so a member gets through however many a stranger opens.
func (c *Crowd) Enter(conn net.Conn) {
	host, _, _ := net.SplitHostPort(conn.RemoteAddr().String())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns = append(c.conns, stranger{conn, host})
	if len(c.conns) <= cmp.Or(c.Most, maxHandshakes) {
		return
	}
	count := map[string]int{}
	for _, s := range c.conns {
		count[s.host]++
	}
	worst := slices.MaxFunc(c.conns, func(a, b stranger) int { return count[a.host] - count[b.host] })
	i := slices.IndexFunc(c.conns, func(s stranger) bool { return s.host == worst.host })
	c.conns[i].Close()
	c.conns = slices.Delete(c.conns, i, i+1)
}

// Leave takes conn out, which has shown who it is, or has ended.
func (c *Crowd) Leave(conn net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.conns = slices.DeleteFunc(c.conns, func(s stranger) bool { return s.Conn == conn })
}
