package proxy

import (
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
)

// socket is a connection that notices when the other end closes it, even while it is not being read.
type socket struct {
	net.Conn
	raw syscall.RawConn
	io  socketIO
	// gone is true once either end has closed the connection, or it has failed. Received data may still be read.
	gone    atomic.Bool
	unwatch func()
}

// newSocket takes over a connection. onHangup must not block.
func newSocket(conn net.Conn, h *hangups, onHangup func()) (s *socket, err error) {
	defer func() {
		if err != nil {
			conn.Close()
		}
	}()
	file, ok := conn.(syscall.Conn)
	if !ok {
		return nil, fmt.Errorf("%T is not a socket", conn)
	}
	s = &socket{Conn: conn}
	s.raw, err = file.SyscallConn()
	if err != nil {
		return nil, err
	}
	s.unwatch, err = h.watch(s.raw, func() {
		s.gone.Store(true)
		onHangup()
	})
	return s, err
}

// closed is like gone, but does not depend on the goroutine that watches for hangups, which may be late.
func (s *socket) closed() bool {
	if !s.gone.Load() && s.hungUp() {
		s.gone.Store(true)
	}
	return s.gone.Load()
}

func (s *socket) Close() error {
	s.gone.Store(true)
	s.unwatch()
	return s.Conn.Close()
}
