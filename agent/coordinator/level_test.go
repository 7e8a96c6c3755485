package coordinator

import (
	"errors"
	"testing"
	"testing/synctest"

	"ha/api"
	"ha/raftfsm"
)

// A command that older agents do not know is not committed while one may be a member. Afterwards
// none can join.
func TestCoordinatorKeepsToTheLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, g := newTestCoordinator(t, func(raftfsm.Order) (raftfsm.Answer, error) { return raftfsm.Answer{}, errors.New("no") }, "a")
		leading(t, c, func() {
			s := c.FSM.State()
			p := s.Policy
			p.Paused = true
			cmd := raftfsm.Command{Kind: raftfsm.CmdPolicy, On: s.Version, Policy: &p, Level: raftfsm.LevelCurrent} // has a field of today
			if _, _, err := c.Apply(t.Context(), cmd); !errors.Is(err, errLevel) || c.FSM.State().Policy.Paused {
				t.Errorf("below its level: %v", err)
			}
			old := api.JoinRequest{Member: raftfsm.Member{ID: "b", Name: "b", Address: "b:8801"}}
			if r := c.Join(t.Context(), old); !r.OK {
				t.Errorf("an agent of the first release: %+v", r)
			}
			raise := raftfsm.Command{Kind: raftfsm.CmdLevel, On: c.FSM.State().Version, Level: raftfsm.LevelCurrent}
			if _, r, err := g.Apply(t.Context(), raise.Encode()); err != nil || r.(raftfsm.Result).Dropped != "" {
				t.Fatal(r, err)
			}
			cmd.On = c.FSM.State().Version
			if _, dropped, err := c.Apply(t.Context(), cmd); err != nil || dropped != "" {
				t.Errorf("at its level: %v %s", err, dropped)
			}
			old.Member = raftfsm.Member{ID: "c", Name: "c", Address: "c:8801"}
			if r := c.Join(t.Context(), old); !r.Refused || r.Code != "HA-OLD-RELEASE" {
				t.Errorf("the first release joins: %+v", r)
			}
			old.Level = raftfsm.LevelCurrent
			if r := c.Join(t.Context(), old); !r.OK {
				t.Errorf("today's joins: %+v", r)
			}
		})
	})
}
