//go:build !linux

package vip

import (
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/vishvananda/netlink"
)

// Virtual IPs need Linux. Elsewhere [Open] fails, and these stubs only let the package compile.

type kernel struct{}

func openKernel() (*kernel, error)                            { return nil, errors.ErrUnsupported }
func (*kernel) close()                                        {}
func (*kernel) checkPermission() error                        { return errors.ErrUnsupported }
func (*kernel) linkFor(Address) (link, error)                 { return link{}, errors.ErrUnsupported }
func (*kernel) mac(link) net.HardwareAddr                     { return nil }
func (*kernel) isOwn(net.HardwareAddr) bool                   { return false }
func (*kernel) addresses() ([]netlink.Addr, error)            { return nil, errors.ErrUnsupported }
func (*kernel) put(link, netip.Addr, int) error               { return errors.ErrUnsupported }
func (*kernel) remove(netlink.Addr) error                     { return errors.ErrUnsupported }
func entry(netip.Addr, int) *netlink.Addr                     { return nil }
func openSocket(int, netip.Addr) (*socket, error)             { return nil, errors.ErrUnsupported }
func wake(netip.Addr, connected) error                        { return errors.ErrUnsupported }
func resetConnections(netip.Addr, time.Duration) (int, error) { return 0, errors.ErrUnsupported }
func EndServer(netip.Addr, uint16) (int, error)               { return 0, errors.ErrUnsupported }
func ClientsOf(netip.Addr, uint16) (Clients, error)           { return nil, errors.ErrUnsupported }
