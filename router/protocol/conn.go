// Package protocol reads and writes the packets of the MySQL client/server protocol. It decodes only what a router
// needs to know, and copies everything else unchanged. Start at conn.go; reply.go follows a server's answer to its end.
package protocol

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
)

const (
	headerSize = 4
	// maxFrame is the largest payload of one frame. A packet continues until a shorter frame ends it.
	maxFrame   = 1<<24 - 1
	bufferSize = 32 << 10
)

var (
	// ErrTooLarge means that a packet exceeds the reader's limit.
	ErrTooLarge = errors.New("the packet is too large")
	// ErrMalformed means that a packet does not follow the protocol.
	ErrMalformed = errors.New("malformed packet")
)

var buffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}

// Conn is a connection that carries packets. It borrows its buffers, so that an idle one needs little memory. It is not
// safe for concurrent use.
type Conn struct {
	// Capabilities are those that both ends agreed on.
	Capabilities uint32
	// AllReports is true for a client that has itself asked for reports on state changes or transactions.
	AllReports bool

	conn      net.Conn
	encrypted bool
	sequence  byte // of the next frame

	unread []byte // received data, in small or large
	small  [768]byte
	large  *[bufferSize]byte
	// downstream is flushed before each wait for data, so that what was copied to it is not held back.
	downstream *Conn

	out      *[bufferSize]byte
	buffered int // bytes in out
	writeErr error
}

// NewConn wraps a network connection.
func NewConn(c net.Conn) *Conn { return &Conn{conn: c} }

// StartTLS runs a TLS handshake. side is [tls.Client] or [tls.Server].
func (c *Conn) StartTLS(side func(net.Conn, *tls.Config) *tls.Conn, config *tls.Config) error {
	if err := c.Flush(); err != nil {
		return err
	}
	secure := side(&prefixedConn{c.conn, slices.Clone(c.unread)}, config)
	c.conn = secure
	c.unread = nil
	c.encrypted = true
	return secure.Handshake()
}

// Secure reports whether MySQL would send a password over this connection without encrypting it first.
func (c *Conn) Secure() bool {
	return c.encrypted || c.conn.LocalAddr().Network() == "unix"
}

// prefixedConn returns data that were read too early, before it reads from the connection.
type prefixedConn struct {
	net.Conn
	prefix []byte
}

func (c *prefixedConn) Read(p []byte) (int, error) {
	if len(c.prefix) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.prefix)
	c.prefix = c.prefix[n:]
	return n, nil
}

// fill waits until at least n bytes are unread. n must not exceed bufferSize.
func (c *Conn) fill(n int) error {
	for len(c.unread) < n {
		if c.downstream != nil {
			if err := c.downstream.Flush(); err != nil {
				return err
			}
		}
		if n > len(c.small) {
			c.grow()
		}
		buffer := c.small[:]
		if c.large != nil {
			buffer = c.large[:]
		}
		kept := copy(buffer, c.unread)
		got, err := c.conn.Read(buffer[kept:])
		c.unread = buffer[:kept+got]
		if got == 0 && err != nil {
			return err
		}
	}
	return nil
}

func (c *Conn) grow() {
	if c.large == nil {
		c.large = buffers.Get().(*[bufferSize]byte)
	}
}

// Shrink returns the read buffer if it is empty. It invalidates the last packet that was read.
func (c *Conn) Shrink() {
	if c.large != nil && len(c.unread) == 0 {
		buffers.Put(c.large)
		c.large, c.unread = nil, nil
	}
}

func (c *Conn) frameLength() int {
	return int(c.unread[0]) | int(c.unread[1])<<8 | int(c.unread[2])<<16
}

func (c *Conn) readHeader() (length int, err error) {
	if err := c.fill(headerSize); err != nil {
		return 0, err
	}
	length, c.sequence = c.frameLength(), c.unread[3]+1
	c.unread = c.unread[headerSize:]
	return length, nil
}

// peek returns the first byte of the next packet and the length of its first frame, which may be 0.
func (c *Conn) peek() (first byte, length int, err error) {
	if err := c.fill(headerSize); err != nil || c.frameLength() == 0 {
		return 0, 0, err
	}
	if err := c.fill(headerSize + 1); err != nil {
		return 0, 0, err
	}
	return c.unread[headerSize], c.frameLength(), nil
}

// take returns the next n bytes, or as many of them as fit into the buffer.
func (c *Conn) take(n int) ([]byte, error) {
	n = min(n, bufferSize)
	if err := c.fill(n); err != nil {
		return nil, err
	}
	data := c.unread[:n:n]
	c.unread = c.unread[n:]
	return data, nil
}

// ReadPacket returns the payload of the next packet, which is valid until the next read. A packet of more than limit bytes
// is discarded with [ErrTooLarge].
func (c *Conn) ReadPacket(limit int) ([]byte, error) {
	var packet []byte
	for total := 0; ; {
		length, err := c.readHeader()
		if err != nil {
			return nil, err
		}
		total += length
		if total <= min(limit, bufferSize) {
			return c.take(length)
		}
		for left := length; left > 0; { // memory grows with the data that arrive, not with the announced length
			data, err := c.take(left)
			if err != nil {
				return nil, err
			}
			left -= len(data)
			if total <= limit {
				packet = append(packet, data...)
			}
		}
		switch {
		case length == maxFrame:
		case total > limit:
			return nil, ErrTooLarge
		default:
			return packet, nil
		}
	}
}

// copyPacket streams the next packet to dst.
func (c *Conn) copyPacket(dst *Conn) error {
	for {
		length, err := c.readHeader()
		if err != nil {
			return err
		}
		dst.writeHeader(length)
		for left := length; left > 0; {
			data, err := c.take(left)
			if err != nil {
				return err
			}
			dst.write(data)
			left -= len(data)
		}
		if length < maxFrame || dst.writeErr != nil {
			return dst.writeErr
		}
	}
}

// WritePacket buffers a packet. [Conn.Flush] reports any error.
func (c *Conn) WritePacket(payload []byte) {
	for {
		length := min(len(payload), maxFrame)
		c.writeHeader(length)
		c.write(payload[:length])
		if payload = payload[length:]; length < maxFrame {
			return
		}
	}
}

// WriteCommand buffers the packet that begins a command.
func (c *Conn) WriteCommand(payload []byte) {
	c.sequence = 0
	c.WritePacket(payload)
}

// Send writes a packet and flushes.
func (c *Conn) Send(payload []byte) error {
	c.WritePacket(payload)
	return c.Flush()
}

func (c *Conn) writeHeader(length int) {
	c.write([]byte{byte(length), byte(length >> 8), byte(length >> 16), c.sequence})
	c.sequence++
}

func (c *Conn) write(data []byte) {
	for len(data) > 0 && c.writeErr == nil {
		if c.out == nil {
			c.out = buffers.Get().(*[bufferSize]byte)
		}
		n := copy(c.out[c.buffered:], data)
		data, c.buffered = data[n:], c.buffered+n
		if c.buffered == bufferSize {
			_ = c.Flush()
		}
	}
}

// Flush sends the buffered packets. Once it has failed, it always fails.
func (c *Conn) Flush() error {
	if c.out != nil {
		_, c.writeErr = c.conn.Write(c.out[:c.buffered])
		buffers.Put(c.out)
		c.out, c.buffered = nil, 0
	}
	return c.writeErr
}
