package rolling

import (
	"context"
	"encoding/json"
	"testing"

	"ha/agent/component"
	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// laggingCluster is a node that knows of no rolling restart yet.
type laggingCluster struct {
	component.Cluster
	latest raftfsm.State
	err    error
}

func (*laggingCluster) CachedState() raftfsm.State { return raftfsm.State{} }

func (c *laggingCluster) LatestState(context.Context) (raftfsm.State, error) { return c.latest, c.err }

func TestProgressOnALaggingNode(t *testing.T) {
	text, _ := json.Marshal(api.Rolling{ID: "new", State: api.RollingRunning})
	cluster := &laggingCluster{latest: raftfsm.State{SharedRecords: []raftfsm.SharedRecord{{Key: api.RollingRecord, Text: string(text)}}}}
	s := &service{env: &component.Env{Cluster: cluster}}
	if r, err := s.progress(t.Context()); err != nil || r.ID != "new" {
		t.Errorf("got %+v, %v; want the coordinator's record", r, err)
	}
	cluster.err = coded.NoQuorum("cut off")
	if _, err := s.progress(t.Context()); coded.ExitCode(err) != coded.ExitNoQuorum {
		t.Errorf("without a coordinator: %v", err)
	}
}
