package vip

import (
	"encoding/binary"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ha/internal/platform"
)

// The connections to a virtual IP must be reset before the address is removed. Once it is gone, the kernel
// cannot send the resets, and a client that is waiting for a reply would wait forever.

const (
	// resetBatch is the number of connections reset per system call.
	resetBatch = 128

	sockDiagByFamily = 20 // SOCK_DIAG_BY_FAMILY
	sockDestroy      = 21 // SOCK_DESTROY
	diagID           = 4  // offset of the connection in inet_diag_msg
	diagIDLen        = 48
	diagSource       = diagID + 4 // offset of the local address
	diagAny          = 1<<unix.BPF_TCP_ESTABLISHED | 1<<unix.BPF_TCP_SYN_RECV | 1<<unix.BPF_TCP_FIN_WAIT1 |
		1<<unix.BPF_TCP_CLOSE_WAIT | 1<<unix.BPF_TCP_LAST_ACK | 1<<unix.BPF_TCP_CLOSING // connection states, without LISTEN
)

// resetConnections resets the TCP connections to a local address and returns their number.
// It skips those that the kernel refuses to reset, and gives up after timeout.
func resetConnections(addr netip.Addr, timeout time.Duration) (n int, err error) {
	return destroySockets(familiesOf(addr), diagAny, timeout, func(at netip.AddrPort) bool { return at.Addr() == addr })
}

// EndServer destroys the TCP connections and listeners on a local port, at addr or, if addr is the
// zero value, at all addresses. It returns their number.
func EndServer(addr netip.Addr, port uint16) (n int, err error) {
	return destroySockets([]byte{unix.AF_INET6, unix.AF_INET}, diagAny|1<<unix.BPF_TCP_LISTEN, resetTimeout, func(at netip.AddrPort) bool {
		return at.Port() == port && (!addr.IsValid() || at.Addr() == addr)
	})
}

func destroySockets(families []byte, states uint32, timeout time.Duration, which func(at netip.AddrPort) bool) (n int, err error) {
	// Raise this thread's priority: each reset wakes a server thread, and thousands of those would take all the CPU.
	defer platform.RaisePriority()()
	fd, err := openDiag()
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	end := time.Now().Add(timeout)
	for _, family := range families {
		ids, lerr := listConnections(fd, family, states, which, end)
		if lerr != nil {
			err = lerr
		}
		var batch []byte
		for i, id := range ids {
			batch = append(batch, diagRequest(sockDestroy, unix.NLM_F_REQUEST, family, 0, id)...)
			if (i+1)%resetBatch != 0 && i+1 < len(ids) {
				continue
			}
			if time.Now().After(end) {
				return n, os.ErrDeadlineExceeded
			}
			if serr := unix.Send(fd, batch, 0); serr != nil {
				return n, os.NewSyscallError("end connections", serr)
			}
			n += min(resetBatch, i%resetBatch+1)
			batch = batch[:0]
		}
	}
	return n, err
}

// openDiag opens a sock_diag socket with resetTimeout as its receive timeout.
func openDiag() (int, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_INET_DIAG)
	if err != nil {
		return -1, os.NewSyscallError("open diag socket", err)
	}
	limit := unix.NsecToTimeval(resetTimeout.Nanoseconds())
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &limit); err != nil {
		_ = unix.Close(fd)
		return -1, os.NewSyscallError("diag socket", err)
	}
	return fd, nil
}

// familiesOf returns the socket families to search: a dual-stack server has IPv4 clients on IPv6 sockets.
func familiesOf(addr netip.Addr) []byte {
	if addr.Is4() {
		return []byte{unix.AF_INET6, unix.AF_INET}
	}
	return []byte{unix.AF_INET6}
}

// listConnections returns the kernel's ids of the connections whose local address matches.
func listConnections(fd int, family byte, states uint32, which func(at netip.AddrPort) bool, end time.Time) (ids [][]byte, err error) {
	request := diagRequest(sockDiagByFamily, unix.NLM_F_REQUEST|unix.NLM_F_DUMP, family, states, make([]byte, diagIDLen))
	if err := unix.Send(fd, request, 0); err != nil {
		return nil, os.NewSyscallError("ask for connections", err)
	}
	buf := make([]byte, 64<<10)
	for {
		n, _, err := unix.Recvfrom(fd, buf, 0)
		if err == nil && time.Now().After(end) {
			err = unix.ETIME
		}
		if err != nil {
			return ids, os.NewSyscallError("read connections", err)
		}
		messages, err := syscall.ParseNetlinkMessage(buf[:n])
		if err != nil {
			return ids, os.NewSyscallError("read connections", err)
		}
		for _, m := range messages {
			switch {
			case m.Header.Type == unix.NLMSG_DONE:
				return ids, nil
			case m.Header.Type == unix.NLMSG_ERROR: // the error is about this listing, or about an earlier reset of a connection that was already closed
				if len(m.Data) >= 8+4 && binary.NativeEndian.Uint16(m.Data[8:]) == sockDiagByFamily {
					return ids, syscall.Errno(-int32(binary.NativeEndian.Uint32(m.Data)))
				}
			case m.Header.Type == sockDiagByFamily && len(m.Data) >= diagID+diagIDLen && which(source(m.Data)):
				ids = append(ids, append([]byte(nil), m.Data[diagID:diagID+diagIDLen]...))
			}
		}
	}
}

// source returns the local address and port of the connection in an inet_diag message.
func source(msg []byte) netip.AddrPort {
	return netip.AddrPortFrom(addressIn(msg[0], msg[diagSource:]), binary.BigEndian.Uint16(msg[diagID:]))
}

func addressIn(family byte, b []byte) netip.Addr {
	if family == unix.AF_INET {
		return netip.AddrFrom4([4]byte(b))
	}
	return netip.AddrFrom16([16]byte(b)).Unmap()
}

// diagRequest builds a sock_diag request for TCP connections.
func diagRequest(kind, flags uint16, family byte, states uint32, id []byte) []byte {
	b := make([]byte, 0, unix.SizeofNlMsghdr+8+diagIDLen)
	b = binary.NativeEndian.AppendUint32(b, uint32(cap(b)))
	b = binary.NativeEndian.AppendUint16(b, kind)
	b = binary.NativeEndian.AppendUint16(b, flags)
	b = append(b, make([]byte, 8)...) // sequence number and sender
	b = append(b, family, unix.IPPROTO_TCP, 0, 0)
	b = binary.NativeEndian.AppendUint32(b, states)
	return append(b, id...)
}
