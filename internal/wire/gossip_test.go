package wire_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"ha/gossip"
	"ha/internal/polltest"
	"ha/internal/wire"
)

func startGossip(t *testing.T, secret, name string, seeds ...string) (*gossip.Gossip, string) {
	t.Helper()
	keys := wire.DeriveKeys(secret)
	id, err := wire.NewIdentity(keys, name)
	if err != nil {
		t.Fatal(err)
	}
	s, err := wire.Listen(t.Context(), "127.0.0.1:0", id, slog.New(slog.NewTextHandler(io.Discard, nil)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	addr := s.Addr().String()
	g, err := gossip.Start(gossip.Config{
		Meta:      gossip.Meta{ID: name, Addr: addr},
		Advertise: netip.MustParseAddrPort(addr),
		Packets:   s.Packets(),
		Streams:   s.Gossip(),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return wire.Dial(ctx, addr, wire.ProtoGossip, id)
		},
		Key:   keys.GossipKey(),
		Seeds: func() []string { return seeds },
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Stop() })
	return g, addr
}

// Gossip works over the agent's port with TLS streams and UDP packets, and detects a wrong secret.
func TestGossipOverTheWire(t *testing.T) {
	t.Parallel()
	// Run last. memberlist does not end a probe that is under way: that waits up to 2 s for its answer.
	t.Cleanup(func() {
		polltest.Eventually(t, 20*time.Second, "the last probe ends", func() bool {
			stacks := make([]byte, 8<<20)
			return !bytes.Contains(stacks[:runtime.Stack(stacks, true)], []byte("hashicorp/memberlist."))
		})
	})
	a, seed := startGossip(t, "right", "a")
	b, _ := startGossip(t, "right", "b", seed)
	c, _ := startGossip(t, "right", "c", seed)
	all := []*gossip.Gossip{a, b, c}
	alive := func(want int) func() bool {
		return func() bool {
			for _, g := range all {
				n := 0
				for _, p := range g.Peers() {
					if p.Alive {
						n++
					}
				}
				if n != want {
					return false
				}
			}
			return true
		}
	}
	polltest.Eventually(t, 20*time.Second, "three see each other", alive(2))
	foreign, _ := startGossip(t, "wrong", "d")
	if err := foreign.Join(t.Context(), seed); !errors.Is(err, wire.ErrWrongSecret) {
		t.Errorf("Join with another secret: %v", err)
	}
	if err := c.Stop(); err != nil {
		t.Error(err)
	}
	all = all[:2]
	start := time.Now()
	polltest.Eventually(t, 20*time.Second, "c is dead", alive(1))
	t.Logf("noticed after %v", time.Since(start).Round(time.Millisecond))
}
