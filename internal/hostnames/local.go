package hostnames

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"ha/internal/wait"
)

const (
	localTimeout     = 5 * time.Minute // how long a host waits for its own name
	localLogInterval = 10 * time.Second
)

// Local returns the addresses of a name on which this host can listen, IPv4 first. It fails if there is none.
func (b *Book) Local(ctx context.Context, name string) (local []string, err error) {
	ips, err := b.Lookup(ctx, name)
	slices.SortFunc(ips, netip.Addr.Compare)
	for _, ip := range ips {
		probe, failed := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, 0)))
		if err = errors.Join(err, failed); failed == nil {
			_ = probe.Close()
			local = append(local, ip.String())
		}
	}
	if len(local) == 0 {
		return nil, err
	}
	return local, nil
}

// AwaitLocal waits until host has an address that this host can listen on, and returns it. The name of a new container
// can be missing from DNS for a while, or still have its previous address. Anything but a name is returned at once.
func (b *Book) AwaitLocal(ctx context.Context, host string, log *slog.Logger) (string, error) {
	if !IsName(host) {
		return host, nil
	}
	var logged time.Time
	for began := time.Now(); ; {
		local, err := b.Local(ctx, host)
		if err == nil {
			return local[0], nil
		}
		if time.Since(began) > localTimeout {
			return "", fmt.Errorf("%s did not resolve to an address of this host within %s (%w): correct the name or its DNS record", host, localTimeout, err)
		}
		if time.Since(logged) > localLogInterval {
			logged = time.Now()
			log.Warn("waiting for the name to resolve to an address of this host", "name", host, "err", err)
		}
		if err := wait.For(ctx, minAge); err != nil {
			return "", err
		}
	}
}
