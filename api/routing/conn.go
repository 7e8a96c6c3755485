package routing

import (
	"bufio"
	"cmp"
	"encoding/json"
	"io"
	"net"
	"time"
)

const (
	// Heartbeat is how long each side waits before it sends an empty message.
	Heartbeat = time.Second
	// Silence is how long each side waits for a message before it closes the connection.
	Silence = 4 * time.Second

	maxFromRouter = 64 << 10
	maxFromAgent  = 64 << 20 // a survey grows with the number of sessions
)

// Conn receives messages of type In and sends messages of type Out.
type Conn[In, Out any] struct {
	conn  net.Conn
	lines *bufio.Scanner
}

// ToRouter returns an agent's end of a connection.
func ToRouter(c net.Conn) *Conn[FromRouter, FromAgent] {
	return newConn[FromRouter, FromAgent](c, maxFromRouter)
}

// ToAgent returns a router's end of a connection.
func ToAgent(c net.Conn) *Conn[FromAgent, FromRouter] {
	return newConn[FromAgent, FromRouter](c, maxFromAgent)
}

func newConn[In, Out any](c net.Conn, limit int) *Conn[In, Out] {
	lines := bufio.NewScanner(c)
	lines.Buffer(nil, limit)
	return &Conn[In, Out]{c, lines}
}

// Receive waits up to [Silence] for the next message.
func (c *Conn[In, Out]) Receive() (m In, err error) {
	if err := c.conn.SetReadDeadline(time.Now().Add(Silence)); err != nil {
		return m, err
	}
	if !c.lines.Scan() {
		return m, cmp.Or(c.lines.Err(), io.EOF)
	}
	err = json.Unmarshal(c.lines.Bytes(), &m)
	return m, err
}

// Send sends a message within [Silence].
func (c *Conn[In, Out]) Send(m Out) error {
	if err := c.conn.SetWriteDeadline(time.Now().Add(Silence)); err != nil {
		return err
	}
	return json.NewEncoder(c.conn).Encode(m)
}
