// Package hosts builds networks and hosts from Linux namespaces. It needs root.
//
// Start with [NewNetwork]. On a network, [Network.Connect] adds an address from which this process dials,
// [Network.Boot] adds a host with its own files and a shell, and [Network.Start] adds one that runs the caller's init
// process. Package hoststest adapts hosts to tests.
//
// No packet leaves a network, so all networks can use the same addresses. The kernel frees every namespace, mount and
// host when this process exits, for whatever reason.
package hosts

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// MainBridge is the bridge that every cable joins at first.
const MainBridge = "br0"

// Cable returns the name of an endpoint's interface on the switch. On the endpoint, the interface is eth0.
func Cable(name string) string { return "to-" + name }

// Namespace is a network namespace. It exists until it is closed and its last process has exited.
type Namespace struct{ file *os.File }

// onThread runs do on a thread that ends afterwards, so do may change the thread's namespaces.
func onThread(do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		done <- do()
	}()
	return <-done
}

func newNamespace() (ns Namespace, err error) {
	err = onThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("create a network namespace: %w", err)
		}
		ns.file, err = os.Open("/proc/thread-self/ns/net")
		return err
	})
	return ns, err
}

// Attach moves the calling goroutine into the namespace for the rest of its life. The sockets and processes that it
// creates from then on belong to the namespace.
func (ns Namespace) Attach() error {
	runtime.LockOSThread()
	file, err := ns.file.SyscallConn() // unlike Fd, it is safe against a concurrent Close
	if err != nil {
		return err
	}
	if closed := file.Control(func(fd uintptr) { err = unix.Setns(int(fd), unix.CLONE_NEWNET) }); closed != nil {
		return closed
	}
	return err
}

// Do runs do on a new goroutine that is attached to the namespace, and waits for it.
func (ns Namespace) Do(do func() error) error {
	return onThread(func() error {
		if err := ns.Attach(); err != nil {
			return err
		}
		return do()
	})
}

// onLink runs do in the namespace, on one of its interfaces.
func (ns Namespace) onLink(name string, do func(netlink.Link) error) error {
	return ns.Do(func() error {
		link, err := netlink.LinkByName(name)
		if err == nil {
			err = do(link)
		}
		if err != nil {
			return fmt.Errorf("interface %s: %w", name, err)
		}
		return nil
	})
}

// Enter returns a command line that opens a shell in the namespace.
func (ns Namespace) Enter() string {
	return fmt.Sprintf("nsenter --net=/proc/%d/fd/%d bash", os.Getpid(), ns.file.Fd())
}

// Close releases the namespace.
func (ns Namespace) Close() error { return ns.file.Close() }

// Network is a switch: a namespace with a bridge for each segment.
type Network struct{ Namespace }

// NewNetwork creates a network with one segment, [MainBridge].
func NewNetwork() (*Network, error) {
	ns, err := newNamespace()
	if err != nil {
		return nil, err
	}
	n := &Network{ns}
	if err := n.AddBridge(MainBridge); err != nil {
		return nil, errors.Join(err, n.Close())
	}
	return n, nil
}

// AddBridge adds a segment.
func (n *Network) AddBridge(name string) error {
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}, MulticastSnooping: new(bool)}
	if err := n.Do(func() error { return netlink.LinkAdd(bridge) }); err != nil {
		return fmt.Errorf("add bridge %s: %w", name, err)
	}
	return n.SetCarrier(name, true)
}

// Join moves an interface of the switch to a bridge and sets it up. The host does not notice the move.
func (n *Network) Join(name, bridge string) error {
	return n.onLink(name, func(link netlink.Link) error {
		if err := netlink.LinkSetMaster(link, &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: bridge}}); err != nil {
			return fmt.Errorf("join bridge %s: %w", bridge, err)
		}
		return netlink.LinkSetUp(link)
	})
}

// SetCarrier sets an interface of the switch up or down, which the host at its other end can see.
func (n *Network) SetCarrier(name string, up bool) error {
	if up {
		return n.onLink(name, netlink.LinkSetUp)
	}
	return n.onLink(name, netlink.LinkSetDown)
}

// Remove removes an interface of the switch, if it exists.
func (n *Network) Remove(name string) { _ = n.onLink(name, netlink.LinkDel) }

// Endpoint is a namespace with a cable to a network, and with its own routes and ARP cache.
type Endpoint struct {
	Namespace
	Name string
	Addr string // IPv4, in a /24
}

// Connect adds an endpoint that has no processes or files of its own.
func (n *Network) Connect(name, addr string) (*Endpoint, error) {
	ns, err := newNamespace()
	if err != nil {
		return nil, err
	}
	e := &Endpoint{ns, name, addr}
	if err := n.plug(e); err != nil {
		return nil, errors.Join(err, e.Close())
	}
	return e, nil
}

func (n *Network) plug(e *Endpoint) error {
	ip := net.ParseIP(e.Addr).To4()
	if ip == nil {
		return fmt.Errorf("invalid IPv4 address %q", e.Addr)
	}
	cable := &netlink.Veth{
		LinkAttrs: netlink.LinkAttrs{Name: Cable(e.Name)}, PeerName: "eth0", PeerNamespace: netlink.NsFd(e.file.Fd()),
		PeerHardwareAddr: net.HardwareAddr{2, 0, 0, 0, 0, ip[3]}, // the same after a reboot
	}
	if err := n.Do(func() error { return netlink.LinkAdd(cable) }); err != nil {
		return fmt.Errorf("add the cable of %s: %w", e.Name, err)
	}
	return errors.Join(e.onLink("lo", netlink.LinkSetUp), e.AddAddress("eth0", e.Addr+"/24"), n.Join(cable.Name, MainBridge))
}

// AddAddress adds an address in CIDR notation to an interface, and sets the interface up.
func (e *Endpoint) AddAddress(name, cidr string) error {
	addr, err := netlink.ParseAddr(cidr)
	if err != nil {
		return err
	}
	return e.onLink(name, func(link netlink.Link) error {
		return errors.Join(netlink.AddrAdd(link, addr), netlink.LinkSetUp(link))
	})
}

// Addresses returns the IPv4 addresses of all interfaces.
func (e *Endpoint) Addresses() (all []string, err error) {
	err = e.Do(func() error {
		list, err := netlink.AddrList(nil, netlink.FAMILY_V4)
		for _, a := range list {
			all = append(all, a.IP.String())
		}
		return err
	})
	return all, err
}

// Dial opens a TCP connection from the endpoint, without keepalives. addr must not be a host name.
func (e *Endpoint) Dial(ctx context.Context, addr string) (conn net.Conn, err error) {
	err = e.Do(func() error {
		conn, err = (&net.Dialer{KeepAlive: -1}).DialContext(ctx, "tcp", addr)
		return err
	})
	return conn, err
}
