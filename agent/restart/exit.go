// This file stops mysqld before a container exits, or when the hosts of a cluster shut down together.

package restart

import (
	"context"
	"fmt"
	"time"

	"ha/agent/restart/shutdown"
	"ha/api"
	"ha/internal/wait"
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

// StopForExit prepares the exit of this node's container. A slow shutdown is left to the runtime's SIGKILL, which is
// safe at any time.
func (svc *Service) StopForExit(ctx context.Context, grace time.Duration) error {
	svc.Log.Info("the container is stopping")
	svc.stops.announced.add()
	if err := svc.leave(ctx, grace); err != nil {
		return fmt.Errorf("%w: %w", shutdown.ErrNotStopped, err)
	}
	return nil
}

// stopTogether stops mysqld if the whole cluster is shutting down, and reports whether it did. It gives the other hosts
// a tenth of the step-down's timeout to begin their shutdown.
func (svc *Service) stopTogether(ctx context.Context, req api.StepDown) (bool, error) {
	if _, err := svc.nodeWithMysqld(); err != nil {
		return false, err
	}
	defer svc.stops.announced.add()()
	spread, cancel := context.WithTimeout(ctx, min(req.Timeout/10, neededDelay))
	defer cancel()
	for !svc.survey(spread).allStopping() {
		if !wait.Sleep(spread, surveyInterval) {
			return false, nil
		}
	}
	svc.Log.Info("all hosts are shutting down")
	return true, svc.leave(context.WithoutCancel(ctx), req.Timeout)
}

// leave hands the primary role over if a successor remains, and stops mysqld. If all nodes stop at once, the
// replicas acknowledge until the primary is read-only, so that it can shut down cleanly.
func (svc *Service) leave(ctx context.Context, grace time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, max(grace, shutdown.CleanStopTimeout))
	defer cancel()
	log, began := svc.Log, time.Now()
	defer wait.Every(5*time.Second, func() {
		log.Info("still stopping", "elapsed", time.Since(began).Round(time.Second), "grace_period", grace)
	})()
	v := svc.leaveRole(ctx, grace)
	if v.majorityStays() {
		limited, cancel := context.WithDeadline(ctx, began.Add(grace/2))
		defer cancel()
		defer svc.BeginShutdown(limited)()
	}
	err := svc.Node().StopForExit(ctx, func() {
		for end := time.Now().Add(primaryTimeout); v.primaryLeaving() && time.Now().Before(end) && wait.Sleep(ctx, surveyInterval); {
			v = svc.survey(ctx)
		}
	})
	if err != nil {
		log.Error("cannot stop mysqld", "err", err)
		return err
	}
	if v.Stopping[v.State.Primary] {
		svc.awaitFinalPosition(ctx)
	}
	if v.majorityStays() { // last, because the new primary's agent may pass the leadership to this one meanwhile
		svc.conn.LeaveLeadership(ctx)
	}
	log.Info("stopped", "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// awaitFinalPosition keeps this agent in the Raft group until the final position of a stopped primary is recorded.
func (svc *Service) awaitFinalPosition(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	for svc.survey(ctx).awaitsFinal() && wait.Sleep(ctx, surveyInterval) {
	}
}

func (svc *Service) survey(ctx context.Context) exitView {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()
	v := exitView{Cluster: Survey(ctx, svc.Env), self: svc.ID, servers: svc.conn.RaftServers()}
	own := svc.LastReport() // a runtime may remove this node's name from DNS before it exits
	v.Reports[v.self] = &own
	return v
}

// leaveRole returns when the cluster no longer needs this node or the time is up. It returns the last view.
func (svc *Service) leaveRole(ctx context.Context, grace time.Duration) exitView {
	limited, cancel := context.WithTimeout(ctx, min(grace/2, maxHandOver))
	defer cancel()
	for began := time.Now(); ; {
		elapsed := time.Since(began)
		v := svc.survey(ctx)
		switch next := v.next(elapsed); {
		case next == stepStop, limited.Err() != nil:
			return v
		case next == stepHandOver:
			svc.tryHandOver(limited)
		}
		wait.Sleep(limited, surveyInterval)
	}
}

// tryHandOver switches over, and gives up early if the possible successors begin to stop too.
func (svc *Service) tryHandOver(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer wait.Every(signalSpread, func() {
		if !svc.survey(ctx).hasSuccessor() {
			cancel()
		}
	})()
	defer cancel()
	svc.Log.Info("handing the primary role over")
	if err := svc.handOver(ctx, svc.Node()); err != nil {
		svc.Log.Warn("no other node has taken over the primary role", "why", err)
	}
}
