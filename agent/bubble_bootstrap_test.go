package agent

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"ha/api"
	"ha/config/host"
	"ha/internal/coded"
)

//ha:file none=test idle

// addInitialHosts adds three hosts with the same join list and bootstrap_expect.
func (b *bubble) addInitialHosts() {
	for range 3 {
		b.host(hostIP(1)+":8801", hostIP(2)+":8801", hostIP(3)+":8801").cfg.BootstrapExpect = 3
	}
}

// staysWithoutCluster fails if one of the hosts is in a cluster after half a minute.
func (b *bubble) staysWithoutCluster(hosts ...*bubbleHost) {
	b.t.Helper()
	time.Sleep(30 * time.Second)
	for _, h := range hosts {
		if isClosed(h.done) || h.conn.ClusterID() != "" {
			b.t.Fatalf("%s is in cluster %q, or has ended", h.name, h.conn.ClusterID())
		}
	}
}

func TestBubbleBootstrapExpect(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		b.addInitialHosts()
		n1, n2, n3 := b.hosts[0], b.hosts[1], b.hosts[2]
		n1.start()
		n2.start()
		b.staysWithoutCluster(n1, n2)
		n3.start()
		b.within(formTimeout, "one cluster", b.oneCluster)
		was := n1.conn.ClusterID()

		// A host loses its disk while the others are down.
		n2.kill()
		n3.kill()
		n1.wipe()
		n1.start()
		b.staysWithoutCluster(n1)
		for _, h := range b.hosts[1:] {
			h.join()
			h.start()
		}
		b.within(formTimeout, "one cluster again", b.oneCluster)
		if got := n1.conn.ClusterID(); got != was {
			t.Errorf("cluster %s became %s", was, got)
		}
	})
}

// A first host without a join list that its cluster has contacted does not bootstrap another cluster,
// even after a restart during which no agent contacts it.
func TestBubbleSeenClusterIsRemembered(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		was, n1, n2, n3 := b.threeWitnesses(), b.hosts[0], b.hosts[1], b.hosts[2]
		n3.kill()
		n1.wipe()
		n1.start()
		b.staysWithoutCluster(n1)
		n2.kill()
		n1.kill()
		n1.join()
		n1.start()
		b.staysWithoutCluster(n1)
		for _, h := range b.hosts[1:] {
			h.join()
			h.start()
		}
		b.within(formTimeout, "one cluster again", b.oneCluster)
		if got := n1.conn.ClusterID(); got != was {
			t.Errorf("cluster %s became %s", was, got)
		}
	})
}

// Without bootstrap_expect, a wiped first host that no agent contacts bootstraps a second cluster. The
// members of the first cluster still start, and each cluster reports the other.
func TestBubbleTwoClustersMeet(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		b.threeWitnesses()
		time.Sleep(2 * time.Second) // until all agents have stored the member list
		n1 := b.hosts[0]
		b.hosts[1].kill()
		b.hosts[2].kill()
		n1.wipe()
		n1.start()
		b.within(formTimeout, "a second cluster", func() (bool, string) { return n1.conn.ClusterID() != "", "" })
		for _, h := range b.hosts[1:] {
			h.join()
			h.start()
		}
		time.Sleep(10 * time.Second)
		for _, h := range b.hosts {
			if isClosed(h.done) {
				b.t.Fatalf("%s has ended: %v", h.name, h.err)
			}
			b.within(formTimeout, h.name+" reports the conflict", func() (bool, string) {
				st := h.conn.Status(b.t.Context())
				critical := slices.ContainsFunc(st.Issues, func(i api.Issue) bool { return i.Code == coded.CodeTwoClusters && i.Severity == api.Critical })
				return critical && st.Health != api.HealthOK, fmt.Sprint(st.Health, st.Issues)
			})
		}
	})
}

// The commit index is saved once a second, so an agent that dies right after its bootstrap starts without a cluster.
// Its MySQL data may already be marked as that cluster's.
func TestBubbleCrashAfterBootstrap(t *testing.T) {
	t.Parallel()
	for _, expect := range []int{0, 1} {
		t.Run(fmt.Sprint("bootstrap_expect=", expect), func(t *testing.T) {
			inBubble(t, func(b *bubble) {
				n1 := b.dataHost()
				if expect > 0 {
					n1.cfg.BootstrapExpect = expect
					n1.cfg.Join = []string{hostIP(1) + ":8801"}
				}
				n1.start()
				b.within(time.Minute, "the data are marked", func() (bool, string) {
					id, _ := host.ClusterOfData(n1.cfg.MySQL.DataDir)
					return id != "", ""
				})
				was := n1.conn.ClusterID()
				n1.kill()
				n1.join()

				store, err := raftboltdb.NewBoltStore(filepath.Join(n1.cfg.DataDir, "raft.db"))
				if err != nil {
					t.Fatal(err)
				}
				if err := errors.Join(store.SetUint64([]byte("ha committed index"), 0), store.Close()); err != nil {
					t.Fatal(err)
				}
				n1.start()
				time.Sleep(30 * time.Second)
				if isClosed(n1.done) {
					t.Fatalf("the agent has ended: %v", n1.err)
				}
				if got := n1.conn.ClusterID(); got != was || !n1.writable() {
					t.Errorf("cluster %s became %q; writable: %t", was, got, n1.writable())
				}
			})
		})
	}
}
