package vip

import (
	"encoding/binary"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

func openSocket(index int, addr netip.Addr) (*socket, error) {
	// With protocol 0 the socket receives nothing until it is bound, so no frame arrives before the filter is set.
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, os.NewSyscallError("open packet socket", err)
	}
	program := claims(addr)
	err = unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
		&unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]})
	kind := uint16(etherARP)
	if addr.Is6() {
		kind = etherIPv6
	}
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: bigEndian(kind), Ifindex: index})
	}
	if err != nil {
		_ = unix.Close(fd)
		return nil, os.NewSyscallError("prepare packet socket", err)
	}
	return &socket{fd}, nil
}

// claims returns a BPF program that accepts only claims to addr: ARP frames with addr as
// the sender, or neighbour advertisements for it that no router forwarded.
func claims(addr netip.Addr) []unix.SockFilter {
	const loadByte, loadWord = unix.BPF_LD | unix.BPF_B | unix.BPF_ABS, unix.BPF_LD | unix.BPF_W | unix.BPF_ABS
	var program []unix.SockFilter
	want := func(load uint16, offset, value uint32) {
		program = append(program, unix.SockFilter{Code: load, K: offset},
			unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: value})
	}
	words, at := addr.AsSlice(), uint32(arpSenderIP)
	if addr.Is6() {
		want(loadByte, etherLen+6, nextICMPv6)
		want(loadByte, hopLimit, fromLink)
		want(loadByte, naType, advertisement)
		at = naTarget
	}
	for i := 0; i < len(words); i += 4 {
		want(loadWord, at+uint32(i), binary.BigEndian.Uint32(words[i:]))
	}
	n := len(program)
	for i := 1; i < n; i += 2 { // make each failed comparison jump to the last instruction, which drops the frame
		program[i].Jf = uint8(n - i)
	}
	return append(program, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K, K: 128}, unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K})
}

// bigEndian converts n to network byte order, like htons.
func bigEndian(n uint16) uint16 {
	return binary.NativeEndian.Uint16(binary.BigEndian.AppendUint16(nil, n))
}
