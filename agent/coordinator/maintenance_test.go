package coordinator

import (
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// The hint does not suggest a switchover while there is no primary.
func TestLastPrimaryWithoutASuccessor(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		srv.mu.Lock()
		srv.hold[raftfsm.OpSeal] = true
		srv.mu.Unlock()
		s := c.FSM.State()
		if _, dropped, err := c.Apply(t.Context(), raftfsm.Command{Kind: raftfsm.CmdRevoke, On: s.Version, Epoch: s.Epoch, Why: "a has failed"}); err != nil || dropped != "" {
			t.Fatal(dropped, err)
		}
		time.Sleep(time.Second)
		if s := c.FSM.State(); s.Phase != raftfsm.PhaseRevoke {
			t.Fatalf("the phase is %s", s.Phase)
		}
		_, maintain := c.Maintain(t.Context(), api.AskMaintenance{Node: "a", On: true})
		_, remove := c.Remove(t.Context(), api.Ask{Node: "a"})
		for _, err := range []error{maintain, remove} {
			wantCode(t, err, coded.ExitRefused, coded.CodeIsPrimary)
			if !strings.Contains(err.Error(), "has no successor yet") {
				t.Error(err)
			}
		}
	}, "a", "b", "c")
}
