package vip

import (
	"fmt"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"
)

// socket sends frames on one link and receives those that claim one address. The
// kernel filters out the rest, so that other traffic does not wake an idle agent.
type socket struct{ fd int }

func (s *socket) close() { _ = unix.Close(s.fd) }

func (s *socket) send(frame []byte) error {
	if _, err := unix.Write(s.fd, frame); err != nil {
		return fmt.Errorf("send frame: %w", err)
	}
	return nil
}

// claimants returns the link-layer addresses that have claimed addr since the last
// call. It does not wait.
func (s *socket) claimants(addr netip.Addr) []net.HardwareAddr {
	var out []net.HardwareAddr
	var frame [128]byte
	for range 64 { // a flood must not keep the caller here
		n, err := unix.Read(s.fd, frame[:])
		if err != nil {
			break // nothing there, or the link is down
		}
		if mac, ok := claimant(frame[:n], addr); ok {
			out = append(out, append(net.HardwareAddr(nil), mac...))
		}
	}
	return out
}
