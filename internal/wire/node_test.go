package wire

import (
	"errors"
	"net"
	"net/http"
	"testing"
	"time"
)

// A node is identified by its certificate, not by its address.
func TestCheckNode(t *testing.T) {
	s, _ := mustServer(t, mustIdentity(t, "x", "new"), http.NotFoundHandler())
	l := s.Raft()
	defer l.Close()
	c, err := Dial(ctxFor(t, 5*time.Second), s.Addr().String(), ProtoRaft, mustIdentity(t, "x", "b"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := CheckNode(c, "old"); !errors.Is(err, ErrOtherNode) {
		t.Errorf("a node that is no more: %v", err)
	}
	if err := CheckNode(c, "new"); err != nil {
		t.Error(err)
	}
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	if err := CheckNode(a, "old"); err != nil {
		t.Error(err)
	}
}
