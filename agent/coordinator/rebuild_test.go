package coordinator

import (
	"strings"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// Each refusal of a rebuild has an error code, a reason and an exit code, and records nothing.
func TestRebuildRefused(t *testing.T) {
	const big = 100 << 30
	only := []string{"a", "b"}
	all := []string{"a", "b", "c", "w"}
	for name, tc := range map[string]struct {
		members []string
		change  func(r map[raftfsm.NodeID]*raftfsm.Report)
		ask     api.AskRebuild
		exit    int
		word    string
		text    string
	}{
		"the primary":        {all, nil, api.AskRebuild{Node: "a"}, coded.ExitRefused, coded.CodeIsPrimary, "a is the primary"},
		"a witness":          {all, nil, api.AskRebuild{Node: "w"}, coded.ExitRefused, coded.CodeNoData, "no data"},
		"the last acker":     {only, nil, api.AskRebuild{Node: "b"}, coded.ExitRefused, coded.CodeNeeded, "too few replicas would acknowledge"},
		"from a diverged":    {all, errantRow, api.AskRebuild{Node: "b", From: "c"}, coded.ExitRefused, coded.CodeErrant, "that the primary lacks: " + uuidOf("c") + ":1"},
		"in place, diverged": {all, errantRow, api.AskRebuild{Node: "c", Copying: raftfsm.Copying{InPlace: true}}, coded.ExitRefused, coded.CodeErrant, "an in-place rebuild would lose them"},
		"the only good copy": {only, func(r map[raftfsm.NodeID]*raftfsm.Report) { r["b"].Replica.AckWanted = false },
			api.AskRebuild{Node: "b", Copying: raftfsm.Copying{InPlace: true}}, coded.ExitRefused, coded.CodeNeeded, "b"},
		"no space": {all, func(r map[raftfsm.NodeID]*raftfsm.Report) {
			for _, one := range r {
				one.DataSize, one.DiskFree = big, big/2
			}
		}, api.AskRebuild{Node: "b"}, coded.ExitRefused, coded.CodeNoSpace, "free some disk space, or rebuild in place"},
		"a full disk": {all, func(r map[raftfsm.NodeID]*raftfsm.Report) {
			r["a"].DataSize, r["c"].DataSize, r["b"].DiskFree = big, big, 1
		},
			api.AskRebuild{Node: "b"}, coded.ExitRefused, coded.CodeNoSpace, "b has 1 bytes free"},
		"another series": {all, func(r map[raftfsm.NodeID]*raftfsm.Report) { r["b"].Version = "8.4.6" },
			api.AskRebuild{Node: "b"}, coded.ExitRefused, coded.CodeVersion, "CLONE needs the same series"},
		"no place": {all, func(r map[raftfsm.NodeID]*raftfsm.Report) { r["b"].NoCopy = "a mount point" },
			api.AskRebuild{Node: "b"}, coded.ExitRefused, coded.CodePlace, "a mount point"},
		"no plugin": {all, func(r map[raftfsm.NodeID]*raftfsm.Report) {
			r["b"].Engines = []raftfsm.EngineReport{{Engine: raftfsm.EngineClone, Unavailable: "no plugin"}}
		}, api.AskRebuild{Node: "b"}, coded.ExitRefused, coded.CodeNoEngine, "b cannot copy with clone: no plugin"},
		"none is fit": {all, func(r map[raftfsm.NodeID]*raftfsm.Report) {
			r["a"].Version, r["c"].Executed = "8.4.6", gtid.Set{}
		}, api.AskRebuild{Node: "b"}, coded.ExitRefused, coded.CodeNoCandidate, "c has lost transactions that it had executed"},
	} {
		t.Run(name, func(t *testing.T) {
			settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
				policy := firstLevelPolicy()
				if policy.RebuildDiverged = false; len(tc.members) > len(only) {
					policy.Acks = 0 // no acker is needed
				}
				srv.commit(t, raftfsm.Command{Kind: raftfsm.CmdPolicy, Policy: &policy})
				time.Sleep(2 * time.Second)
				if tc.change != nil {
					srv.mu.Lock()
					tc.change(srv.reports)
					srv.mu.Unlock()
					time.Sleep(time.Second)
				}
				_, err := c.AskRebuild(t.Context(), tc.ask)
				wantCode(t, err, tc.exit, tc.word)
				if err != nil && !strings.Contains(err.Error(), tc.text) {
					t.Errorf("%q is not in %q", tc.text, err)
				}
				if s := c.FSM.State(); len(s.RebuildRequests)+len(s.Rebuilds) > 0 {
					t.Errorf("recorded: %+v, %+v", s.RebuildRequests, s.Rebuilds)
				}
			}, tc.members...)
		})
	}
}

// errantRow gives c a row that no other node has.
func errantRow(r map[raftfsm.NodeID]*raftfsm.Report) {
	r["c"].Executed = r["c"].Executed.Union(gtid.MustParse(uuidOf("c") + ":1"))
}

// A request waits for an agent that has just started, and is still looking for its copy tools.
func TestRebuildWaitsForEnginesOfStartingAgent(t *testing.T) {
	settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
		find := func(id raftfsm.NodeID) {
			srv.mu.Lock()
			defer srv.mu.Unlock()
			srv.reports[id].Engines = []raftfsm.EngineReport{{Engine: raftfsm.EngineXtraBackup}}
		}
		srv.mu.Lock()
		srv.reports["b"].Engines = []raftfsm.EngineReport{{Engine: raftfsm.EngineReplay, Unavailable: "its data were adopted"}}
		srv.mu.Unlock()
		find("a")
		find("c")
		time.Sleep(followGrace)
		time.AfterFunc(time.Second, func() { find("b") })
		ask := api.AskRebuild{Node: "b", Copying: raftfsm.Copying{Engine: raftfsm.EngineXtraBackup}, DryRun: true}
		if _, err := c.AskRebuild(t.Context(), ask); err != nil {
			t.Error(err)
		}
	}, "a", "b", "c", "w")
}
