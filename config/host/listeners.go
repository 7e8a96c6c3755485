package host

import (
	"bufio"
	"encoding/binary"
	"encoding/hex"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Accepts reports whether a connection to addr would be accepted by a socket that is bound to one of listeners.
func Accepts(listeners []netip.Addr, addr netip.Addr) bool {
	return slices.ContainsFunc(listeners, func(l netip.Addr) bool {
		return l == addr || l == netip.IPv6Unspecified() || l.IsUnspecified() && addr.Is4()
	})
}

// Listeners returns the addresses on which this host listens at a TCP port.
func Listeners(port int) []netip.Addr { return readListeners("/proc/net/tcp", "/proc/net/tcp6")[port] }

// readListeners returns the listening addresses by port. It skips unreadable files. Package procfs has deprecated its
// readers of these files.
func readListeners(files ...string) map[int][]netip.Addr {
	out := make(map[int][]netip.Addr)
	for _, name := range files {
		f, err := os.Open(name)
		if err != nil {
			continue
		}
		for lines := bufio.NewScanner(f); lines.Scan(); {
			// The columns are: entry number, local address, remote address, state (0A means listening).
			words := strings.Fields(lines.Text())
			if len(words) < 4 || words[3] != "0A" {
				continue
			}
			host, port, _ := strings.Cut(words[1], ":")
			addr, ok := procAddr(host)
			if p, err := strconv.ParseUint(port, 16, 16); err == nil && ok {
				out[int(p)] = append(out[int(p)], addr)
			}
		}
		_ = f.Close()
	}
	return out
}

// procAddr parses an address as the kernel prints it: four-byte words in native byte order.
func procAddr(s string) (netip.Addr, bool) {
	b, err := hex.DecodeString(s)
	if err != nil || len(b)%4 != 0 {
		return netip.Addr{}, false
	}
	for i := 0; i < len(b); i += 4 {
		binary.NativeEndian.PutUint32(b[i:], binary.BigEndian.Uint32(b[i:]))
	}
	a, ok := netip.AddrFromSlice(b)
	return a.Unmap(), ok
}
