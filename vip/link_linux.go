package vip

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"ha/internal/coded"
)

// kernel reads and changes this host's network addresses through a netlink socket.
type kernel struct{ h *netlink.Handle }

// netlinkTimeout is the timeout of a netlink request.
const netlinkTimeout = time.Second

func openKernel() (*kernel, error) {
	h, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return nil, problem(coded.CodeVIPFailed, "", "open netlink socket: %w", err)
	}
	if err := h.SetSocketTimeout(netlinkTimeout); err != nil {
		h.Close()
		return nil, problem(coded.CodeVIPFailed, "", "netlink socket: %w", err)
	}
	return &kernel{h}, nil
}

func (k *kernel) close() { k.h.Close() }

// checkPermission tests whether this process may change IP addresses, by deleting an address that
// cannot exist. The kernel checks permissions before it looks for the address.
func (k *kernel) checkPermission() error {
	err := k.h.AddrDel(nil, &netlink.Addr{IPNet: &net.IPNet{IP: net.IPv4zero.To4(), Mask: net.CIDRMask(32, 32)}, LinkIndex: 1})
	if errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES) {
		return problem(coded.CodeVIPCapability, capabilityHint, "this process lacks the permission to change IP addresses (CAP_NET_ADMIN): %w", err)
	}
	return nil
}

// linkFor returns the network interface to which a virtual IP should be added.
func (k *kernel) linkFor(a Address) (link, error) {
	if a.Interface != "" {
		l, err := k.h.LinkByName(a.Interface)
		if err != nil {
			return link{}, problem(coded.CodeVIPInterface,
				"see `ip link`, and correct the interface setting", "%s: there is no interface %s: %w", a.Addr, a.Interface, err)
		}
		return usable(a, l)
	}
	index, err := k.indexFor(a.Addr)
	if err != nil {
		return link{}, err
	}
	l, err := k.h.LinkByIndex(index)
	if err != nil {
		return link{}, problem(coded.CodeVIPInterface,
			"specify the network interface for the virtual IP in the configuration", "%s: interface %d: %w", a.Addr, index, err)
	}
	return usable(a, l)
}

func usable(a Address, l netlink.Link) (link, error) {
	at := l.Attrs()
	if at.Flags&net.FlagLoopback != 0 || len(at.HardwareAddr) != len(broadcastMAC) {
		return link{}, problem(coded.CodeVIPInterface, "specify an Ethernet interface for the virtual IP in the configuration",
			"%s cannot be added to %s: announcing an address requires Ethernet", a.Addr, at.Name)
	}
	if a.Addr.Is6() {
		if off, hint := noIPv6(at.Name); off {
			return link{}, problem(coded.CodeVIPInterface, hint, "%s cannot be added to %s: IPv6 is switched off on that interface", a.Addr, at.Name)
		}
	}
	return link{at.Index, at.Name, at.HardwareAddr}, nil
}

// noIPv6 reports whether IPv6 is disabled on a network interface, and returns advice on how to enable it.
func noIPv6(name string) (off bool, hint string) {
	const sysctls = "/proc/sys/net"
	text, err := os.ReadFile(filepath.Join(sysctls, "ipv6/conf", name, "disable_ipv6"))
	if err != nil {
		_, err := os.Stat(sysctls) // without /proc/sys/net the state is unknown
		_, none := os.Stat(filepath.Join(sysctls, "ipv6"))
		return err == nil && os.IsNotExist(none), "boot without ipv6.disable=1, or remove the address from the configuration"
	}
	return strings.TrimSpace(string(text)) == "1", "run sysctl net/ipv6/conf/" + name + "/disable_ipv6=0, or remove the address from the configuration"
}

// indexFor returns the index of the interface with the smallest network that contains addr, or else of the
// interface with the most specific route to addr. Routes through a gateway are ignored, because ARP cannot cross it.
func (k *kernel) indexFor(addr netip.Addr) (int, error) {
	best, index := -1, 0
	consider := func(n *net.IPNet, link int) {
		p, ok := prefix(n)
		if ok && p.Bits() > best && p.Bits() < addr.BitLen() && p.Contains(addr) {
			best, index = p.Bits(), link
		}
	}
	list, err := k.addresses()
	if err != nil {
		return 0, err
	}
	for _, e := range list {
		consider(e.IPNet, e.LinkIndex)
	}
	if best >= 0 {
		return index, nil
	}
	family := netlink.FAMILY_V4
	if addr.Is6() {
		family = netlink.FAMILY_V6
	}
	routes, err := k.h.RouteList(nil, family)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return 0, problem(coded.CodeVIPFailed, "", "read routes: %w", err)
	}
	for _, r := range routes {
		if r.Gw == nil && len(r.MultiPath) == 0 && r.LinkIndex != 0 && r.Dst != nil {
			consider(r.Dst, r.LinkIndex)
		}
	}
	if best < 0 {
		return 0, problem(coded.CodeVIPInterface, "specify the network interface for the virtual IP in the configuration",
			"%s: no interface is on this address's network or has a direct route to it", addr)
	}
	return index, nil
}

// mac returns a link's current link-layer address, or the last known one on error.
func (k *kernel) mac(l link) net.HardwareAddr {
	now, err := k.h.LinkByIndex(l.index)
	if err != nil || len(now.Attrs().HardwareAddr) != len(l.mac) {
		return l.mac
	}
	return now.Attrs().HardwareAddr
}

// isOwn reports whether a link-layer address belongs to a link of this host.
func (k *kernel) isOwn(mac net.HardwareAddr) bool {
	links, err := k.h.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return false
	}
	return slices.ContainsFunc(links, func(l netlink.Link) bool { return bytes.Equal(l.Attrs().HardwareAddr, mac) })
}

// addresses returns all addresses of this host.
func (k *kernel) addresses() ([]netlink.Addr, error) {
	list, err := k.h.AddrList(nil, netlink.FAMILY_ALL)
	for tries := 0; errors.Is(err, netlink.ErrDumpInterrupted) && tries < 3; tries++ {
		list, err = k.h.AddrList(nil, netlink.FAMILY_ALL) // retry, because the addresses changed while the kernel was listing them
	}
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, problem(coded.CodeVIPFailed, "", "read addresses: %w", err)
	}
	return list, nil
}

// entry returns the netlink entry for a virtual IP with a lifetime in seconds.
func entry(a netip.Addr, seconds int) *netlink.Addr {
	e := &netlink.Addr{
		IPNet:    &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(a.BitLen(), a.BitLen())},
		ValidLft: seconds, // the preferred lifetime stays 0, so that outgoing connections never use this address
	}
	if a.Is6() {
		e.Flags = unix.IFA_F_NODAD | unix.IFA_F_NOPREFIXROUTE // skip duplicate address detection, so that the address is usable at once
	}
	return e
}

// put adds the address, or renews it.
func (k *kernel) put(l link, a netip.Addr, seconds int) error {
	e := entry(a, seconds)
	e.LinkIndex = l.index
	return k.h.AddrReplace(nil, e)
}

// remove deletes an address. A missing address is not an error.
func (k *kernel) remove(e netlink.Addr) error {
	err := k.h.AddrDel(nil, &e)
	if errors.Is(err, unix.EADDRNOTAVAIL) || errors.Is(err, unix.ENODEV) {
		return nil
	}
	return err
}
