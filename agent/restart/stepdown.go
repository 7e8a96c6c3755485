package restart

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ha/agent/component"
	"ha/agent/coordinator"
	"ha/agent/node/supervisor"
	"ha/agent/restart/shutdown"
	"ha/api"
	"ha/internal/wait"
	"ha/raftfsm"
)

// stepDown prepares a primary's host for a shutdown by switching over to another node. If that fails, it kills
// mysqld, so that no client is told that an unreplicated commit succeeded.
func (svc *Service) stepDown(ctx context.Context, req api.StepDown) (api.StepDownReply, error) {
	n := svc.Node()
	if n == nil {
		return api.StepDownReply{}, errors.New("the agent is starting")
	}
	if svc.Config.Witness || !svc.isPrimary(n) {
		svc.conn.LeaveLeadership(ctx)
		return api.StepDownReply{Done: api.StepDownNothing, Primary: svc.primaryName()}, nil
	}
	svc.Log.Info("stepping down", "timeout", req.Timeout)
	sctx, cancel := context.WithTimeout(ctx, req.Timeout)
	why := svc.handOver(sctx, n)
	cancel()
	if why == nil {
		svc.conn.LeaveLeadership(ctx)
		svc.Log.Info("stepped down", "primary", svc.primaryName())
		return api.StepDownReply{Done: api.StepDownSwitched, Primary: svc.primaryName()}, nil
	}
	// Continue even if the client has disconnected.
	kctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdown.KillTimeout)
	defer cancel()
	if err := n.KillAndKeepDown(kctx, supervisor.KillShutdown, fmt.Errorf("its host is stopping: %w", why)); err != nil {
		return api.StepDownReply{}, fmt.Errorf("the switchover failed (%w), and mysqld could not be killed: %w", why, err)
	}
	svc.Log.Warn("the switchover failed, so the primary's mysqld was killed and will stay down", "why", why)
	svc.conn.LeaveLeadership(ctx)
	return api.StepDownReply{Done: api.StepDownKilled, Why: why.Error()}, nil
}

// isPrimary reports whether this node is the primary, according to the replicated state or its own server.
func (svc *Service) isPrimary(n component.Node) bool {
	s := svc.Cluster.CachedState()
	return s.Primary == svc.ID && n.Report().Mysqld != raftfsm.MysqldDown || n.MayBeWritable()
}

func (svc *Service) primaryName() string {
	s := svc.Cluster.CachedState()
	return s.Name(s.Primary)
}

// handOver waits until another node is the primary and no longer needs this host, and the local server is read-only.
func (svc *Service) handOver(ctx context.Context, n component.Node) error {
	why := error(coordinator.ErrNoCoordinator)
	for {
		s, changed := svc.Cluster.Watch()
		if s.Primary != svc.ID && s.Phase == raftfsm.PhaseSettled && !n.MayBeWritable() {
			for raftfsm.VoteIsMoving(&s, svc.conn.RaftServers()) && wait.Sleep(ctx, surveyInterval) {
				s = svc.Cluster.CachedState()
			}
			return nil
		}
		if len(s.DataMembers()) < 2 {
			return errors.New("no other member has a mysqld")
		}
		if s.Primary == svc.ID && s.Phase == raftfsm.PhaseSettled && s.Request == nil {
			if err := svc.conn.RequestHandOver(ctx); err == nil {
				why = errors.New("the switchover was requested but did not complete")
			} else if ctx.Err() == nil {
				why = err
			}
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("the switchover did not finish in time: %w", why)
		case <-changed:
		case <-time.After(handOverInterval):
		}
	}
}

// stopForShutdown shuts mysqld down cleanly because its host is stopping. mysqld stays down until the agent
// restarts. A primary must step down first, unless it is the cluster's only server.
func (svc *Service) stopForShutdown(ctx context.Context, _ struct{}) (struct{}, error) {
	n := svc.Node()
	if n == nil {
		return struct{}{}, errors.New("the agent is starting")
	}
	if s := svc.Cluster.CachedState(); len(s.DataMembers()) > 1 && n.MayBeWritable() {
		return struct{}{}, errors.New("mysqld was not stopped, because it may be serving as the primary")
	}
	svc.Log.Info("stopping mysqld for a shutdown of this host")
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdown.CleanStopTimeout)
	defer cancel()
	defer svc.BeginShutdown(ctx)()
	return struct{}{}, n.StopForShutdown(ctx)
}
