package rolling

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/restart"
	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// requiredLevel is the first level at which every agent, and so every future coordinator, can continue the restart.
	requiredLevel = 3
	// steadyTimeout is how long a plan waits for a passing condition, such as an agent that has just been restarted.
	steadyTimeout = 10 * time.Second
	// validateTimeout is how long an agent may take to check its mysqld's configuration.
	validateTimeout = 35 * time.Second
)

// plan checks the cluster and every node's configuration, and changes nothing.
func (s *service) plan(ctx context.Context, onlyPending bool) (api.Rolling, error) {
	c := s.surveyWhenSteady(ctx)
	if err := checkCluster(c); err != nil {
		return api.Rolling{}, err
	}
	type result struct {
		next api.NextStart
		err  error
	}
	members := slices.DeleteFunc(c.State.DataMembers(), skipped)
	results := rpc.FanOut(members, func(m raftfsm.Member) result {
		next, err := rpc.CallWithin[api.NextStart](ctx, validateTimeout, s.env.HTTP, m.Address, api.PathNextStart, nil)
		return result{next, err}
	})
	starts := map[raftfsm.NodeID]api.NextStart{}
	var failures []error
	for i, m := range members {
		starts[m.ID] = results[i].next
		if err := results[i].err; err != nil {
			e := coded.From(err)
			e.Msg = m.Name + ": " + e.Msg
			failures = append(failures, &e)
		}
	}
	if err := errors.Join(failures...); err != nil {
		return api.Rolling{}, err
	}
	return newPlan(c, starts, onlyPending)
}

// surveyWhenSteady returns the cluster once a rolling restart could begin, or as it is after steadyTimeout.
func (s *service) surveyWhenSteady(ctx context.Context) restart.Cluster {
	for end := time.Now().Add(steadyTimeout); ; {
		c := restart.Survey(ctx, s.env)
		steady := checkCluster(c) == nil && c.State.Intent == nil && c.MayStop(c.State.Primary).WaitFor == ""
		if steady || api.RollingOf(&c.State).State == api.RollingRunning || time.Now().After(end) || !wait.Sleep(ctx, stepInterval) {
			return c
		}
	}
}

func skipped(m raftfsm.Member) bool { return m.Maintained() || m.Leaving }

func alreadyRunning(r api.Rolling) error {
	return coded.Busy("a rolling restart by %s is in progress", r.By).
		WithHint("Follow it with `ha mysqld restart --watch`, or end it with `ha mysqld restart --cancel`.")
}

// checkCluster refuses a cluster in which no rolling restart can begin.
func checkCluster(c restart.Cluster) error {
	s := &c.State
	switch r := api.RollingOf(s); {
	case r.State == api.RollingRunning:
		return alreadyRunning(r)
	case !s.At(requiredLevel):
		return coded.Refused(coded.CodeMixedReleases, "a rolling restart needs this release of ha on every node").
			WithHint("Finish the upgrade of ha, or run `ha mysqld restart NODE` for one node at a time.")
	case s.External != nil:
		return coded.Refused(coded.CodeRollingRefused, "the cluster replicates from an external source, and has no primary").
			WithHint("Run `ha mysqld restart NODE` for one node at a time.")
	}
	for _, m := range s.DataMembers() {
		if c.Stopping[m.ID] {
			return coded.Busy("%s is being stopped or restarted", m.Name).WithHint("Try again when that has finished.")
		}
		if why := c.OutOfService(m.ID, false); why != "" && !skipped(m) && !s.Rebuilding(m.ID) {
			return coded.Refused(coded.CodeRollingRefused, "%s", why).
				WithHint("Repair the node (see `ha status`), or leave it out with `ha maintenance %s on`.", m.Name)
		}
	}
	if why := c.Unsettled(); why != "" {
		return coded.Busy("%s", why).WithHint("Try again when `ha status` shows that the cluster is healthy.")
	}
	return nil
}

