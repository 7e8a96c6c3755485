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
	m.Hold(Primary, boottime()+time.Hour)
	applied(t, m)
	at := listenBoth(t)
	for range many {
		h.connect(t, at, vip4)
	}
	began := time.Now()
	n, err := resetConnections(vip4, time.Hour)
	if n != many || err != nil {
		t.Errorf("%d of %d connections ended within %s: %v", n, many, time.Since(began), err)
	}
	if n, err := resetConnections(vip4, time.Hour); n != 0 || err != nil {
		t.Errorf("%d connections were left: %v", n, err)
	}
}
