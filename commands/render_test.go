package commands

import (
	"strings"
	"testing"

	"ha/internal/api"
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
