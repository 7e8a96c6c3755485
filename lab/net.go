package lab

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"runtime"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// The addresses of a lab. Each lab has its own namespaces, so all labs use the same addresses.
const (
	network = "10.77.0."
	// VIP and ReaderVIP are the virtual IPs.
	VIP       = network + "100"
	ReaderVIP = network + "101"
)

// fabric is the lab's switch: a network namespace with a bridge for each segment. It has no
// process and exists until its last handle is closed.
type fabric struct {
	ns    netns.NsHandle
	link  *netlink.Handle
	spare int // number of extra bridges created
}

// in runs do on a thread in ns, so that the sockets and processes it creates belong to ns.
func in(ns netns.NsHandle, do func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		err := netns.Set(ns)
		if err == nil {
			err = do()
		}
		done <- err
	}()
	return <-done
}

// newNS creates a network namespace.
func newNS() (ns netns.NsHandle, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		ns, err = netns.New()
	}()
	<-done
	return ns, err
}

func newFabric() (*fabric, error) {
	ns, err := newNS()
	if err != nil {
		return nil, fmt.Errorf("make a network namespace: %w", err)
	}
	link, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return nil, errors.Join(err, ns.Close())
	}
	f := &fabric{ns: ns, link: link}
	return f, f.addBridge("br0")
}

func (f *fabric) close() error {
	f.link.Close()
	return f.ns.Close()
}

func (f *fabric) addBridge(name string) error {
	no := false
	b := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: name}, MulticastSnooping: &no}
	if err := f.link.LinkAdd(b); err != nil {
		return fmt.Errorf("add bridge %s: %w", name, err)
	}
	return f.link.LinkSetUp(b)
}

// plug connects ns with a veth pair (a cable): eth0 with the address in ns, and name on the switch.
func (f *fabric) plug(name string, ns netns.NsHandle, mac net.HardwareAddr, cidr string) error {
	veth := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: name}, PeerName: "eth0", PeerHardwareAddr: mac, PeerNamespace: netlink.NsFd(ns)}
	if err := f.link.LinkAdd(veth); err != nil {
		return fmt.Errorf("add cable %s: %w", name, err)
	}
	there, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer there.Close()
	if lo, err := there.LinkByName("lo"); err != nil {
		return err
	} else if err := there.LinkSetUp(lo); err != nil {
		return err
	}
	eth, err := there.LinkByName("eth0")
	if err != nil {
		return err
	}
	addr, err := netlink.ParseAddr(cidr)
	if err != nil {
		return err
	}
	if err := there.AddrAdd(eth, addr); err != nil {
		return err
	}
	if err := there.LinkSetUp(eth); err != nil {
		return err
	}
	return f.join(name, "br0")
}

// join moves a cable to a bridge without the host noticing.
func (f *fabric) join(name, bridge string) error {
	cable, err := f.link.LinkByName(name)
	if err != nil {
		return fmt.Errorf("cable %s: %w", name, err)
	}
	b, err := f.link.LinkByName(bridge)
	if err != nil {
		return fmt.Errorf("bridge %s: %w", bridge, err)
	}
	if err := f.link.LinkSetMaster(cable, b); err != nil {
		return err
	}
	return f.link.LinkSetUp(cable)
}

// carrier sets a cable's link up or down, which the host can see.
func (f *fabric) carrier(name string, up bool) error {
	cable, err := f.link.LinkByName(name)
	if err != nil {
		return fmt.Errorf("cable %s: %w", name, err)
	}
	if up {
		return f.link.LinkSetUp(cable)
	}
	return f.link.LinkSetDown(cable)
}

// unplug removes a cable. The kernel also removes a dead host's cable, but only later.
func (f *fabric) unplug(name string) {
	if cable, err := f.link.LinkByName(name); err == nil {
		_ = f.link.LinkDel(cable)
	}
}

// Loss selects packets to drop. ARP is not affected.
type Loss struct {
	From, To string  // hosts; empty: any
	Port     int     // at either end; 0: all
	UDP      bool    // not TCP; with a port
	Share    float64 // fraction to drop, up to 1; 0 means all
}

