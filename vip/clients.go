// This file remembers the clients of a virtual IP on another host, and resets their hanging connections after the
// address has moved here.

package vip

import (
	"encoding/binary"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// If a server's host vanishes, its clients notice only when they next send, and never if they are waiting
// for a reply. So the host that takes over a virtual IP sends a TCP segment to each former client. The
// client responds, this host's kernel answers with a reset, and the client can reconnect.

const (
	// maxClients limits how many client connections are remembered. Resetting that many takes about 30 ms.
	maxClients = 10000
	// wakeFor is how long to keep sending TCP segments to the former clients after a takeover. Frames can be
	// lost, and a Linux client answers such segments only once per 500 ms.
	wakeFor = 1200 * time.Millisecond
	tcpACK  = 0x10
)

// Clients maps client addresses to their sorted ports.
type Clients map[netip.Addr][]uint16

// connected records the clients that are connected to a virtual IP while another host holds it.
type connected struct {
	port    uint16
	clients Clients
}

// Remember records the clients that are connected to a virtual IP on another host, so that their
// connections can be reset if this host takes the address over.
func (m *Manager) Remember(addr netip.Addr, port uint16, clients Clients) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.ContainsFunc(m.statuses, func(s Status) bool { return s.Addr == addr }) {
		m.connected[addr] = connected{port, clients}
	}
}

// wakeClients resets the client connections that were open to the virtual IP on its previous host.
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
		m.log.Debug("cannot reset the client connections to the virtual IP's previous host", "vip", a.Addr, "err", err)
	}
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
