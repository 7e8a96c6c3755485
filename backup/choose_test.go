package backup

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func TestChoose(t *testing.T) {
	const primary, other = "aaaaaaaa-0000-0000-0000-000000000000", "bbbbbbbb-0000-0000-0000-000000000000"
	type change func(s *raftfsm.State, n1, n2, n3 *raftfsm.Report)
	says := func(code string) change {
		return func(_ *raftfsm.State, _, n2, n3 *raftfsm.Report) {
			n2.Problems, n3.Mysqld = []raftfsm.Problem{{Code: code}}, raftfsm.MysqldDown
		}
	}
	diverge := func(_ *raftfsm.State, _, n2, _ *raftfsm.Report) { n2.Executed = gtid.MustParse(other + ":1") }
	rebuild := func(s *raftfsm.State, _, _, _ *raftfsm.Report) {
		s.Rebuilds = []raftfsm.Rebuild{{Recipient: "n3", Donor: "n2"}}
	}
	for name, c := range map[string]struct {
		from, want string
		change     change
	}{
		"least lag":          {Best, "n2", nil},
		"by name":            {"n1", "n1", nil},
		"witness by name":    {"w", "HA-NO-DONOR", nil},
		"unknown name":       {"n9", "no node", nil},
		"both in a rebuild":  {Best, "n1", rebuild},
		"busy, by name":      {"n2", "cannot be backed up now", rebuild},
		"diverged":           {Best, "n3", diverge},
		"diverged, by name":  {"n2", "HA-NO-DONOR", diverge},
		"filtered follower":  {Best, "n1", says(coded.CodeFilter)},
		"filtered, by name":  {"n2", "HA-NO-DONOR", says(coded.CodeFilter)},
		"delayed":            {Best, "n1", says(coded.CodeDelay)},
		"delayed, by name":   {"n2", "n2", says(coded.CodeDelay)},
		"under maintenance":  {Best, "n3", func(s *raftfsm.State, _, _, _ *raftfsm.Report) { s.Members[1].Maintenance = "new disk" }},
		"older agent":        {Best, "n3", func(_ *raftfsm.State, _, _, n3 *raftfsm.Report) { n3.Level = raftfsm.LevelCurrent }},
		"does not replicate": {Best, "n3", func(_ *raftfsm.State, _, n2, _ *raftfsm.Report) { n2.Replica.SQLRunning = false }},
		"no donor": {Best, "HA-NO-DONOR", func(_ *raftfsm.State, n1, n2, n3 *raftfsm.Report) {
			n1.Mysqld, n2.Mysqld, n3.Mysqld = raftfsm.MysqldDown, raftfsm.MysqldDown, raftfsm.MysqldDown
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := raftfsm.State{Primary: "n1", PrimaryUUID: primary, Phase: raftfsm.PhaseSettled, Policy: raftfsm.DefaultPolicy(), Members: []raftfsm.Member{
				{ID: "n1", Name: "n1"}, {ID: "n2", Name: "n2", Follower: true}, {ID: "n3", Name: "n3"}, {ID: "w", Name: "w", Witness: true}}}
			var v raftfsm.View
			for i, m := range s.DataMembers() {
				r := &raftfsm.Report{Node: m.ID, Mysqld: raftfsm.MysqldRunning}
				if m.ID != s.Primary {
					r.Replica = &raftfsm.ReplicaReport{IORunning: true, SQLRunning: true, Lag: time.Duration(i) * time.Minute}
				}
				v.Nodes = append(v.Nodes, raftfsm.NodeView{ID: m.ID, Report: r})
			}
			if c.change != nil {
				c.change(&s, v.Nodes[0].Report, v.Nodes[1].Report, v.Nodes[2].Report)
			}
			donor, why, err := chooseBest(&s, &v, "")
			if c.from != Best {
				donor, why, err = chooseNamed(&s, &v, c.from)
			}
			var e *coded.Error
			switch {
			case errors.As(err, &e):
				if got := e.Code + " " + e.Error(); len(c.want) == 2 || !strings.Contains(got, c.want) {
					t.Errorf("refused with %q, want %s", got, c.want)
				}
			case donor.Name != c.want || why == "":
				t.Errorf("chose %s (%s), want %s", donor.Name, why, c.want)
			}
		})
	}
}

// A backup waits for a rebuild that has its copy, but not for one that is still copying.
func TestChooseWaitsForTheEndOfARebuild(t *testing.T) {
	for phase, waits := range map[string]bool{"start": true, raftfsm.CopyRunning: false} {
		var addrs []string
		var client *http.Client
		for _, id := range []raftfsm.NodeID{"n1", "n2"} {
			var asked atomic.Int32
			agent := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				self := api.Self{Node: id, Report: &raftfsm.Report{Node: id, Mysqld: raftfsm.MysqldRunning}, State: raftfsm.State{
					Version: 1, Primary: "n1", Phase: raftfsm.PhaseSettled, Members: []raftfsm.Member{{ID: "n1", Name: "n1"}, {ID: "n2", Name: "n2"}}}}
				if asked.Add(1) == 1 {
					self.State.Rebuilds = []raftfsm.Rebuild{{Recipient: "n2", Donor: "n1", Index: 7}}
				}
				if id == "n2" {
					self.Report.Rebuild = &raftfsm.RebuildReport{Index: 7, Phase: phase}
				}
				api.WriteJSON(w, self)
			}))
			t.Cleanup(agent.Close)
			addrs, client = append(addrs, agent.Listener.Addr().String()), agent.Client()
		}
		if _, _, err := Choose(t.Context(), client, addrs, "n1", ""); (err == nil) != waits {
			t.Errorf("in the phase %s: %v", phase, err)
		}
	}
}