// Lose replaces the current packet losses. Without arguments it removes them all.
func (l *Lab) Lose(losses ...Loss) error {
	for _, h := range l.Hosts {
		if h.Running() {
			if err := l.filter(h, losses); err != nil {
				return fmt.Errorf("filter of %s: %w", h.Name, err)
			}
		}
	}
	return nil
}

// filter drops at the receiver.
func (l *Lab) filter(to *Host, losses []Loss) error {
	var b strings.Builder
	b.WriteString("*filter\n:INPUT ACCEPT [0:0]\n")
	for _, loss := range losses {
		if loss.To != "" && loss.To != to.Name {
			continue
		}
		match := "-A INPUT -i eth0"
		if loss.From != "" {
			from, err := l.Host(loss.From)
			if err != nil {
				return err
			}
			match += " -s " + from.Addr
		}
		if loss.Share > 0 && loss.Share < 1 {
			match += fmt.Sprintf(" -m statistic --mode random --probability %.4f", loss.Share)
		}
		if loss.Port == 0 {
			b.WriteString(match + " -j DROP\n")
			continue
		}
		protos := []string{"udp"}
		if !loss.UDP {
			protos = append(protos, "tcp")
		}
		for _, proto := range protos {
			for _, end := range []string{"--sport", "--dport"} {
				fmt.Fprintf(&b, "%s -p %s %s %d -j DROP\n", match, proto, end, loss.Port)
			}
		}
	}
	b.WriteString("COMMIT\n")
	ns, err := to.netns()
	if err != nil {
		return err
	}
	defer ns.Close()
	return setFilter(ns, b.String())
}

// setFilter replaces the packet filter of a namespace.
func setFilter(ns netns.NsHandle, rules string) error {
	return in(ns, func() error {
		cmd := exec.Command("iptables-restore")
		cmd.Stdin = strings.NewReader(rules)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("iptables-restore: %w: %s", err, out)
		}
		return nil
	})
}

// Split partitions the network into segments of the named hosts and clients. All others stay
// in the original segment.
func (l *Lab) Split(segments ...[]string) error {
	for i, names := range segments {
		bridge := fmt.Sprintf("br%d", i+1)
		if l.net.spare <= i {
			if err := l.net.addBridge(bridge); err != nil {
				return err
			}
			l.net.spare++
		}
		for _, name := range names {
			if err := l.net.join(cable(name), bridge); err != nil {
				return err
			}
		}
	}
	return nil
}

// Isolate puts each named host in its own segment.
func (l *Lab) Isolate(names ...string) error {
	var segments [][]string
	for _, name := range names {
		segments = append(segments, []string{name})
	}
	return l.Split(segments...)
}

// Unplug takes a host's link down, which the host can see. [Lab.Heal] and Plug restore it.
func (l *Lab) Unplug(name string) error { return l.net.carrier(cable(name), false) }

// Plug undoes Unplug.
func (l *Lab) Plug(name string) error { return l.net.carrier(cable(name), true) }

// Heal undoes all network faults.
func (l *Lab) Heal() error {
	errs := []error{l.Lose()}
	for _, h := range l.Hosts {
		if h.Running() {
			errs = append(errs, h.Delay(0, 0), l.net.join(cable(h.Name), "br0"), l.Plug(h.Name))
		}
	}
	for _, r := range l.Routers {
		errs = append(errs, r.LoseFrom(), l.net.join(cable(r.Name), "br0"))
	}
	for _, c := range l.Clients {
		errs = append(errs, l.net.join(cable(c.Name), "br0"))
	}
	return errors.Join(errs...)
}

// cable returns the name of a host's interface on the switch.
func cable(name string) string { return "to-" + name }

// netns returns the host's network namespace. The caller closes it.
func (h *Host) netns() (netns.NsHandle, error) { return netns.GetFromPid(int(h.pid.Load())) }
