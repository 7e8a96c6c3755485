package agent

import (
	"fmt"
	"testing"
	"time"

	"ha/internal/api"
)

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
