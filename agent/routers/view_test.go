package routers

import (
	"strings"
	"testing"

	"ha/internal/history"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

func TestOriginInTheView(t *testing.T) {
	restored := func(l history.Line, id string, replaces ...string) history.Line {
		return l.With(history.History{ID: id, Cluster: id, Cause: history.Restore, Replaces: replaces})
	}
	a := history.Line{history.First("a")}
	b := restored(a, "b", "a")
	for name, c := range map[string]struct {
		line     history.Line
		replaces string
		isCopy   bool
	}{
		"never restored":        {nil, "", false},
		"replacement":           {b, "a", false},
		"second replacement":    {restored(b, "c", "b"), "a b", false},
		"copy of a replacement": {restored(b, "c"), "", true},
		"copy after a failover": {restored(a, "c").Forked("1", history.Failover, 1, gtid.Set{}), "", true},
		"replacement of a copy": {restored(restored(b, "c"), "d", "c"), "c", false},
	} {
		if got := clusterOf(&raftfsm.State{Histories: c.line}); strings.Join(got.Replaces, " ") != c.replaces || got.Copy != c.isCopy {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
