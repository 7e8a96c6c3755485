package vip

import (
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Thousands of connections are all reset when their address is removed.
func TestThousandsOfConnections(t *testing.T) {
	const many = 4000
	var l unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &l); err != nil || l.Cur < 2*many+500 {
		t.Skipf("%d files may be open (ulimit -n)", l.Cur)
	}
	h := twoHosts(t)
	m := h.open(t, Config{})
	m.Hold(Primary, boottime()+time.Minute)
	within(t, time.Second, "put on", func() bool { return len(find(t, h.here, vip4)) == 1 })
	at := listenBoth(t)
	for range many {
		h.connect(t, at, vip4)
	}
	began := time.Now()
	n, err := resetConnections(vip4)
	if n != many || err != nil {
		t.Errorf("%d of %d connections ended within %s: %v", n, many, time.Since(began), err)
	}
}
