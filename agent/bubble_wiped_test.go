package agent

import (
	"errors"
	"os"
	"testing"
	"time"

	"ha/internal/coded"
)

//ha:file none=test idle

// threeWitnesses starts a cluster of three witnesses, which the first one bootstraps.
func (b *bubble) threeWitnesses() (cluster string) {
	b.t.Helper()
	all := []string{hostIP(1) + ":8801", hostIP(2) + ":8801", hostIP(3) + ":8801"}
	b.host()
	b.host(all...)
	b.host(all...)
	for _, h := range b.hosts {
		h.start()
	}
	b.within(formTimeout, "one cluster", b.oneCluster)
	return b.hosts[0].conn.ClusterID()
}

// wipe kills the agent and removes all its files.
func (h *bubbleHost) wipe() {
	h.kill()
	h.join()
	if err := os.RemoveAll(h.cfg.DataDir); err != nil {
		h.b.t.Fatal(err)
	}
}

// The host that bootstrapped a cluster rejoins it after its disks were wiped, although its
// configuration has no join list.
func TestBubbleWipedFirstHostRejoins(t *testing.T) {
	for name, rename := range map[string]string{"same name": "n1", "another name": "db1"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(b *bubble) {
				was, n1 := b.threeWitnesses(), b.hosts[0]
				old := n1.env.ID
				n1.wipe()
				n1.cfg.Name = rename
				n1.start()
				b.within(formTimeout, "one cluster again", b.oneCluster)
				s := b.hosts[1].conn.FSM.State()
				if m, ok := s.Member(n1.env.ID); s.Cluster != was || n1.env.ID == old || !ok || m.Name != rename {
					t.Errorf("cluster %s was %s; members %+v", s.Cluster, was, s.Members)
				}
			})
		})
	}
}

// With only one other agent left there is no majority. The wiped host neither votes nor bootstraps
// a new cluster, and joins once there is a majority again.
func TestBubbleWipedFirstHostDoesNotVote(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		was, n1, n2, n3 := b.threeWitnesses(), b.hosts[0], b.hosts[1], b.hosts[2]
		n3.kill()
		n1.wipe()
		n1.start()
		for began := time.Now(); time.Since(began) < 30*time.Second; time.Sleep(50 * time.Millisecond) {
			if n2.conn.Raft.IsLeader() || n1.conn.ClusterID() != "" {
				t.Fatalf("n2 leads: %v; n1 is in cluster %q", n2.conn.Raft.IsLeader(), n1.conn.ClusterID())
			}
		}
		n3.join()
		n3.start()
		b.within(formTimeout, "one cluster again", b.oneCluster)
		if got := n1.conn.ClusterID(); got != was {
			t.Errorf("cluster %s was %s", got, was)
		}
	})
}

// A member's host that is started with --found is refused with an explanation.
func TestBubbleMemberRefusesToBootstrap(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		was, n1 := b.threeWitnesses(), b.hosts[0]
		n1.wipe()
		n1.cfg.Found = true
		n1.start()
		n1.join()
		var e *coded.Error
		if !errors.As(n1.err, &e) || e.Code != coded.CodeClusterLives || e.ExitCode() != coded.ExitRefused {
			t.Fatalf("ended with %v", n1.err)
		}
		if s := b.hosts[1].conn.FSM.State(); s.Cluster != was {
			t.Errorf("cluster %s", s.Cluster)
		}
		n1.cfg.Found = false
		n1.start()
		b.within(formTimeout, "one cluster again", b.oneCluster)
	})
}

// A host that was reinstalled under another name replaces its former node when it joins.
func TestBubbleRenamedHost(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		b.threeWitnesses()
		n3 := b.hosts[2]
		n3.wipe()
		n3.cfg.Name = "db3"
		n3.start()
		b.within(formTimeout, "one cluster again", b.oneCluster)
		if s := b.hosts[0].conn.FSM.State(); len(s.Members) != 3 {
			t.Errorf("members: %+v", s.Members)
		}
	})
}
