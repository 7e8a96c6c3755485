package wire

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"
)

// silent opens n idle connections from a host.
func silent(t *testing.T, s *Server, from string, n int) []net.Conn {
	t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	conns := make([]net.Conn, n)
	for i := range conns {
		c, err := d.DialContext(t.Context(), "tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		conns[i] = c
	}
	return conns
}

func (c *ConnLimiter) size() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.conns)
}

// ended reports whether the other side closes a connection within limit.
func ended(t *testing.T, c net.Conn, limit time.Duration) bool {
	t.Helper()
	if err := c.SetReadDeadline(time.Now().Add(limit)); err != nil {
		t.Fatal(err)
	}
	_, err := c.Read(make([]byte, 1))
	return err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
}

// A flood of unauthenticated connections is limited, a member still connects, and
// another host's connections are not closed.
func TestFloodDoesNotBlockMembers(t *testing.T) {
	id := mustIdentity(t, "s", "a")
	s, _ := mustServer(t, id, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "in") }))
	other := silent(t, s, "127.0.0.3", 1)
	crowd := silent(t, s, "127.0.0.2", maxHandshakes+50)
	if !ended(t, crowd[0], handshakeTimeout-time.Second) {
		t.Error("the oldest of too many connections is still there")
	}
	if n := s.handshakes.size(); n > maxHandshakes {
		t.Errorf("%d handshakes at once", n)
	}
	if ended(t, other[0], 500*time.Millisecond) {
		t.Error("another host's connection was closed for them")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	client := HTTPClient(id)
	defer client.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+s.Addr().String(), nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := client.Do(req)
	if err != nil {
		t.Fatalf("a member was kept out: %v", err)
	}
	res.Body.Close()
}

// Authenticated connections do not count towards the limit.
func TestAuthenticatedConnectionsAreNotLimited(t *testing.T) {
	id := mustIdentity(t, "s", "a")
	s, _ := mustServer(t, id, nil)
	l := s.Raft()
	defer l.Close()
	for range 5 {
		c, err := Dial(t.Context(), s.Addr().String(), ProtoRaft, id)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := l.Accept(); err != nil {
			t.Fatal(err)
		}
	}
	if n := s.handshakes.size(); n != 0 {
		t.Errorf("%d members count as strangers", n)
	}
}
