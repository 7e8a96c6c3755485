package proxy

import (
	"net"
	"path/filepath"
	"testing"
)

func TestClosedDoesNotWaitForTheWatcher(t *testing.T) {
	address := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", address)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: address})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	s := &socket{Conn: conn}
	if s.raw, err = conn.SyscallConn(); err != nil || s.closed() {
		t.Fatal("an open socket counts as closed", err)
	}
	if l.Close(); !s.closed() {
		t.Error("a closed socket counts as open")
	}
}
