package commands

import (
	"bytes"
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"testing"

	"ha/api"
	"ha/internal/coded"
)

// fakeDrillCluster serves a fake cluster that performs requested switchovers.
type fakeDrillCluster struct {
	*testing.T
	mu      sync.Mutex
	st      api.Status
	refuse  map[string]int // number of switchovers that fail, by target
	instead string         // the primary after the first switchover
	early   string         // the primary after the drill was planned
	misses  int            // number of switches back that leave the primary unchanged
	asked   []string
}

func (p *fakeDrillCluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch r.URL.Path {
	case api.PathStatus:
		api.WriteJSON(w, p.st)
	case api.PathSelf:
		api.WriteJSON(w, api.Self{})
	case api.PathRequest:
		var o api.Outcome
		if err := json.Unmarshal([]byte(`{"done": true, "ok": true, "events": [{"index": 9, "kind": "settle", "outage_ms": 143}]}`), &o); err != nil {
			p.Error(err)
		}
		if p.instead != "" {
			p.st.Primary = p.instead
		}
		if p.misses > 0 && p.st.Primary == "n1" {
			p.misses--
			p.st.Primary = "n2"
			o = api.Outcome{Done: true, Exit: coded.ExitFailed, Code: "HA-OTHER-PRIMARY", Text: "n2 is the primary of epoch 5, and not n1"}
		}
		api.WriteJSON(w, o)
	case api.PathSwitchover:
		var in api.Ask
		if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
			p.Error(err)
		}
		if in.Node == "" {
			in.Node = "n2"
		}
		if p.refuse[in.Node] > 0 {
			p.refuse[in.Node]--
			api.WriteError(w, coded.Refused("HA-BEHIND", "%s lacks 4000 transactions", in.Node))
			return
		}
		b := map[string]any{"target": in.Node, "name": in.Node, "primary": p.st.Primary, "plan": []string{"one", "two"}}
		if !in.DryRun {
			b["index"] = 7
			p.asked = append(p.asked, in.Node)
			p.st.Primary = in.Node
		} else if p.early != "" {
			p.st.Primary = p.early
		}
		api.WriteJSON(w, b)
	case api.PathRouters: // as an agent of an older release does
		http.NotFound(w, r)
	default:
		p.Errorf("asked for %s", r.URL)
	}
}

func TestDrill(t *testing.T) {
	both := []string{"n1 to n2: writes waited 143 ms\n", "n2 to n1: writes waited 143 ms\n", "n1 is the primary, as before\n"}
	for _, tt := range []struct {
		name   string
		args   string
		change func(p *fakeDrillCluster)
		code   int
		asked  string
		texts  []string
	}{
		{"there and back", "--yes", nil, 0, "n2 n1", both},
		{"to a node", "--yes --to n3", nil, 0, "n3 n1", []string{"n1 to n3: "}},
		{"as a document", "--yes -o json", nil, 0, "n2 n1", []string{`"done": true`, `"outage_ms": 143`, `"primary": "n1"`}},
		{"only looked at", "--dry-run", nil, 0, "", []string{" 2. two\n", "Nothing was changed."}},
		{"no terminal", "", nil, coded.ExitUsage, "", []string{"--yes is required"}},
		{"unhealthy", "--yes", func(p *fakeDrillCluster) { p.st = statusFile(p.T, "degraded") }, coded.ExitRefused, "", []string{"the cluster is not healthy"}},
		{"paused", "--yes", func(p *fakeDrillCluster) {
			p.st.Issues = []api.Issue{{Code: "HA-PAUSED", Severity: api.Info, Text: "automatic failover is paused"}}
		}, coded.ExitRefused, "", []string{"[HA-PAUSED]", "no node would take over"}},
		{"no node can take over", "--yes", func(p *fakeDrillCluster) { p.refuse["n2"] = 1 }, coded.ExitRefused, "", []string{"[HA-BEHIND]"}},
		{"the way back is refused at first", "--yes", func(p *fakeDrillCluster) { p.refuse["n1"] = 1 }, 0, "n2 n1", append([]string{"cannot switch back yet: n1 lacks 4000 transactions"}, both...)},
		{"the way back is refused", "--yes --timeout 2s", func(p *fakeDrillCluster) { p.refuse["n1"] = 1000 }, coded.ExitTimeout, "n2",
			[]string{"n1 lacks 4000 transactions", "n2 is the primary, and not n1 as before", "`ha switchover --to n1` makes that node the primary again"}},
		{"a third one took over", "--yes", func(p *fakeDrillCluster) { p.instead = "n3" }, coded.ExitFailed, "n2", []string{"n3 became the primary meanwhile [HA-OTHER-PRIMARY]", "n3 is the primary, and not n1"}},
		{"another one took over before it began", "--yes", func(p *fakeDrillCluster) { p.early = "n3" }, coded.ExitFailed, "", []string{"n3 became the primary meanwhile [HA-OTHER-PRIMARY]"}},
		{"the way back does not succeed at first", "--yes", func(p *fakeDrillCluster) { p.misses = 1 }, 0, "n2 n1 n1", append([]string{"cannot switch back yet: n2 is the primary of epoch 5"}, both...)},
		{"a database without an account", "--yes --database x", nil, coded.ExitUsage, "", []string{"--database requires --login"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			isolateEnv(t)
			now := 0.0
			p := &fakeDrillCluster{T: t, st: statusFile(t, "ok"), refuse: map[string]int{}}
			for i := range p.st.Nodes {
				p.st.Nodes[i].TakeoverSeconds = &now
			}
			if tt.change != nil {
				tt.change(p)
			}
			var out bytes.Buffer
			args := append([]string{"ha", "drill", "--addr", serve(t, "", p.ServeHTTP)}, strings.Fields(tt.args)...)
			if code := run(t.Context(), args, &out, &out); code != tt.code {
				t.Errorf("exit code %d, want %d", code, tt.code)
			}
			if got := strings.Join(p.asked, " "); got != tt.asked {
				t.Errorf("the role was moved to %q, want %q", got, tt.asked)
			}
			for _, text := range tt.texts {
				if !strings.Contains(out.String(), text) {
					t.Errorf("no %q", text)
				}
			}
			if t.Failed() {
				t.Log(out.String())
			}
		})
	}
}
