package hostnames

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var quiet = slog.New(slog.DiscardHandler)

// dns gives all names the same addresses, and is silent without any.
type dns struct{ ips atomic.Pointer[[]string] }

func (d *dns) set(ips ...string) *dns { d.ips.Store(&ips); return d }

func (d *dns) LookupNetIP(ctx context.Context, _, _ string) (all []netip.Addr, err error) {
	for _, ip := range *d.ips.Load() {
		all = append(all, netip.MustParseAddr(ip))
	}
	if all == nil {
		<-ctx.Done()
	}
	return all, ctx.Err()
}

// reaches checks that db is reached in time at ip, while all other addresses are silent.
func reaches(t *testing.T, b *Book, ip string, within time.Duration) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), within+time.Millisecond)
	defer cancel()
	_, err := b.Dial(ctx, "db:1", func(ctx context.Context, addr string) (net.Conn, error) {
		if addr != ip+":1" {
			<-ctx.Done()
		}
		conn, _ := net.Pipe()
		return conn, ctx.Err()
	})
	if err != nil {
		t.Errorf("db is not reached at %s within %s: %v; known: %v", ip, within, err, b.Known("db"))
	}
}

func TestOutage(t *testing.T) {
	file := filepath.Join(t.TempDir(), File)
	if err := os.WriteFile(file, []byte(`{"db":["dam`), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(2 * lookupTimeout) // until the last lookup has ended
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		d := new(dns).set("10.0.0.1")
		b := New(d, file, quiet)
		go b.Run(ctx, func() []string { return []string{"db:1"} })
		time.Sleep(time.Second)

		d.set() // before the name was ever used
		time.Sleep(2 * forgetAfter)
		reaches(t, b, "10.0.0.1", 0)
		reaches(t, New(d, file, quiet), "10.0.0.1", maxWait)
		if _, err := b.Lookup(ctx, "other"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("an unknown name: %v", err)
		}

		b.Suggest("db", netip.MustParseAddr("10.0.0.2")) // the host moves during the outage
		reaches(t, b, "10.0.0.2", headStart)
		reaches(t, b, "10.0.0.2", 0)

		d.set("10.0.0.3")
		reaches(t, New(d, file, quiet), "10.0.0.3", 0) // a new process prefers DNS to its file
		time.Sleep(lookupTimeout + refreshInterval)
		reaches(t, b, "10.0.0.3", 0)
		if known := b.Known("db"); len(known) != 1 {
			t.Errorf("outdated addresses remain: %v", known)
		}
	})
}

func TestSeveralAddresses(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.3:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	b := New(new(dns).set("127.0.0.2", "127.0.0.3"), "", quiet)
	if ip, err := b.Choose(t.Context(), "db", port); ip.String() != "127.0.0.3" || err != nil {
		t.Errorf("Choose = %v, %v", ip, err)
	}
	b = New(new(dns).set("10.255.255.1", "127.0.0.2"), "", quiet)
	if ip, err := b.AwaitLocal(t.Context(), "db", quiet); ip != "127.0.0.2" || err != nil {
		t.Errorf("AwaitLocal = %v, %v", ip, err)
	}
}

func TestRejectedAddressIsTriedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(new(dns).set("10.0.0.1", "10.0.0.2"), "", quiet)
		reaches(t, b, "10.0.0.1", 0)
		if !b.Reject("db:1", &net.TCPAddr{IP: net.ParseIP("10.0.0.1"), Port: 1}) {
			t.Error("no other address is left")
		}
		time.Sleep(time.Second) // the same answer of DNS changes nothing
		reaches(t, b, "10.0.0.1", headStart)
		reaches(t, b, "10.0.0.2", 0)
		if b.Reject("db:1", &net.TCPAddr{IP: net.ParseIP("10.0.0.2"), Port: 1}) {
			t.Error("an address is left after both were rejected")
		}
		reaches(t, b, "10.0.0.1", 0)
	})
}
