package vip

import (
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// link is the network interface of an address.
type link struct {
	index int
	name  string
	mac   net.HardwareAddr
}

const capabilityHint = "run the agent as root, or give it AmbientCapabilities=CAP_NET_ADMIN CAP_NET_RAW"

func prefix(n *net.IPNet) (netip.Prefix, bool) {
	if n == nil {
		return netip.Prefix{}, false
	}
	a, ok := netip.AddrFromSlice(n.IP)
	ones, bits := n.Mask.Size()
	if a = a.Unmap(); !ok || bits != a.BitLen() {
		return netip.Prefix{}, false
	}
	return netip.PrefixFrom(a, ones), true
}

// isAddr reports whether a netlink address entry holds the given IP address.
func isAddr(e netlink.Addr, a netip.Addr) bool {
	p, ok := prefix(e.IPNet)
	return ok && p.Addr() == a
}

// isManaged reports whether a netlink address entry is the given virtual IP and was added by ha. ha adds a /32 or
// /128 address that is marked as deprecated and has a limited lifetime.
func isManaged(e netlink.Addr, a netip.Addr) bool {
	const forever = 1<<32 - 1
	p, ok := prefix(e.IPNet)
	return ok && p.Addr() == a && p.IsSingleIP() && e.PreferedLft == 0 && e.ValidLft < forever
}
