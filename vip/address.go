package vip

import (
	"fmt"
	"net/netip"
	"strings"

	"ha/coded"
)

// Role says whose address it is.
type Role string

// The roles.
const (
	Primary Role = "primary" // follows the server that takes writes
	Reader  Role = "reader"  // is on one healthy replica
)

// Address is one virtual IP.
type Address struct {
	Addr netip.Addr
	// Interface is the name of the link that it goes on. Empty: the link whose
	// network holds the address, else the one of the route to it.
	Interface string
	Role      Role
}

// ParseAddr reads an address as a configuration has it. The error says what to
// write instead.
func ParseAddr(s string) (netip.Addr, error) {
	if bare, _, cut := strings.Cut(s, "/"); cut {
		return netip.Addr{}, fmt.Errorf("%q has a prefix length: write %q, it always is the address alone", s, bare)
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		return a, fmt.Errorf("%q is not an IP address: use one like 10.0.0.100 or fd00::100", s)
	}
	switch {
	case a.Zone() != "":
		return a, fmt.Errorf("%q has a zone: name the interface by itself", s)
	case a.Is4In6():
		return a, fmt.Errorf("%q is an IPv4 address in IPv6 clothes: write %s", s, a.Unmap())
	case a.IsUnspecified(), a.IsLoopback(), a.IsMulticast(), a.IsLinkLocalUnicast(), a == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return a, fmt.Errorf("%s is no address that clients on other hosts can connect to", s)
	}
	return a, nil
}

// problem is why an address cannot be held on this host. An interface may be there later in a
// host's start, so that only an address that would stay is refused for good.
func problem(code, hint, format string, args ...any) *coded.Error {
	e := coded.Coded(code, format, args...)
	if e.Hint = hint; code == coded.CodeVIPInUse {
		e.Code = coded.ExitRefused
	}
	return e
}

// codeOf is the stable word of an error, coded.CodeVIPFailed if it has none.
func codeOf(err error) string {
	if word := coded.Word(err); word != "" {
		return word
	}
	return coded.CodeVIPFailed
}
