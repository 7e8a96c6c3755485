package restart

import (
	"testing"

	"ha/raftfsm"
)

func TestAgentWithoutAReportIsStarting(t *testing.T) {
	c := Cluster{
		State:   raftfsm.State{Members: []raftfsm.Member{{ID: "a", Name: "a"}, {ID: "b", Name: "b"}}},
		Reports: map[raftfsm.NodeID]*raftfsm.Report{"a": nil},
	}
	for id, want := range map[raftfsm.NodeID]string{"a": "the agent of a is starting", "b": "the agent of b does not answer"} {
		if got := c.OutOfService(id, false); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
