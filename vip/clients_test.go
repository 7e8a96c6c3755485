package vip

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/polltest"
)

// vanish drops a connection without notifying the peer, like a power loss.
func vanish(t *testing.T, c net.Conn) {
	t.Helper()
	raw, err := c.(*net.TCPConn).SyscallConn()
	must(t, err)
	var set error
	must(t, raw.Control(func(fd uintptr) { set = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_REPAIR, 1) }))
	must(t, set)
	must(t, c.Close())
}

// A client waiting on a lost host is reset by the address's new holder.
func TestClientsOfALostHost(t *testing.T) {
	t.Parallel()
	h := twoHosts(t)
	m := h.open(t, Config{})
	both := listenBoth(t)
	port := uint16(both.Addr().(*net.TCPAddr).Port)
	m.Hold(Primary, boottime()+lease)
	var waits []<-chan error
	var servers []net.Conn
	found := map[netip.Addr]Clients{}
	for _, vip := range []netip.Addr{vip4, vip6} {
		polltest.Eventually(t, time.Second, "put on", func() bool { return len(find(t, h.here, vip)) == 1 })
		for range 3 {
			client, server := h.connect(t, both, vip)
			waits, servers = append(waits, waiting(client)), append(servers, server)
		}
		clients, err := ClientsOf(vip, port)
		must(t, err)
		for client, ports := range clients {
			if len(clients) != 1 || len(ports) != 3 {
				t.Errorf("connected to %s: %s with %v", vip, client, ports)
			}
		}
		if none, err := ClientsOf(vip, port+1); err != nil || len(none) > 0 {
			t.Errorf("connected to another port: %v, %v", none, err)
		}
		found[vip] = clients
	}
	for _, s := range servers {
		vanish(t, s)
	}
	m.Drop(Primary)
	applied(t, m) // otherwise the next Hold could replace the order
	// From here on, the manager plays another host. As the holder it would reset the clients with its next announcement.
	for vip, clients := range found {
		m.Remember(vip, port, clients)
	}
	select {
	case err := <-waits[0]:
		t.Fatalf("it was reset already: %v", err)
	case <-time.After(50 * time.Millisecond):
	}
	m.Hold(Primary, boottime()+lease)
	for i, w := range waits {
		ended(t, 2*time.Second, "client "+string(rune('1'+i)), w)
	}

	// A live connection is not affected.
	for _, vip := range []netip.Addr{vip4, vip6} {
		client, server := h.connect(t, both, vip)
		clients, err := ClientsOf(vip, port)
		must(t, err)
		must(t, wake(vip, connected{port, clients}))
		time.Sleep(10 * time.Millisecond)
		_, err = server.Write([]byte("x"))
		must(t, err)
		must(t, client.SetReadDeadline(time.Now().Add(time.Second)))
		if _, err := client.Read(make([]byte, 1)); err != nil || len(clients) != 1 {
			t.Errorf("a connection to %s that lives: %v; of %v", vip, err, clients)
		}
	}
}
