package vip

import (
	"encoding/binary"
	"net/netip"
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

// segment builds an empty TCP ACK with zero sequence numbers.
func segment(from, to netip.Addr, port, client uint16) []byte {
	b := binary.BigEndian.AppendUint16(make([]byte, 0, 20), port)
	b = binary.BigEndian.AppendUint16(b, client)
	b = append(b, make([]byte, 8)...) // sequence numbers
	b = append(b, 5<<4, tcpACK, 0, 0, 0, 0, 0, 0)
	binary.BigEndian.PutUint16(b[16:], checksum(from, to, unix.IPPROTO_TCP, b))
	return b
}
