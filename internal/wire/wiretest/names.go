package wiretest

import (
	"context"
	"net"
	"net/netip"
)

// SetName makes a host name resolve to ip, or not at all if ip is empty.
func (n *Network) SetName(name, ip string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = ip
}

// LookupNetIP resolves the names of [Network.SetName].
func (p *Process) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	for _, text := range []string{host, p.net.names[host]} {
		if ip, err := netip.ParseAddr(text); err == nil {
			return []netip.Addr{ip}, nil
		}
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}
