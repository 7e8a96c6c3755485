package link

import (
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"ha/api/routing"
	"ha/internal/wire"
	"ha/raftfsm"
)

// single returns the view of a cluster whose only member has the cluster's name.
func single(id, addr string, epoch uint64, replaces ...string) routing.View {
	node := raftfsm.NodeID(id)
	return from(node, routing.Cluster{ID: id, Index: 10 * epoch, Epoch: epoch, Phase: raftfsm.PhaseSettled, Primary: node, Replaces: replaces,
		Copy: id == "copy", Members: []routing.Member{{ID: node, Name: id, Agent: addr, MySQL: addr + ":3306"}}}, epoch)
}

func TestChoiceOfCluster(t *testing.T) {
	// A step is "ADDRESS=WHAT", which is what the router finds there, or "restart".
	for name, c := range map[string]struct{ seeds, steps, primary, advice string }{
		"replacement":                 {"1 2", "1=old 1=down 2=new", "new", ""},
		"at the same address":         {"1", "1=old 1=down 1=new", "new", ""},
		"after a restart":             {"1 2", "1=old restart 2=new", "new", ""},
		"twice":                       {"1 2 3", "1=old 2=new 3=newer 1=old 2=new", "newer", ""},
		"only the first comes back":   {"1 2 3", "1=old 2=new 3=newer restart 1=old", "newer", "was replaced"},
		"the replacement comes first": {"1 2", "2=new 1=old", "new", ""},
		"copy beside the original":    {"1 2", "1=old 2=copy", "old", ""},
		"copy of a lost original":     {"1 2", "1=old restart 1=down 2=copy 2=down", "old", "delete router.json"},
		"copy at the same address":    {"1", "1=old 1=down 1=copy 1=down", "", "delete router.json"},
		"the original returns there":  {"1", "1=old 1=down 1=copy 1=down 1=old", "old", ""},
		"the copy comes first":        {"1 2 3", "2=copy 3=copy 1=old", "old", ""},
		"no state and no original":    {"1 2", "1=down 2=copy", "", "only the copy's agents"},
		"the copy's own router":       {"2", "2=copy", "copy", ""},
		"the copy has lost a host":    {"1 2 3", "1=down 2=copy 3=copy", "copy", ""},
		"another secret":              {"1 2", "1=old 1=down 2=refused", "old", "ha router credential"},
		"and then its credential":     {"1 2", "1=old 1=refused 2=refused 2=new 2=down", "new", "no agent answers"},
		"no agent":                    {"1", "1=old 1=down", "old", "no agent answers"},
	} {
		top, now := newTopology(knowledge{}, false, strings.Fields(c.seeds)...), time.Now()
		for step := range strings.FieldsSeq(c.steps) {
			switch addr, what, _ := strings.Cut(step, "="); what {
			case "":
				var k knowledge
				if text, err := json.Marshal(top.knowledge); err != nil || json.Unmarshal(text, &k) != nil {
					t.Fatal(string(text), err)
				}
				top = newTopology(k, false, top.seeds...)
			case "down":
				top.disconnected(addr, io.EOF)
			case "refused":
				top.disconnected(addr, wire.ErrWrongCredential)
			case "new":
				_ = top.update(addr, single(what, addr, 1, "old"), now)
			case "newer":
				_ = top.update(addr, single(what, addr, 1, "new"), now)
			default:
				_ = top.update(addr, single(what, addr, 7), now)
			}
		}
		r, advice, primary := top.routes(now), top.obstacle().Advice, ""
		if r.Primary != nil {
			primary = r.Primary.Name
		}
		if primary != c.primary || primary != "" && r.Cluster != primary || (advice == "") != (c.advice == "") || !strings.Contains(advice, c.advice) {
			t.Errorf("%s: primary %q in %+v, advice %q", name, primary, r, advice)
		}
	}
}
