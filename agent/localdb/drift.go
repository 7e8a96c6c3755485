// This file reports the settings in which a replica differs from its primary.

package localdb

import (
	"context"
	"slices"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/health/doctor"
	"ha/internal/wait"
	"ha/raftfsm"
)

const driftInterval = 5 * time.Second

// drift is the result of the latest comparison with the primary.
type drift struct {
	primary        raftfsm.NodeID
	seen, reported []raftfsm.Problem
}

// next reports only what two comparisons in a row have found, because a change does not reach all hosts at once.
func (d *drift) next(primary raftfsm.NodeID, seen []raftfsm.Problem) *drift {
	return &drift{primary, seen, slices.DeleteFunc(slices.Clone(seen), func(p raftfsm.Problem) bool {
		return d == nil || !slices.ContainsFunc(d.seen, func(before raftfsm.Problem) bool { return before.Code == p.Code })
	})}
}

func (svc *diagnosis) Problems() []raftfsm.Problem {
	if d := svc.drift.Load(); d != nil && len(d.reported) > 0 && d.primary == svc.Cluster.CachedState().Primary {
		return d.reported
	}
	return nil
}

func (svc *diagnosis) Run(ctx context.Context) error {
	for !svc.Config.Witness && wait.Idle(ctx, driftInterval) == nil {
		s := svc.Cluster.CachedState()
		if !watchesDrift(&s, svc.ID) {
			svc.drift.Store(nil)
		} else if seen, err := svc.compareWithPrimary(ctx, &s); err != nil {
			svc.Log.Debug("cannot compare the settings with the primary's", "err", err)
		} else {
			svc.drift.Store(svc.drift.Load().next(s.Primary, seen))
		}
	}
	return nil
}

// watchesDrift is false during a rolling restart, when the servers differ on purpose.
func watchesDrift(s *raftfsm.State, self raftfsm.NodeID) bool {
	m, member := s.Member(self)
	return member && mayBePromoted(m) && !m.Maintained() && s.Primary != "" && s.Primary != self && api.RollingOf(s).State != api.RollingRunning
}

func (svc *diagnosis) compareWithPrimary(ctx context.Context, s *raftfsm.State) ([]raftfsm.Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	own, err := svc.comparedVariables(ctx)
	if err != nil {
		return nil, err
	}
	primary, _ := s.Member(s.Primary)
	theirs, err := rpc.CallWithin[map[string]string](ctx, compareTimeout, svc.HTTP, primary.Address, api.PathVariables, nil)
	if err != nil {
		return nil, err
	}
	nodes := map[string]map[string]string{primary.Name: theirs, svc.Config.Name: own}
	found := doctor.Drift(primary.Name, svc.Config.Name, nodes, func() bool { return len(doctor.EnabledEvents(ctx, svc.Node().Admin)) > 0 })
	engines, err := svc.engineProblems(ctx, missingEngines(theirs, own))
	return append(found, engines...), err
}