// newPlan orders the restarts. Replicas that commits do not depend on are the first to try a change.
func newPlan(c restart.Cluster, starts map[raftfsm.NodeID]api.NextStart, onlyPending bool) (api.Rolling, error) {
	s := &c.State
	r := api.Rolling{ID: rand.Text(), State: api.RollingPlanned, Primary: s.Name(s.Primary), Epoch: s.Epoch, Nodes: []api.RollingNode{}}
	for _, m := range s.DataMembers() {
		next, checked := starts[m.ID]
		if !checked {
			r.Warnings = append(r.Warnings, m.Name+" is left out: it is under maintenance or is being removed")
			continue
		}
		if onlyPending && len(next.Changes) == 0 {
			continue
		}
		if err := checkNode(c, m, starts); err != nil {
			return api.Rolling{}, err
		}
		if raftfsm.SoleRemoteAcker(s, m.ID) {
			r.Warnings = append(r.Warnings, "commits stay in one zone while "+m.Name+" restarts")
		}
		acknowledges := s.KPolicy() > 0 && !m.Follower && (m.ID == s.Primary || s.IsAcker(m.ID) || c.Protects(m.ID))
		r.Nodes = append(r.Nodes, api.RollingNode{ID: m.ID, Name: m.Name, State: api.RollingPlanned, NextStart: next, Acknowledges: acknowledges})
	}
	rank := func(n api.RollingNode) int {
		switch {
		case n.ID == s.Primary:
			return 2
		case s.IsAcker(n.ID):
			return 1
		}
		return 0
	}
	slices.SortFunc(r.Nodes, func(a, b api.RollingNode) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.Name, b.Name))
	})
	return r, nil
}

// checkNode refuses a restart that can be foreseen to fail, or to leave commits without their acknowledgements.
func checkNode(c restart.Cluster, m raftfsm.Member, starts map[raftfsm.NodeID]api.NextStart) error {
	if running, next := c.Reports[m.ID].Version, starts[m.ID].Version; raftfsm.CompareVersions(next, running) < 0 {
		return coded.Refused(coded.CodeRollingRefused, "%s runs %s, and the installed %s cannot open its data", m.Name, running, next).
			WithHint("Install the same or the next series on %s.", m.Name)
	}
	switch v := c.MayStop(m.ID); {
	case v.WaitFor != "":
		return coded.Busy("%s does not acknowledge commits yet", v.WaitFor).WithHint("Try again when `ha status` shows no issue for it.")
	case v.Code != "":
		return coded.Refused(coded.CodeRollingRefused, "%s", v.Text).
			WithHint("Add a replica or a witness that acknowledges. To accept the risk, run `ha mysqld restart NODE` for one node at a time.")
	case m.ID == c.State.Primary:
		return checkSuccessor(c, starts)
	}
	return nil
}

// checkSuccessor requires a replica that can be promoted, and that all others can replicate from after their restarts,
// unless they already replicate from its series.
func checkSuccessor(c restart.Cluster, starts map[raftfsm.NodeID]api.NextStart) error {
	s := &c.State
	members := s.DataMembers()
	version := func(id raftfsm.NodeID) string {
		if r := c.Reports[id]; r != nil {
			return cmp.Or(starts[id].Version, r.Version)
		}
		return ""
	}
	err := coded.Refused(coded.CodeNoSuccessor, "no other node can take over from %s", s.Name(s.Primary)).
		WithHint("`ha switchover --dry-run` gives the reasons. Restart single nodes with `ha mysqld restart NODE`.")
	for _, m := range members {
		if no := c.Fitness(m.ID, raftfsm.UsePromote); m.ID == s.Primary || no.Code != "" && no.Code != coded.CodeNewer {
			continue
		}
		i := slices.IndexFunc(members, func(o raftfsm.Member) bool {
			return version(o.ID) != "" && raftfsm.CompareVersions(version(o.ID), version(m.ID)) < 0
		})
		if i < 0 || raftfsm.CompareVersions(version(m.ID), c.Reports[s.Primary].Version) == 0 {
			return nil
		}
		older := members[i]
		err = coded.Refused(coded.CodeNewer, "%s would run %s, and could not replicate from a primary with %s", older.Name, version(older.ID), version(m.ID)).
			WithHint("Install the new series on %s too.", older.Name)
	}
	return err
}
