package wire

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"syscall"
	"time"

	"ha/internal/wait"
)

const (
	nameTimeout     = 5 * time.Minute // how long a host waits for its own name
	nameRetry       = 500 * time.Millisecond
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
