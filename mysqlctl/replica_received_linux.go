package mysqlctl

import (
	"net"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// received returns how many bytes this host's TCP connections to host:port have received, or 0 if unknown.
func received(host string, port int) uint64 {
	ip := net.ParseIP(host)
	var sum uint64
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		if ip != nil && (ip.To4() != nil) != (family == unix.AF_INET) {
			continue
		}
		all, err := netlink.SocketDiagTCPInfo(family)
		if err != nil {
			continue
		}
		for _, s := range all {
			id := s.InetDiagMsg
			if s.TCPInfo != nil && id != nil && int(id.ID.DestinationPort) == port && (ip == nil || ip.Equal(id.ID.Destination)) {
				sum += s.TCPInfo.Bytes_received
			}
		}
	}
	return sum
}
