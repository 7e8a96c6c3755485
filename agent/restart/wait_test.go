package restart

import (
	"testing"

	"ha/api"
	"ha/raftfsm"
)

func TestNewer(t *testing.T) {
	state := func(version, rollingIndex uint64) *raftfsm.State {
		return &raftfsm.State{Version: version, SharedRecords: []raftfsm.SharedRecord{{Key: api.RollingRecord, Index: rollingIndex}}}
	}
	own := state(5, 7)
	for name, c := range map[string]struct {
		other *raftfsm.State
		want  bool
	}{
		"the same":                          {state(5, 7), false},
		"older":                             {state(4, 3), false},
		"a later version":                   {state(8, 7), true},
		"a later step of a rolling restart": {state(5, 8), true},
	} {
		if got := newer(c.other, own); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
