package vip

import (
	"encoding/binary"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// A client whose server is gone without a word, with its host, waits until it has something to send, and
// for ever if it waits for an answer. So who takes an address over sends something to those that were
// connected: they answer, and are told that their connection is no more.

const (
	// clientsMost are remembered: 10,000 segments are on their way in 30 ms.
	clientsMost = 10000
	// wakeFor is how long that is tried, as frames get lost. Linux answers it once in 500 ms.
	wakeFor = 1200 * time.Millisecond
	tcpACK  = 0x10
)

// Clients says who is connected: ports, sorted, by address.
type Clients map[netip.Addr][]uint16

// connected is who was connected to a port of an address when another host had it.
type connected struct {
	port    uint16
	clients Clients
}

// ClientsOf lists who is connected to a port of an address of this host.
func ClientsOf(addr netip.Addr, port uint16) (Clients, error) {
	fd, err := openDiag()
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	out, n := make(Clients), 0
	for _, family := range familiesOf(addr) {
		ids, err := sessions(fd, family, diagAny, func(at netip.AddrPort) bool { return at == netip.AddrPortFrom(addr, port) }, time.Now().Add(endMost))
		if err != nil {
			return nil, err
		}
		for _, id := range ids { // ports, then addresses
			if n == clientsMost {
				break
			}
			client := addressIn(family, id[4+16:])
			out[client] = append(out[client], binary.BigEndian.Uint16(id[2:]))
			n++
		}
	}
	for _, ports := range out {
		slices.Sort(ports)
	}
	return out, nil
}

// Remember takes who is connected to a managed address that another host has.
func (m *Manager) Remember(addr netip.Addr, port uint16, clients Clients) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.ContainsFunc(m.told, func(s Status) bool { return s.Addr == addr }) {
		m.connected[addr] = connected{port, clients}
	}
}

// wakeClients has those hear of it that were connected when another host had the address.
func (m *Manager) wakeClients(a *address, now time.Duration) {
	m.mu.Lock()
	c := m.connected[a.Addr]
	if now-a.since >= wakeFor {
		delete(m.connected, a.Addr)
	}
	m.mu.Unlock()
	if len(c.clients) == 0 {
		return
	}
	if err := wake(a.Addr, c); err != nil {
		m.log.Debug("clients of the former holder not woken", "vip", a.Addr, "err", err)
	}
}

// wake sends each a segment that fits no connection.
func wake(from netip.Addr, c connected) error {
	family := unix.AF_INET
	if from.Is6() {
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_TCP)
	if err != nil {
		return os.NewSyscallError("open raw socket", err)
	}
	defer unix.Close(fd)
	nothing := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K} // else it hears all that comes
	if err := unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &nothing}); err != nil {
		return os.NewSyscallError("raw socket", err)
	}
	if err := unix.Bind(fd, sockaddr(from)); err != nil {
		return os.NewSyscallError("bind raw socket", err)
	}
	var failed error
	for client, ports := range c.clients {
		for _, port := range ports {
			if err := unix.Sendto(fd, segment(from, client, c.port, port), 0, sockaddr(client)); err != nil {
				failed = os.NewSyscallError("send", err)
			}
		}
	}
	return failed
}

func sockaddr(a netip.Addr) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}
	}
	return &unix.SockaddrInet6{Addr: a.As16()}
}

// segment is an acknowledgement of nothing.
func segment(from, to netip.Addr, port, client uint16) []byte {
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 20), port)
	b = binary.BigEndian.AppendUint16(b, client)
	b = append(b, make([]byte, 8)...) // sequence numbers
	b = append(b, 5<<4, tcpACK, 0, 0, 0, 0, 0, 0)
	binary.BigEndian.PutUint16(b[16:], checksum(from, to, unix.IPPROTO_TCP, b))
	return b
}
