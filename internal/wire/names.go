package wire

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"ha/internal/wait"
)

const (
	nameTimeout     = 5 * time.Minute // how long a host waits for its own name
	nameRetry       = 500 * time.Millisecond
	lookupTimeout   = 300 * time.Millisecond // how long DNS may take if there is a fallback
	nameLogInterval = 10 * time.Second
)

// Resolver resolves host names. A [Network] that has its own names implements it.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// Resolver returns the resolver of the identity's network.
func (id *Identity) Resolver() Resolver {
	if r, ok := id.network().(Resolver); ok {
		return r
	}
	return net.DefaultResolver
}

// SetDNSFallback names a source of IP addresses for the times when DNS fails or is slow. Without one, an outage of DNS
// during an election would cost the primary its lease. It must be called before the first connection.
func (id *Identity) SetDNSFallback(lookUp func(addr string) (netip.AddrPort, bool)) {
	id.fallback = lookUp
}

// connect opens a TCP connection.
func (id *Identity) connect(ctx context.Context, addr string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(addr)
	if id.fallback == nil || net.ParseIP(host) != nil {
		return id.network().Dial(ctx, addr)
	}
	if known, ok := id.fallback(addr); ok && !HostMoved(ctx, id.Resolver(), host, known.Addr()) {
		addr = known.String()
	}
	return id.network().Dial(ctx, addr)
}

// HostMoved reports whether DNS answers quickly, and no longer lists the known address for host.
func HostMoved(ctx context.Context, r Resolver, host string, known netip.Addr) bool {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := r.LookupNetIP(ctx, "ip", host)
	return err == nil && !slices.ContainsFunc(ips, func(ip netip.Addr) bool { return ip.Unmap() == known.Unmap() })
}

// AwaitOwnName waits until host resolves to an address that this host can listen on. The name of a new container
// can be missing from DNS for a while, or still have its previous address. For an IP address it returns at once.
func AwaitOwnName(ctx context.Context, host string, log *slog.Logger) error {
	if _, err := netip.ParseAddr(host); err == nil || host == "" || host == "*" {
		return nil
	}
	var logged time.Time
	for began := time.Now(); ; {
		probe, err := new(net.ListenConfig).ListenPacket(ctx, "udp", net.JoinHostPort(host, "0"))
		if err == nil {
			return probe.Close()
		}
		if _, isDNS := errors.AsType[*net.DNSError](err); !isDNS && !errors.Is(err, syscall.EADDRNOTAVAIL) {
			return err
		}
		if time.Since(began) > nameTimeout {
			return fmt.Errorf("%s did not resolve to an address of this host within %s (%w): correct the name or its DNS record", host, nameTimeout, err)
		}
		if time.Since(logged) > nameLogInterval {
			logged = time.Now()
			log.Warn("waiting for the name to resolve to an address of this host", "name", host, "err", err)
		}
		if err := wait.For(ctx, nameRetry); err != nil {
			return err
		}
	}
}
