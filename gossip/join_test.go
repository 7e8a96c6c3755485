package gossip

import (
	"context"
	"net/netip"
	"testing"
	"time"

	"ha/internal/polltest"
)

// An agent of another cluster is found soon after its address begins to answer, although the name had another that did.
func TestSilentAddressOfANameIsRetried(t *testing.T) {
	inBubble(t, func(t *testing.T, n *memnet) {
		ours := n.host(seedA).config("a", "db:8801")
		ours.Meta.Cluster = "ours"
		ours.Lookup = func(context.Context, string, string) ([]netip.Addr, error) {
			return []netip.Addr{netip.MustParseAddrPort(seedA).Addr(), netip.MustParseAddrPort(seedB).Addr()}, nil
		}
		a := mustStart(t, ours)
		a.SetSearching(true)
		time.Sleep(5 * time.Second)
		theirs := n.host(seedB).config("b")
		theirs.Meta.Cluster = "theirs"
		mustStart(t, theirs)
		polltest.Eventually(t, 7*time.Second, "the clusters meet", func() bool { return len(a.Foreign()) == 1 })
	})
}
