package agent

import (
	"context"
	"testing"
	"time"

	"ha/agent/node/nodetest"
	"ha/api"
	"ha/mysqlctl"
)

// The maintenance of the only acker has to wait. That acker must go on acknowledging after a restart, also if it has
// followed the primary since before a switchover.
//
//ha:run none=test idle
func TestBubbleNeededAckerRestartsBeforeItsMaintenance(t *testing.T) {
	for _, by := range []string{"agent", "mysqld"} {
		t.Run(by, func(t *testing.T) {
			inHistory(t, 1, clusterShapes[0], func(h *history) {
				h.set("availability", "strict")
				h.set("acks_by", by)
				other, _ := h.calm()
				target, acker := h.membersExcept(other)[0], h.membersExcept(other)[1]
				h.switchOver(target)
				h.calm()
				maintain := func(on bool) bool {
					return h.ask(func(ctx context.Context, c *bubbleHost) error {
						_, err := c.conn.Coordinator.Maintain(ctx, api.AskMaintenance{Node: acker.name, On: on, By: "the test"})
						return err
					})
				}
				other.db.Set(func(s *nodetest.State) { s.Fail["Start"] = mysqlctl.ErrExited })
				other.db.Crash()
				h.pass(1500 * time.Millisecond)
				if !maintain(true) {
					h.t.Fatal("the maintenance was refused")
				}
				h.pass(5 * time.Second)
				acker.db.Crash()
				h.pass(20 * time.Second)
				if len(h.acked(h.now()-5*time.Second)) == 0 {
					h.t.Error("commits are blocked")
				}
				maintain(false)
				other.db.Set(func(s *nodetest.State) { delete(s.Fail, "Start") })
			})
		})
	}
}
