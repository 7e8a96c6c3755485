package vip

import (
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// socket sends frames on one interface, and receives the frames in which other hosts claim one virtual IP.
// The kernel filters out all other frames, so that they do not wake an idle agent.
type socket struct{ fd int }

func (s *socket) close() { _ = unix.Close(s.fd) }

func (s *socket) send(frame []byte) error {
	if _, err := unix.Write(s.fd, frame); err != nil {
		return fmt.Errorf("send frame: %w", err)
	}
	return nil
}

// discard drops the frames that are waiting. It does not block.
func (s *socket) discard() {
	var frame [128]byte
	for range 1024 { // more than a receive buffer of the default size holds
		if _, err := unix.Read(s.fd, frame[:]); err != nil {
			return
		}
	}
}

// claimants returns the MAC addresses of the hosts that have claimed addr since the last call. It does not block.
func (s *socket) claimants(addr netip.Addr) []net.HardwareAddr {
	var out []net.HardwareAddr
	var frame [128]byte
	for range 64 { // read a limited number of frames, so that a flood cannot block the caller
		n, err := unix.Read(s.fd, frame[:])
		if err != nil {
			break // no more frames are waiting, or the interface is down
		}
		if mac, ok := claimant(frame[:n], addr); ok {
			out = append(out, append(net.HardwareAddr(nil), mac...))
		}
	}
	return out
}
