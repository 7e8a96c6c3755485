package component

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"ha/internal/coded"
	"ha/raftfsm"
)

// fixedCluster is a Cluster that only has a state.
type fixedCluster struct {
	Cluster
	state raftfsm.State
}

func (c *fixedCluster) CachedState() raftfsm.State { return c.state }

func TestInMaintenance(t *testing.T) {
	cluster := &fixedCluster{}
	env := &Env{ID: "b", Cluster: cluster}
	acker := []raftfsm.Acker{{Node: "b"}}
	for _, step := range []struct {
		name, reason string
		ackers       []raftfsm.Acker
		phase        raftfsm.Phase
		want         bool
	}{
		{"requested while it acknowledges", "disk", acker, raftfsm.PhaseSettled, false},
		{"it has left the ack set", "disk", nil, raftfsm.PhaseSettled, true},
		{"a failover that does not need it", "disk", nil, raftfsm.PhaseRevoke, true},
		{"in the new ack set as a precaution", "disk", acker, raftfsm.PhasePromote, true},
		{"a failover that may need its seal", "disk", acker, raftfsm.PhaseRevoke, false},
		{"after that failover", "disk", acker, raftfsm.PhaseSettled, true},
		{"ended", "", acker, raftfsm.PhaseSettled, false},
		{"requested again", "disk", acker, raftfsm.PhaseSettled, false},
	} {
		cluster.state = raftfsm.State{Primary: "a", Phase: step.phase, Ackers: step.ackers,
			Members: []raftfsm.Member{{ID: "a"}, {ID: "b", Maintenance: step.reason}}}
		if got := env.InMaintenance(); got != step.want {
			t.Errorf("%s: InMaintenance is %t", step.name, got)
		}
	}
}

// laggingCluster is a Cluster whose own copy becomes the latest state when arrived is closed.
type laggingCluster struct {
	Cluster
	arrived chan struct{}
}

func (c laggingCluster) LatestState(context.Context) (raftfsm.State, error) {
	return raftfsm.State{AuthIndex: 8, Primary: "b"}, nil
}

func (c laggingCluster) Watch() (raftfsm.State, <-chan struct{}) {
	select {
	case <-c.arrived:
		return raftfsm.State{AuthIndex: 8, Primary: "b", AgentPassword: "p"}, nil
	default:
		return raftfsm.State{AuthIndex: 7, Primary: "a", AgentPassword: "p"}, c.arrived
	}
}

func TestCurrentStateWaitsForTheOwnCopy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := laggingCluster{arrived: make(chan struct{})}
		env := &Env{Cluster: cluster}
		if s, err := env.CurrentState(t.Context()); coded.ExitCode(err) != coded.ExitBusy {
			t.Errorf("a copy that stays behind: primary %q, %v", s.Primary, err)
		}
		time.AfterFunc(time.Second, func() { close(cluster.arrived) })
		if s, err := env.CurrentState(t.Context()); err != nil || s.Primary != "b" || s.AgentPassword != "p" {
			t.Errorf("a copy that catches up: primary %q, %v", s.Primary, err)
		}
	})
}
