// Package wiretest is an in-memory network for tests in synctest bubbles. No call
// blocks on anything outside the bubble, and only partitions and deadlines take time.
//
// A partition causes no errors: packets are lost, stream data and closes arrive
// after it heals, and dials wait.
package wiretest

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
)

// Network connects hosts, which are named by their IP addresses.
type Network struct {
	mu      sync.Mutex
	cut     func(from, to string) bool
	changed chan struct{} // closed and replaced at each partition, heal, bind or close
	names   map[string]string
	ports   uint16 // how many were selected
	socks   map[string]*socket
	conns   map[*conn]struct{} // open, or with data in flight
}

// New returns a network without partitions.
func New() *Network {
	return &Network{changed: make(chan struct{}), names: map[string]string{}, socks: map[string]*socket{}, conns: map[*conn]struct{}{}}
}

// Cut sets which pairs of hosts are partitioned; nil heals the network.
func (n *Network) Cut(cut func(from, to string) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cut = cut
	for c := range n.conns {
		if !n.isCut(c.host, c.peer.host) {
			c.deliver()
		}
	}
	n.notify()
}

// Isolate cuts these hosts off from all others, both ways.
func (n *Network) Isolate(hosts ...string) {
	in := func(h string) bool { return slices.Contains(hosts, h) }
	n.Cut(func(from, to string) bool { return in(from) != in(to) })
}

// Reaches reports whether traffic from one host arrives at another.
func (n *Network) Reaches(from, to string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.isCut(from, to)
}

// Changed returns a channel that is closed at the next partition, heal, bind or close.
func (n *Network) Changed() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.changed
}

func (n *Network) isCut(from, to string) bool { return from != to && n.cut != nil && n.cut(from, to) }

func (n *Network) notify() {
	close(n.changed)
	n.changed = make(chan struct{})
}

// Process is a simulated process on a host. It owns its sockets and connections until it is killed.
type Process struct {
	net  *Network
	host string

	dead  bool // this and the following fields are guarded by the network's lock
	socks []*socket
	conns map[*conn]struct{}
	done  chan struct{}
}

// Process starts a process on a host.
func (n *Network) Process(host string) *Process {
	return &Process{net: n, host: host, conns: map[*conn]struct{}{}, done: make(chan struct{})}
}

// Dead is closed when the process is killed.
func (p *Process) Dead() <-chan struct{} { return p.done }

// Kill closes all of the process's sockets at once and prevents new ones.
func (p *Process) Kill() {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	if p.dead {
		return
	}
	p.dead = true
	close(p.done)
	for _, s := range p.socks {
		s.close()
	}
	for c := range p.conns {
		c.close(true)
	}
	p.net.notify()
}

// Listen binds host:port for connections and for packets. Port 0 selects a free one.
func (p *Process) Listen(_ context.Context, addr string) (net.Listener, net.PacketConn, error) {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, nil, err
	}
	n := p.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.dead {
		return nil, nil, errDead("listen", addr)
	}
	if at.Port() == 0 {
		n.ports++
		at = netip.AddrPortFrom(at.Addr(), firstFreePort+n.ports)
	}
	addr = net.JoinHostPort(p.reach(at.Addr()), strconv.Itoa(int(at.Port())))
	if n.socks[addr] != nil {
		return nil, nil, &net.OpError{Op: "listen", Net: "tcp", Err: syscall.EADDRINUSE}
	}
	s := &socket{p: p, addr: addr, at: at, queue: make(chan *conn, 128), packets: make(chan packet, 256), done: make(chan struct{}), deadline: newDeadline()}
	n.socks[addr] = s
	p.socks = append(p.socks, s)
	n.notify()
	return listener{s}, packetConn{s}, nil
}

// firstFreePort is where the ports begin that [Process.Listen] selects.
const firstFreePort = 20000

// reach returns the host that an address means for this process.
func (p *Process) reach(ip netip.Addr) string {
	if ip.IsLoopback() {
		return p.host
	}
	return ip.String()
}

// Dial connects to host:port. It is refused without a listener, and waits during a partition.
func (p *Process) Dial(ctx context.Context, addr string) (net.Conn, error) {
	name, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	ips, err := p.LookupNetIP(ctx, "ip", name)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	host := p.reach(ips[0])
	addr = net.JoinHostPort(host, port)
	n := p.net
	for {
		n.mu.Lock()
		switch s := n.socks[addr]; {
		case p.dead:
			n.mu.Unlock()
			return nil, errDead("dial", addr)
		case n.isCut(p.host, host) || n.isCut(host, p.host):
		case s == nil || len(s.queue) == cap(s.queue):
			n.mu.Unlock()
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errAt{addr, syscall.ECONNREFUSED}}
		default:
			a, b := n.pair(p, s)
			s.queue <- b
			n.mu.Unlock()
			return a, nil
		}
		changed := n.changed
		n.mu.Unlock()
		select {
		case <-changed:
		case <-p.done:
		case <-ctx.Done():
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errAt{addr, ctx.Err()}}
		}
	}
}

// errAt names the address, as a real connection's error does.
type errAt struct {
	addr string
	err  error
}

func (e errAt) Error() string { return e.addr + ": " + e.err.Error() }
func (e errAt) Unwrap() error { return e.err }

func errDead(op, addr string) error {
	return &net.OpError{Op: op, Net: "tcp", Err: errAt{addr, errors.New("this process is dead")}}
}

// socket is a bound port, TCP and UDP.
type socket struct {
	p        *Process
	addr     string
	at       netip.AddrPort
	queue    chan *conn
	packets  chan packet
	done     chan struct{} // closed when the listener or the packet connection is closed
	closed   bool
	deadline deadline
}

type packet struct {
	from netip.AddrPort
	b    []byte
}

// close unbinds the port and resets the connections that were not yet accepted. The caller holds the network's lock.
func (s *socket) close() {
	if s.closed {
		return
	}
	s.closed = true
	close(s.done)
	if s.p.net.socks[s.addr] == s {
		delete(s.p.net.socks, s.addr)
	}
	for len(s.queue) > 0 {
		(<-s.queue).close(true)
	}
}

type listener struct{ *socket }

func (l listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.queue:
		return c, nil
	case <-l.done:
		return nil, net.ErrClosed
	}
}

func (l listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.at) }

func (l listener) Close() error {
	l.p.net.mu.Lock()
	defer l.p.net.mu.Unlock()
	l.close()
	return nil
}

type packetConn struct{ *socket }

func (c packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case <-c.done:
		return 0, nil, net.ErrClosed
	default:
	}
	select {
	case p := <-c.packets:
		return copy(b, p.b), net.UDPAddrFromAddrPort(p.from), nil
	case <-c.deadline.wait():
		return 0, nil, errTimeout
	case <-c.done:
		return 0, nil, net.ErrClosed
	}
}

func (c packetConn) WriteTo(b []byte, to net.Addr) (int, error) {
	n := c.p.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if c.closed {
		return 0, net.ErrClosed
	}
	host, _, err := net.SplitHostPort(to.String())
	if err != nil {
		return 0, err
	}
	if peer := n.socks[to.String()]; peer != nil && !n.isCut(c.p.host, host) {
		select {
		case peer.packets <- packet{c.at, []byte(strings.Clone(string(b)))}:
		default: // the receive queue is full, so the packet is dropped
		}
	}
	return len(b), nil
}

func (c packetConn) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(c.at) }
func (c packetConn) Close() error        { return listener(c).Close() }
