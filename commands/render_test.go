package commands

import (
	"strings"
	"testing"

	"ha/api"
)

func TestRenderProgress(t *testing.T) {
	st := api.Status{
		Issues:   []api.Issue{{Code: "HA-LAG", Node: "n2", Text: "n2 lags"}, {Code: "HA-LAG", Node: "n3", Text: "n3 lags"}},
		Progress: []api.Progress{{Node: "n2", Text: "n2 was rebuilt", Codes: []string{"HA-LAG"}}},
	}
	for _, wide := range []bool{false, true} {
		out := renderStatus(st, wide, false)
		if !strings.Contains(out, "\nprogress: n2 was rebuilt\n") || !strings.Contains(out, "HA-LAG n3") || strings.Contains(out, "HA-LAG n2") != wide {
			t.Errorf("wide=%v:\n%s", wide, out)
		}
	}
}

func TestRenderOverrides(t *testing.T) {
	render := func(keys [2][]string) string {
		return renderStatus(api.Status{Nodes: []api.NodeStatus{{Name: "n1", Overrides: keys[0]}, {Name: "n2", Overrides: keys[1]}}}, false, false)
	}
	for want, keys := range map[string][2][]string{
		"n2: http.listen":                 {nil, {"http.listen"}},
		"n1, n2: http.listen":             {{"http.listen"}, {"http.listen"}},
		"n1, n2: 2 cluster-wide settings": {{"http.listen", "notify.name"}, {"http.listen"}},
	} {
		if out := render(keys); out != render([2][]string{})+"overridden on "+want+" (see `ha config show`)\n" {
			t.Errorf("want %q:\n%s", want, out)
		}
	}
}
