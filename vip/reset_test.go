package vip

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"ha/internal/polltest"
)

// connect returns both ends of a connection from the peer to an address of this host.
func (h *hosts) connect(t *testing.T, at net.Listener, addr netip.Addr) (client, server net.Conn) {
	t.Helper()
	must(t, netns.Set(h.far))
	port := uint16(at.Addr().(*net.TCPAddr).Port)
	client, err := (&net.Dialer{KeepAlive: -1}).Dial("tcp", netip.AddrPortFrom(addr, port).String())
	must(t, netns.Set(h.ns))
	must(t, err)
	server, err = at.Accept()
	must(t, err)
	t.Cleanup(func() { client.Close(); server.Close() })
	return client, server
}

// listenBoth listens as mysqld does: IPv4 clients arrive on an IPv6 socket.
func listenBoth(t *testing.T) net.Listener {
	t.Helper()
	c := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		cerr := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 0) })
		return errors.Join(err, cerr)
	}}
	c.SetMultipathTCP(false) // mysqld has none
	l, err := c.Listen(t.Context(), "tcp6", "[::]:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	return l
}

// waiting blocks the client in a read and delivers the read's error.
func waiting(client net.Conn) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := client.Read(make([]byte, 1))
		done <- err
	}()
	return done
}

func ended(t *testing.T, limit time.Duration, what string, wait <-chan error) {
	t.Helper()
	select {
	case err := <-wait:
		if !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("%s: the client got %v", what, err)
		}
	case <-time.After(limit):
		t.Errorf("%s: the client waits still", what)
	}
}

// Clients of an address are reset when the role is dropped, and when the lease expires,
// before the kernel drops the address. Listeners and other addresses are not affected.
func TestConnectionsEndWithTheAddress(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{})
	both := listenBoth(t)
	only4, err := net.Listen("tcp4", "0.0.0.0:0")
	must(t, err)
	defer only4.Close()
	for _, how := range []string{"dropped", "not renewed"} {
		m.Hold(Primary, boottime()+lease/2)
		for _, vip := range []netip.Addr{vip4, vip6} {
			polltest.Eventually(t, time.Second, "put on", func() bool { return len(find(t, h.here, vip)) == 1 })
		}
		mine, err := net.Listen("tcp", net.JoinHostPort(vip4.String(), "0"))
		must(t, err)
		var waits []<-chan error
		for _, to := range []struct {
			at   net.Listener
			addr netip.Addr
		}{{both, vip4}, {both, vip6}, {only4, vip4}, {mine, vip4}} {
			client, _ := h.connect(t, to.at, to.addr)
			waits = append(waits, waiting(client))
		}
		other, server := h.connect(t, both, netip.MustParsePrefix(ours4).Addr())
		limit := time.Second // less than the address has left
		if how == "dropped" {
			m.Drop(Primary)
		} else {
			limit = lease / 2
		}
		for i, w := range waits {
			ended(t, limit, how+" "+string(rune('1'+i)), w)
		}
		_, err = server.Write([]byte("x"))
		must(t, err)
		must(t, other.SetReadDeadline(time.Now().Add(time.Second)))
		if _, err := other.Read(make([]byte, 1)); err != nil {
			t.Errorf("%s: a connection to another address: %v", how, err)
		}
		must(t, mine.(*net.TCPListener).SetDeadline(time.Now().Add(10*time.Millisecond)))
		var timeout net.Error
		if _, err := mine.Accept(); !errors.As(err, &timeout) || !timeout.Timeout() {
			t.Errorf("%s: who listens: %v", how, err)
		}
		mine.Close()
		applied(t, m) // the addresses are removed after the resets
	}
}

// The last fraction of a second of a lease is used too, by renewing the address.
func TestLeaseRemainderIsUsed(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{})
	at := boottime()
	m.Hold(Primary, at+2990*time.Millisecond) // 2 s, and 1 s more
	polltest.Eventually(t, time.Second, "put on", func() bool { return len(find(t, h.here, vip4)) == 1 })
	polltest.Eventually(t, 4*time.Second, "gone", func() bool { return len(find(t, h.here, vip4)) == 0 })
	if after := boottime() - at; after < 2500*time.Millisecond || after > 2990*time.Millisecond {
		t.Errorf("gone after %s of a lease of 2.99 s", after)
	}
}

// The connections of every batch are reset before the address is removed.
func TestManyConnections(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{reset: time.Hour})
	m.Hold(Primary, boottime()+time.Hour)
	applied(t, m)
	at := listenBoth(t)
	var waits []<-chan error
	for range 3*resetBatch + 1 {
		client, _ := h.connect(t, at, vip4)
		waits = append(waits, waiting(client))
	}
	m.Drop(Primary)
	applied(t, m)
	if len(find(t, h.here, vip4)) != 0 {
		t.Error("the address was not removed")
	}
	for _, w := range waits {
		if ended(t, time.Minute, "one of many", w); t.Failed() {
			break
		}
	}
}

// When the time for the resets is up, the address is removed without them.
func TestResetsDoNotDelayRemoval(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{reset: time.Nanosecond})
	m.Hold(Primary, boottime()+time.Hour)
	applied(t, m)
	h.connect(t, listenBoth(t), vip4)
	m.Drop(Primary)
	applied(t, m)
	if len(find(t, h.here, vip4)) != 0 {
		t.Error("the address was not removed")
	}
	if n, err := resetConnections(vip4, time.Hour); n != 1 || err != nil {
		t.Errorf("%d connections were left, want 1: %v", n, err)
	}
}

func TestDiagNumbers(t *testing.T) {
	if sockDiagByFamily != nl.SOCK_DIAG_BY_FAMILY || sockDestroy != nl.SOCK_DESTROY {
		t.Error("not those of the kernel")
	}
}

// EndServer resets a dead server's connections and listeners, at one address or at all. Other
// servers are not affected.
func TestEndServer(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	for _, all := range []bool{false, true} {
		both := listenBoth(t)
		port := uint16(both.Addr().(*net.TCPAddr).Port)
		beside, err := net.Listen("tcp4", "0.0.0.0:0")
		must(t, err)
		here := netip.MustParsePrefix(ours4).Addr()
		at := netip.Addr{}
		if !all {
			at = here
		}
		client, _ := h.connect(t, both, here)
		six, _ := h.connect(t, both, netip.MustParsePrefix(ours6).Addr())
		other, server := h.connect(t, beside, here)
		n, err := EndServer(at, port)
		must(t, err)
		ended(t, time.Second, "a client", waiting(client))
		if all {
			ended(t, time.Second, "another one", waiting(six))
			must(t, netns.Set(h.far))
			_, err := net.DialTimeout("tcp", netip.AddrPortFrom(here, port).String(), time.Second)
			must(t, netns.Set(h.ns))
			if !errors.Is(err, unix.ECONNREFUSED) {
				t.Errorf("a new client: %v", err)
			}
		} else {
			must(t, six.SetReadDeadline(time.Now().Add(20*time.Millisecond)))
			if _, err := six.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("one at another address: %v", err)
			}
		}
		if want := map[bool]int{false: 1, true: 3}[all]; n != want {
			t.Errorf("%d connections ended, want %d", n, want)
		}
		_, err = server.Write([]byte("x"))
		must(t, err)
		must(t, other.SetReadDeadline(time.Now().Add(time.Second)))
		if _, err := other.Read(make([]byte, 1)); err != nil {
			t.Errorf("a connection to a server beside it: %v", err)
		}
		beside.Close()
	}
}
