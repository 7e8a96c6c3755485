package vip

import (
	"encoding/binary"
	"net/netip"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// ClientsOf returns the clients connected to a local address and port.
func ClientsOf(addr netip.Addr, port uint16) (Clients, error) {
	fd, err := openDiag()
	if err != nil {
		return nil, err
	}
	defer unix.Close(fd)
	out, n := make(Clients), 0
	for _, family := range familiesOf(addr) {
		ids, err := listConnections(fd, family, diagAny, func(at netip.AddrPort) bool {
			return at == netip.AddrPortFrom(addr, port)
		}, time.Now().Add(resetTimeout))
		if err != nil {
			return nil, err
		}
		for _, id := range ids { // each ID holds the local and remote ports, followed by the local and remote addresses
			if n == maxClients {
				break
			}
			client := addressIn(family, id[4+16:])
			out[client] = append(out[client], binary.BigEndian.Uint16(id[2:]))
			n++
		}
	}
	for _, ports := range out {
		slices.Sort(ports)
	}
	return out, nil
}

// wake sends each client a TCP segment with a wrong sequence number, so that its reply triggers a reset by this host.
func wake(from netip.Addr, c connected) error {
	family := unix.AF_INET
	if from.Is6() {
		family = unix.AF_INET6
	}
	fd, err := unix.Socket(family, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.IPPROTO_TCP)
	if err != nil {
		return os.NewSyscallError("open raw socket", err)
	}
	defer unix.Close(fd)
	nothing := unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K} // a filter that drops everything; without it the raw socket would receive all TCP traffic
	if err := unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &nothing}); err != nil {
		return os.NewSyscallError("raw socket", err)
	}
	if err := unix.Bind(fd, sockaddr(from)); err != nil {
		return os.NewSyscallError("bind raw socket", err)
	}
	var failed error
	for client, ports := range c.clients {
		for _, port := range ports {
			if err := unix.Sendto(fd, segment(from, client, c.port, port), 0, sockaddr(client)); err != nil {
				failed = os.NewSyscallError("send", err)
			}
		}
	}
	return failed
}

func sockaddr(a netip.Addr) unix.Sockaddr {
	if a.Is4() {
		return &unix.SockaddrInet4{Addr: a.As4()}
	}
	return &unix.SockaddrInet6{Addr: a.As16()}
}
