package recovery

import (
	"strings"
	"testing"

	"ha/agent/component"
	"ha/api"
	"ha/config"
	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
	"ha/raftnode"
)

// Whether the last epoch can be closed depends on which hosts answer, and on orders that other survivors
// have received for epochs that this host does not know.
func TestSurveyCanCloseEpoch(t *testing.T) {
	had := func(set string) gtid.Set { return gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:" + set) }
	members := []raftfsm.Member{{ID: "a", Name: "n1"}, {ID: "b", Name: "n2"}, {ID: "c", Name: "n3"}, {ID: "w", Name: "w1", Witness: true}}
	ackers := []raftfsm.Acker{{Node: "b", ServerUUID: "ub"}, {Node: "c", ServerUUID: "uc"}}
	report := func(id raftfsm.NodeID, epoch, lease uint64) api.Survivor {
		return api.Survivor{Node: id, Report: &raftfsm.Report{Node: id, Token: raftfsm.Token{Epoch: epoch}, LeaseEpoch: lease, Executed: had("1-10")}}
	}
	for _, c := range []struct {
		name   string
		k      int
		up     []api.Survivor
		closes bool
		later  uint64
		by     raftfsm.NodeID // the possible primary of a later epoch
		says   string
	}{
		{"the primary is left", 1, []api.Survivor{report("a", 5, 5)}, true, 0, "", ""},
		{"the lost ones could not fail over", 1, []api.Survivor{report("a", 5, 5), report("b", 5, 0)}, true, 0, "", ""},
		{"one of two ackers is left", 1, []api.Survivor{report("c", 5, 0)}, false, 0, "", "the last rows that n1 wrote"},
		{"both ackers are left", 1, []api.Survivor{report("b", 5, 0), report("c", 5, 0)}, true, 0, "", ""},
		{"one is enough", 2, []api.Survivor{report("b", 5, 0)}, true, 0, "", "at least 2 transactions that n1 had"},
		{"no replica acknowledged", 0, []api.Survivor{report("b", 5, 0), report("c", 5, 0)}, false, 0, "", ""},
		{"the lost ones went on", 1, []api.Survivor{report("b", 5, 0), report("c", 7, 0)}, false, 7, "a", "began epoch 7"},
		{"the lost ones went on without the primary", 1, []api.Survivor{report("a", 6, 5)}, false, 6, "b", "began epoch 6"},
		{"a later primary is left", 1, []api.Survivor{report("b", 6, 6), report("c", 6, 0)}, true, 6, "b", "began epoch 6"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := &survey{svc: &Service{Env: &component.Env{Config: &config.Config{Name: "here"}}}, members: members, up: c.up, state: raftfsm.State{Cluster: "x", Members: members, Epoch: 5, Primary: "a",
				Ackers: ackers, K: c.k, Checkpoints: []raftfsm.Checkpoint{{Node: "a", Set: had("1-12")}}}}
			for _, m := range members {
				if !r.isUp(m.ID) {
					r.lost = append(r.lost, m)
				}
			}
			doc, later := r.document(), r.laterEpoch()
			if proven := c.name == "the lost ones could not fail over"; doc.Closes != proven {
				t.Errorf("no consent to a loss is needed: %v", doc.Closes)
			}
			if (doc.Closes || doc.Unproven) != c.closes || (later == nil) != (c.later == 0) || later != nil && (later.epoch != c.later || later.primary != c.by) {
				t.Errorf("closes %v, later %+v", doc.Closes, later)
			}
			if text := strings.Join(doc.Loss, "\n"); !strings.Contains(text, c.says) || !strings.Contains(text, "at an unknown time") {
				t.Errorf("it does not say %q: %s", c.says, text)
			}
		})
	}
}

// A cluster that replicates from an external source has no epoch to close, unless the lost hosts began one
// with a cutover. Its lost hosts are removed as usual.
func TestSurveyWithExternalSource(t *testing.T) {
	members := []raftfsm.Member{{ID: "a", Name: "n1"}, {ID: "b", Name: "n2"}, {ID: "c", Name: "n3"}}
	s := raftfsm.State{Cluster: "x", Members: members, Founder: "a", External: &raftfsm.ExternalSource{Host: "192.0.2.9", Receiver: "a"}}
	up := api.Survivor{Node: "c", Report: &raftfsm.Report{Node: "c"}}
	r := &survey{svc: &Service{Env: &component.Env{Config: &config.Config{Name: "here"}}}, members: members, lost: members[:2], up: []api.Survivor{up}, state: s}
	if doc := r.document(); !doc.Closes || len(doc.Plan) != 2 || len(doc.Loss) != 1 {
		t.Errorf("before the cutover: %+v", doc)
	}
	up.Report.Token.Epoch = 1
	if later := r.laterEpoch(); later == nil || later.primary != "a" || r.canClose() {
		t.Errorf("after the cutover: %+v, closes: %v", later, r.canClose())
	}

	lost := raftnode.Generation{Number: 1, GivenUp: []raftnode.GivenUp{{ID: "gone"}, {ID: "a"}, {ID: "b"}}}
	if g := removableHost(&s, lost); g.ID != "b" {
		t.Errorf("%q is removed, want b: a receives yet", g.ID)
	}
	s.External.Receiver = "c"
	if g := removableHost(&s, lost); g.ID != "a" {
		t.Errorf("%q is removed, want a", g.ID)
	}
	s.External = nil // the cutover is under way
	if g := removableHost(&s, lost); g.ID != "" {
		t.Errorf("%s is removed while an epoch is begun", g.ID)
	}
}

// A survivor whose mysqld is down has not lost the whole history, and the plan says how to start it.
func TestSurvivorWithoutPosition(t *testing.T) {
	members := []raftfsm.Member{{ID: "a", Name: "n1"}, {ID: "b", Name: "n2"}}
	down := &raftfsm.Report{Mysqld: raftfsm.MysqldDown, Problems: []raftfsm.Problem{{Code: coded.CodeKeptDown}}}
	r := &survey{svc: &Service{Env: &component.Env{Config: &config.Config{Name: "n1"}}}, members: members, lost: members[1:],
		up: []api.Survivor{{Node: "a", Name: "n1", Report: down}}, state: raftfsm.State{Members: members, Primary: "a",
			Checkpoints: []raftfsm.Checkpoint{{Node: "b", Set: gtid.MustParse("3e11fa47-71ca-11e1-9e33-c80aa9429562:1-9")}}}}
	if doc := r.document(); !doc.Lost[0].Missing.IsEmpty() || !strings.Contains(strings.Join(doc.Plan, " "), "ha mysqld start n1") {
		t.Errorf("%+v", doc)
	}
}
