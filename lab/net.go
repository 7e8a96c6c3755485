package lab

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"

	"ha/lab/hosts"
)

// The addresses of a lab. Each lab has its own namespaces, so all labs use the same addresses.
const (
	network = "10.77.0."
	// VIP and ReaderVIP are the virtual IPs.
	VIP       = network + "100"
	ReaderVIP = network + "101"
)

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
	return setFilter(to.machine.Load().Endpoint, b.String())
}

// setFilter replaces the packet filter of an endpoint.
func setFilter(e *hosts.Endpoint, rules string) error {
	return e.Do(func() error {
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
		if l.segments <= i {
			if err := l.net.AddBridge(bridge); err != nil {
				return err
			}
			l.segments++
		}
		for _, name := range names {
			if err := l.net.Join(hosts.Cable(name), bridge); err != nil {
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
func (l *Lab) Unplug(name string) error { return l.net.SetCarrier(hosts.Cable(name), false) }

// Plug undoes Unplug.
func (l *Lab) Plug(name string) error { return l.net.SetCarrier(hosts.Cable(name), true) }

// Heal undoes all network faults.
func (l *Lab) Heal() error {
	errs := []error{l.Lose()}
	for _, h := range l.Hosts {
		if h.Running() {
			errs = append(errs, h.Delay(0, 0), l.net.Join(hosts.Cable(h.Name), hosts.MainBridge), l.Plug(h.Name))
		}
	}
	for _, r := range l.Routers {
		errs = append(errs, r.LoseFrom(), l.net.Join(hosts.Cable(r.Name), hosts.MainBridge))
	}
	for _, c := range l.Clients {
		errs = append(errs, l.net.Join(hosts.Cable(c.Name), hosts.MainBridge))
	}
	return errors.Join(errs...)
}
