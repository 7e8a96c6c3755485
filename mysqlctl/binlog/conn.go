// This file has the TCP connection under a Stream.

package binlog

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
)

const dialTimeout = 2 * time.Second

// Dial returns a dialer for a [Subscription]. A connection closes when its context ends. timeout limits
// the login and the setup queries.
func Dial(timeout time.Duration) client.Dialer {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		dial := func(ctx context.Context, addr string) (net.Conn, error) { return Connect(ctx, network, addr) }
		return DialWith(dial, timeout)(ctx, network, addr)
	}
}

// Connect opens a connection that notices a lost host within seconds.
func Connect(ctx context.Context, network, addr string) (net.Conn, error) {
	alive := net.KeepAliveConfig{Enable: true, Idle: 2 * time.Second, Interval: time.Second, Count: 3}
	return (&net.Dialer{KeepAliveConfig: alive}).DialContext(ctx, network, addr)
}

// DialWith is like Dial for another network than the host's.
func DialWith(dial func(ctx context.Context, addr string) (net.Conn, error), timeout time.Duration) client.Dialer {
	return func(ctx context.Context, _, addr string) (net.Conn, error) {
		dialing, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		conn, err := dial(dialing, addr)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		return &sourceConn{Conn: conn, in: bufio.NewReaderSize(conn, pieceSize)}, conn.SetDeadline(time.Now().Add(timeout))
	}
}

// sourceConn reads all that has arrived with one system call, and knows when that is used up.
type sourceConn struct {
	net.Conn
	in      *bufio.Reader
	timeout time.Duration // of each read; 0 keeps the connection's deadline
	drained func() error  // see Stream.OnDrained
	err     error         // from drained
}

// sourceConnOf returns the connection that Dial has made for c.
func sourceConnOf(c *client.Conn) (*sourceConn, error) {
	conn := c.Conn.Conn
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	if source, ok := conn.(*sourceConn); ok {
		return source, nil
	}
	return nil, errors.New("the connection was not made by binlog.Dial")
}

func (c *sourceConn) Read(b []byte) (int, error) {
	if c.in.Buffered() > 0 {
		return c.in.Read(b)
	}
	if c.drained != nil && c.err == nil {
		c.err = c.drained()
	}
	if c.err != nil {
		return 0, c.err
	}
	if c.timeout > 0 {
		if err := c.SetReadDeadline(time.Now().Add(c.timeout)); err != nil {
			return 0, err
		}
	}
	return c.in.Read(b)
}
