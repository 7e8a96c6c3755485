package coordinator

import (
	"context"
	"testing"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

// Refusals caused by a former primary are transient only during its first seconds as a replica.
func TestRefusalsInNewEpochAreTransient(t *testing.T) {
	s := raftfsm.State{Policy: raftfsm.DefaultPolicy()}
	for _, code := range []string{coded.CodeNotFollowing, coded.CodeBehind, coded.CodeNoCandidate, coded.CodeSilent, coded.CodeNeeded} {
		for age, want := range map[time.Duration]bool{3 * time.Second: true, time.Minute: false} {
			v := raftfsm.View{Leading: time.Hour, PhaseAge: age}
			if got := isTransient(&s, &v, raftfsm.Refusal{Code: code}); got != want {
				t.Errorf("%s after %s: looked at again: %v", code, age, got)
			}
		}
	}
}

// needingOtherAcker lists the requests that take node b out of the ack set.
var needingOtherAcker = map[string]func(context.Context, *Coordinator) error{
	"remove": func(ctx context.Context, c *Coordinator) error {
		_, err := c.Remove(ctx, api.Ask{Node: "b"})
		return err
	},
	"rebuild": func(ctx context.Context, c *Coordinator) error {
		_, err := c.AskRebuild(ctx, api.AskRebuild{Node: "b"})
		return err
	},
}

// disconnect keeps a healthy replica from replicating until resume is called.
func (srv *fakeServers) disconnect(id raftfsm.NodeID) (resume func()) {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	srv.reports[id].Replica.IORunning = false
	srv.hold[raftfsm.OpFollow] = true
	return func() {
		srv.mu.Lock()
		defer srv.mu.Unlock()
		delete(srv.hold, raftfsm.OpFollow)
		srv.reports[id].Replica.IORunning = true
	}
}

func TestRequestWaitsForReturningAcker(t *testing.T) {
	for name, request := range needingOtherAcker {
		t.Run(name, func(t *testing.T) {
			settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
				resume := srv.disconnect("c")
				time.Sleep(followGrace)
				time.AfterFunc(time.Second, resume)
				if err := request(t.Context(), c); err != nil {
					t.Error(err)
				}
			}, "a", "b", "c", "w")
		})
	}
}

// If the replica does not return, the refusal must arrive before the client gives up on this agent.
func TestRefusalArrivesInTime(t *testing.T) {
	const clientTimeout = 5 * time.Second
	for name, request := range needingOtherAcker {
		t.Run(name, func(t *testing.T) {
			settledCluster(t, func(t *testing.T, c *Coordinator, srv *fakeServers) {
				srv.disconnect("c")
				time.Sleep(followGrace)
				srv.g.latency.Store(int64(80 * time.Millisecond))
				began := time.Now()
				wantCode(t, request(t.Context(), c), coded.ExitRefused, coded.CodeNeeded)
				if took := time.Since(began); took >= clientTimeout {
					t.Errorf("the refusal took %s", took)
				}
			}, "a", "b", "c", "w")
		})
	}
}
