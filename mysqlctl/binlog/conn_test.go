package binlog

import (
	"bufio"
	"errors"
	"net"
	"os"
	"testing"
	"time"
)

// Bytes that arrive together are read without a call in between, and a slow call does not count against the timeout.
func TestSourceConnCallsDrainedBeforeItWaits(t *testing.T) {
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	go func() { _, _ = far.Write([]byte("abc")) }()
	calls := 0
	c := &sourceConn{Conn: near, in: bufio.NewReader(near), timeout: 200 * time.Millisecond}
	c.drained = func() error { calls++; time.Sleep(c.timeout); return nil }
	one := make([]byte, 1)
	for range 3 {
		if _, err := c.Read(one); err != nil || calls != 1 {
			t.Fatalf("%d calls, %v", calls, err)
		}
	}
	if _, err := c.Read(one); !errors.Is(err, os.ErrDeadlineExceeded) || calls != 2 {
		t.Errorf("a silent source: %d calls, %v", calls, err)
	}
	c.drained = func() error { return os.ErrPermission }
	if _, err := c.Read(one); !errors.Is(err, os.ErrPermission) {
		t.Errorf("the call has failed, and Read returns %v", err)
	}
}
