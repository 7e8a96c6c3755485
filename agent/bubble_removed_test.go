package agent

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"ha/api"
)

//ha:file none=test idle

// A host is removed while it is unreachable, and returns with its agent still running. Raft no longer
// contacts it, so it learns of its removal from the other agents.
func TestBubbleRemovedWhileAway(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.dataCluster(3, 0)
		co, s := b.coordinator()
		var away *bubbleHost
		for _, h := range b.hosts {
			if h != co && h != b.primaryOf(&s) {
				away = h
			}
		}
		b.net.Isolate(away.ip)
		began := b.now()
		b.within(time.Minute, away.name+" is forgotten", func() (bool, string) {
			h, _ := b.coordinator()
			_, err := h.conn.Coordinator.Remove(b.t.Context(), api.Ask{Node: away.name, Gone: true})
			now := h.conn.FSM.State()
			_, member := now.Member(away.env.ID)
			return !member, fmt.Sprint(err)
		})
		time.Sleep(5 * time.Second)
		if away.conn.Removed() {
			b.t.Error("it knows already: nothing is tried")
		}
		b.net.Cut(nil)
		took := b.within(5*time.Second, away.name+" knows that it was removed", func() (bool, string) { return away.conn.Removed(), "" })
		b.t.Logf("known %v after it was back", took)
		if away.writable() {
			b.t.Error("its mysqld takes writes")
		}
		if gap := b.longestGap(began); gap > 2*time.Second {
			b.t.Errorf("clients waited for %v", gap)
		}
	})
}

// Of two hosts that are left, only the primary's votes, even after a switchover. Writes survive the loss of the other.
func TestBubbleTwoHostsLeft(t *testing.T) {
	inBubble(t, func(b *bubble) {
		b.dataCluster(3, 0)
		votesAlone := func(h *bubbleHost) {
			b.within(time.Minute, "only "+h.name+" votes", func() (bool, string) {
				all := h.conn.RaftServers()
				co, _ := b.coordinator()
				return co == h && len(all) == 2 && all[0].Voter != all[1].Voter, fmt.Sprint(all)
			})
			time.Sleep(10 * time.Second)
		}
		n1, n2, began := b.hosts[0], b.hosts[1], b.now()
		co, before := b.coordinator()
		if _, err := co.conn.Coordinator.Remove(b.t.Context(), api.Ask{Node: "n3"}); err != nil {
			b.t.Fatal(err)
		}
		votesAlone(n1)
		begun, err := n1.conn.Coordinator.Switchover(b.t.Context(), api.Ask{Node: n2.name, Timeout: time.Minute})
		if err != nil {
			b.t.Fatal(err)
		}
		b.within(time.Minute, "the switchover is done", func() (bool, string) {
			o, err := n1.conn.Outcome(n1.conn.CachedState(), "", url.Values{"index": {fmt.Sprint(begun.Index)}})
			return o.OK, fmt.Sprint(o, err)
		})
		if gap, epoch := b.longestGap(began), n2.conn.CachedState().Epoch; gap > time.Second || epoch != before.Epoch+1 {
			b.t.Errorf("clients waited for %v, and epoch %d became %d", gap, before.Epoch, epoch)
		}
		n1.kill()
		n1.db.Crash()
		later := b.now() + 2*before.Policy.Lease
		b.within(time.Minute, "writes go on", func() (bool, string) { return len(b.acked(later)) > 0, "" })
	})
}
