package proxy

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"ha/internal/wire"
)

// dialer connects to servers. While DNS fails, it uses the IP address at which a server was last reached.
type dialer struct {
	resolver *net.Resolver // nil selects the default
	last     sync.Map      // from name:port to netip.AddrPort
}

func (d *dialer) dial(ctx context.Context, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address)
	to := address
	if last, known := d.last.Load(address); known && !wire.HostMoved(ctx, d.resolver, host, last.(netip.AddrPort).Addr()) {
		to = last.(netip.AddrPort).String()
	}
	tcp := net.Dialer{Resolver: d.resolver, Timeout: dialTimeout, KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}}
	conn, err := tcp.DialContext(ctx, "tcp", to)
	if err != nil {
		d.last.Delete(address) // the next attempt waits for DNS
		return nil, err
	}
	if net.ParseIP(host) == nil {
		d.last.Store(address, conn.RemoteAddr().(*net.TCPAddr).AddrPort())
	}
	return conn, nil
}
