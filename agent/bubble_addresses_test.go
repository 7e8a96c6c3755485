package agent

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/internal/wire"
)

//ha:file none=test idle

// startNamedHosts starts three witnesses that know each other only by name. No name resolves yet.
func (b *bubble) startNamedHosts() {
	for range 3 {
		h := b.host("n1", "n2", "n3")
		h.cfg.Advertise, h.cfg.BootstrapExpect = h.name, 3
		h.start()
	}
}

func (b *bubble) publishNames() {
	for _, h := range b.hosts {
		b.net.SetName(h.name, h.ip)
	}
}

// restartAt stops all agents, and starts them at the addresses with the given numbers.
func (b *bubble) restartAt(numbers ...int) {
	time.Sleep(2 * time.Second) // until all agents have stored the member list
	for _, h := range b.hosts {
		h.kill()
	}
	for i, h := range b.hosts {
		h.join()
		h.ip = hostIP(numbers[i])
		h.cfg.Listen = h.ip + ":8801"
		h.start()
	}
}

// allReachable reports whether the hosts form one cluster, in which gossip and the recorded addresses lead to every agent.
func (b *bubble) allReachable() (bool, string) {
	if ok, seen := b.oneCluster(); !ok {
		return false, seen
	}
	for _, h := range b.hosts {
		for _, m := range h.conn.CachedState().Members {
			if p, _ := h.conn.Gossip().Peer(string(m.ID)); m.ID != h.env.ID && (!p.Alive || time.Since(p.Since) < 6*time.Second) {
				return false, h.name + " has no steady gossip with " + m.Name
			}
			if p, err := rpc.CallWithin[api.Ping](b.t.Context(), time.Second, h.env.HTTP, m.Address, api.PathPing, nil); p.Node != m.ID {
				return false, fmt.Sprintf("%s calls %s and reaches %q: %v", h.name, m.Name, p.Name, err)
			}
		}
	}
	return true, ""
}

func TestBubbleNamesResolveLate(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		b.startNamedHosts()
		b.staysWithoutCluster(b.hosts...)
		b.publishNames()
		b.within(time.Minute, "one cluster", b.allReachable)

		for _, h := range b.hosts {
			b.net.SetName(h.name, "")
		}
		for _, h := range b.hosts {
			h.env.HTTP.CloseIdleConnections()
		}
		b.within(10*time.Second, "new connections without DNS", b.allReachable)

		b.restartAt(4, 5, 6)
		time.Sleep(10 * time.Second)
		b.publishNames()
		b.within(time.Minute, "the cluster at new addresses", b.allReachable)

		b.restartAt(5, 6, 4) // every name now leads to the wrong agent
		time.Sleep(10 * time.Second)
		if _, err := rpc.Call[api.Self](b.t.Context(), b.hosts[0].env.HTTP, "n3:8801", api.PathSelf, nil); !errors.Is(err, wire.ErrOtherNode) {
			b.t.Errorf("a request for n3 that n2 has answered returned %v", err)
		}
		b.publishNames()
		b.within(time.Minute, "the cluster at exchanged addresses", b.allReachable)
	})
}

// Agents that advertise IP addresses find each other through the join list.
func TestBubbleAllAdvertisedAddressesChange(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		for range 3 {
			h := b.host("n1", "n2", "n3")
			h.cfg.BootstrapExpect = 3
			h.start()
		}
		b.publishNames()
		b.within(time.Minute, "one cluster", b.oneCluster)
		for _, numbers := range [][]int{{4, 5, 6}, {5, 6, 4}, {2, 3, 1}} {
			b.restartAt(numbers...)
			b.publishNames()
			b.within(time.Minute, fmt.Sprint("the cluster at ", numbers), b.allReachable)
		}
		// Raft's configuration still has n1's present address for n2.
		b.hosts[0].wipe()
		b.hosts[0].start()
		b.within(time.Minute, "n1 is replaced", b.allReachable)
	})
}

// Two empty hosts are a majority of the join list, but must not create a cluster.
func TestBubbleTwoEmptyReplacements(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		b.startNamedHosts()
		b.publishNames()
		b.within(time.Minute, "one cluster", b.allReachable)
		n1, n2, n3 := b.hosts[0], b.hosts[1], b.hosts[2]
		n3.kill()
		n1.wipe()
		n2.wipe()
		n1.start()
		n2.start()
		for _, ip := range []string{"", n2.ip, n3.ip} {
			b.net.SetName("n3", ip)
			b.staysWithoutCluster(n1, n2)
		}
		n3.join()
		n3.start()
		b.staysWithoutCluster(n1, n2)
		n3.wipe() // the other two remember that a cluster exists
		n3.start()
		b.staysWithoutCluster(n1, n2, n3)
	})
}
