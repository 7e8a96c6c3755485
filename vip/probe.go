package vip

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"
)

// Claim records that another host answers ARP or neighbour discovery for a virtual IP.
type Claim struct {
	Addr netip.Addr
	MAC  net.HardwareAddr
}

func (c Claim) String() string { return fmt.Sprintf("%s (at %s)", c.Addr, c.MAC) }

// Probe returns the virtual IPs that another host still answers for after timeout. It waits that long
// because a previous holder may keep an address for the rest of its lease. It changes nothing,
// and returns early if no host answers.
func (m *Manager) Probe(ctx context.Context, timeout time.Duration) ([]Claim, error) {
	var asked []*address
	defer func() {
		for _, a := range asked {
			a.socket.close()
		}
	}()
	for _, c := range m.cfg.Addresses {
		a := &address{Address: c} // open a separate socket, because Run reads from the manager's sockets
		if err := a.attach(m.kernel); err != nil {
			return nil, err
		}
		asked = append(asked, a)
	}
	end := m.cfg.Boottime() + timeout
	for {
		claims, err := m.probeOnce(ctx, asked)
		if err != nil || len(claims) == 0 || m.cfg.Boottime() >= end {
			return claims, err
		}
	}
}

// probeOnce probes the network for the duration initialProbeFor, and returns the addresses that other hosts answer for.
func (m *Manager) probeOnce(ctx context.Context, asked []*address) ([]Claim, error) {
	tick := time.NewTicker(initialProbeEvery)
	defer tick.Stop()
	by := make([]net.HardwareAddr, len(asked))
	for range initialProbeFor / initialProbeEvery {
		for _, a := range asked {
			m.send(a, probeFrame(a.link.mac, a.Addr))
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-tick.C:
		}
		for i, a := range asked {
			for _, mac := range a.socket.claimants(a.Addr) {
				if !bytes.Equal(mac, a.link.mac) && !m.kernel.isOwn(mac) {
					by[i] = mac
				}
			}
		}
	}
	var out []Claim
	for i, a := range asked {
		if by[i] != nil {
			out = append(out, Claim{a.Addr, by[i]})
		}
	}
	return out, nil
}
