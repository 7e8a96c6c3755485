package vip

import (
	"fmt"
	"net/netip"
	"strings"

	"ha/internal/coded"
)

// Role determines which server holds an address.
type Role string

// These are the roles that a virtual IP can have.
const (
	Primary Role = "primary" // the address is on the server that accepts writes
	Reader  Role = "reader"  // the address is on one healthy replica
)

// Address is one virtual IP.
type Address struct {
	Addr netip.Addr
	// Interface is the network interface to add the address to. If it is empty, ha picks the
	// interface whose network contains the address, or else an interface with a route to it.
	Interface string
	Role      Role
}

// ParseAddr parses a configured address. Its errors suggest a correction.
func ParseAddr(s string) (netip.Addr, error) {
	if bare, _, cut := strings.Cut(s, "/"); cut {
		return netip.Addr{}, fmt.Errorf("%q has a prefix length: write %q instead", s, bare)
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		return a, fmt.Errorf("%q is not an IP address: use one like 10.0.0.100 or fd00::100", s)
	}
	switch {
	case a.Zone() != "":
		return a, fmt.Errorf("%q has a zone (the part after the percent sign): remove the zone and set the interface separately", s)
	case a.Is4In6():
		return a, fmt.Errorf("%q is an IPv4-mapped IPv6 address: write %s", s, a.Unmap())
	case a.IsUnspecified(), a.IsLoopback(), a.IsMulticast(), a.IsLinkLocalUnicast(), a == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return a, fmt.Errorf("%s is not an address that clients on other hosts can connect to", s)
	}
	return a, nil
}

// problem returns an error for a virtual IP that cannot be added on this host. Only an address that is already in use
// gets the exit code for a permanent refusal. Other causes, such as a missing interface, may go away after boot.
func problem(code, hint, format string, args ...any) *coded.Error {
	e := coded.Coded(code, format, args...)
	e.Hint = hint
	if code == coded.CodeVIPInUse {
		e.Exit = coded.ExitRefused
	}
	return e
}
