package container

import (
	"context"
	"fmt"
	"time"

	"ha/agent/component"
	"ha/agent/restart"
	"ha/agent/restart/shutdown"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// maxHandOver limits the switchover, which also gets at most half of the grace period.
	maxHandOver = 20 * time.Second
	// primaryTimeout is how long a replica goes on acknowledging while a stopping primary becomes read-only.
	primaryTimeout = 4 * time.Second
	// surveyTimeout is the time after which an agent that does not answer counts as stopped.
	surveyTimeout  = time.Second
	surveyInterval = 100 * time.Millisecond
)

// Peers coordinates a stop with the other agents. [restart.Service] implements it.
type Peers interface {
	AnnounceStop()
	BeginShutdown(ctx context.Context) (end func())
	Survey(ctx context.Context) restart.Cluster
	HandOver(ctx context.Context) error
}

// Raft is this agent's part in the Raft group.
type Raft interface {
	RaftServers() []raftfsm.RaftServer
	LeaveLeadership(ctx context.Context)
}

// Stopper prepares a member of a cluster for the exit of its container.
type Stopper struct {
	Env   *component.Env
	Peers Peers
	Raft  Raft
	Grace time.Duration
}

// Stop hands the primary role over if a successor remains, and stops mysqld. If all nodes stop at once, the
// replicas acknowledge until the primary is read-only, so that it can shut down cleanly.
//
// A slow shutdown is left to the runtime's SIGKILL, which is safe at any time.
func (s Stopper) Stop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, max(s.Grace, shutdown.CleanStopTimeout))
	defer cancel()
	log, began := s.Env.Log, time.Now()
	log.Info("the container is stopping")
	defer wait.Every(5*time.Second, func() {
		log.Info("still stopping", "elapsed", time.Since(began).Round(time.Second), "grace_period", s.Grace)
	})()
	s.Peers.AnnounceStop()
	v := s.leaveRole(ctx)
	if v.majorityStays() {
		limited, cancel := context.WithDeadline(ctx, began.Add(s.Grace/2))
		defer cancel()
		defer s.Peers.BeginShutdown(limited)()
	}
	err := s.Env.Node().StopForExit(ctx, func() {
		for end := time.Now().Add(primaryTimeout); v.primaryLeaving() && time.Now().Before(end) && wait.Sleep(ctx, surveyInterval); {
			v = s.survey(ctx)
		}
	})
	if err != nil {
		log.Error("cannot stop mysqld", "err", err)
		return fmt.Errorf("%w: %w", shutdown.ErrNotStopped, err)
	}
	if v.Stopping[v.State.Primary] {
		s.awaitFinalPosition(ctx)
	}
	if v.majorityStays() { // last, because the new primary's agent may pass the leadership to this one meanwhile
		s.Raft.LeaveLeadership(ctx)
	}
	log.Info("stopped", "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// awaitFinalPosition keeps this agent in the Raft group until the final position of a stopped primary is recorded.
func (s Stopper) awaitFinalPosition(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	for s.survey(ctx).awaitsFinal() && wait.Sleep(ctx, surveyInterval) {
	}
}

func (s Stopper) survey(ctx context.Context) view {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	v := view{Cluster: s.Peers.Survey(ctx), self: s.Env.ID, servers: s.Raft.RaftServers()}
	own := s.Env.LastReport() // a runtime may remove this node's name from DNS before it exits
	v.Reports[v.self] = &own
	return v
}

// leaveRole returns when the cluster no longer needs this node or the time is up. It returns the last view.
func (s Stopper) leaveRole(ctx context.Context) view {
	limited, cancel := context.WithTimeout(ctx, min(s.Grace/2, maxHandOver))
	defer cancel()
	for began := time.Now(); ; {
		elapsed := time.Since(began)
		v := s.survey(ctx)
		switch next := v.next(elapsed); {
		case next == stepStop, limited.Err() != nil:
			return v
		case next == stepHandOver:
			s.handOver(limited)
		}
		wait.Sleep(limited, surveyInterval)
	}
}

// handOver switches over, and gives up early if the possible successors begin to stop too.
func (s Stopper) handOver(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer wait.Every(signalSpread, func() {
		if !s.survey(ctx).hasSuccessor() {
			cancel()
		}
	})()
	defer cancel()
	s.Env.Log.Info("handing the primary role over")
	if err := s.Peers.HandOver(ctx); err != nil {
		s.Env.Log.Warn("no other node has taken over the primary role", "why", err)
	}
}
