package vip

import (
	"encoding/binary"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// If a server's host vanishes, its clients notice only when they next send, and never if they are
// waiting for a reply. So the new holder of an address sends a segment to each former client. The
// client responds, and gets a reset.

const (
	// maxClients limits the clients remembered: sending 10,000 segments takes 30 ms.
	maxClients = 10000
	// wakeFor is how long to resend, because frames get lost. Linux responds once per 500 ms.
	wakeFor = 1200 * time.Millisecond
	tcpACK  = 0x10
)

// Clients maps client addresses to their sorted ports.
type Clients map[netip.Addr][]uint16

// connected holds the clients of a port while another host has the address.
type connected struct {
	port    uint16
	clients Clients
}

// ClientsOf returns the clients connected to a local address and port.
func ClientsOf(addr netip.Addr, port uint16) (Clients, error) {
	fd, err := openDiag()
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	out, n := make(Clients), 0
	for _, family := range familiesOf(addr) {
		ids, err := listConnections(fd, family, diagAny, func(at netip.AddrPort) bool { return at == netip.AddrPortFrom(addr, port) }, time.Now().Add(resetTimeout))
		if err != nil {
			return nil, err
		}
		for _, id := range ids { // ports, then addresses
			if n == maxClients {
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

// Remember stores the clients of a managed address that another host holds.
func (m *Manager) Remember(addr netip.Addr, port uint16, clients Clients) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.ContainsFunc(m.statuses, func(s Status) bool { return s.Addr == addr }) {
		m.connected[addr] = connected{port, clients}
	}
}

// wakeClients resets the connections of the previous holder's clients.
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

// wake sends each client a segment that does not fit its connection.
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
	nothing := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K} // otherwise the socket receives all TCP traffic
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

// segment builds an empty TCP ACK with zero sequence numbers.
func segment(from, to netip.Addr, port, client uint16) []byte {
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 20), port)
	b = binary.BigEndian.AppendUint16(b, client)
	b = append(b, make([]byte, 8)...) // sequence numbers
	b = append(b, 5<<4, tcpACK, 0, 0, 0, 0, 0, 0)
	binary.BigEndian.PutUint16(b[16:], checksum(from, to, unix.IPPROTO_TCP, b))
	return b
}
