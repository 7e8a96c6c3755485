package hostnames

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"time"
)

// headStart is how long one address of a name is tried before the next is tried as well (RFC 8305).
const headStart = 250 * time.Millisecond

// DialFunc opens a connection to host:port. ctx applies only to connecting.
type DialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// Dial connects to addr (host:port) at the first of the host's addresses that answers.
func (b *Book) Dial(ctx context.Context, addr string, dial DialFunc) (net.Conn, error) {
	name, port, _ := net.SplitHostPort(addr) // dial reports a malformed address
	if b == nil || !IsName(name) {
		return dial(ctx, addr)
	}
	ips, err := b.Lookup(ctx, name)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	a := b.race(ctx, name, port, ips, dial)
	return a.conn, a.err
}

// Choose returns the one IP address to give to a program that connects by itself. If the host has several, it
// prefers one at which the TCP port is open. mysqld counts that check towards max_connect_errors until a login
// succeeds, so a loop that repeats refused logins must use [Book.Dial].
func (b *Book) Choose(ctx context.Context, host, port string) (netip.Addr, error) {
	ips, err := b.Lookup(ctx, host)
	if err != nil {
		return netip.Addr{}, err
	}
	if b != nil && len(ips) > 1 {
		ctx, cancel := context.WithTimeout(ctx, time.Duration(len(ips))*headStart)
		defer cancel()
		if a := b.race(ctx, host, port, ips, dialTCP); a.err == nil {
			return a.ip, a.conn.Close()
		}
	}
	return ips[0], nil
}

func dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

type attempt struct {
	ip   netip.Addr
	conn net.Conn
	err  error
}

// race returns the first attempt that succeeds, or else the first error.
func (b *Book) race(ctx context.Context, name, port string, ips []netip.Addr, dial DialFunc) attempt {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ended, decided := make(chan attempt), make(chan struct{})
	defer close(decided)
	try := func(ip netip.Addr) {
		conn, err := dial(ctx, net.JoinHostPort(ip.String(), port))
		select {
		case ended <- attempt{ip, conn, err}:
		case <-decided:
			if err == nil {
				_ = conn.Close()
			}
		}
	}
	var first error
	for started, failed := 0, 0; failed < len(ips); {
		var next <-chan time.Time
		if started < len(ips) {
			go try(ips[started])
			started, next = started+1, time.After(headStart)
		}
		select {
		case <-next:
		case a := <-ended:
			if a.err == nil {
				b.mu.Lock()
				b.entry(name).reached = a.ip
				b.mu.Unlock()
				return a
			}
			failed, first = failed+1, cmp.Or(first, a.err)
		}
	}
	return attempt{err: first}
}
