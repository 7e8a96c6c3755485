package rolling

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"ha/agent/coordinator"
	"ha/agent/restart"
	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

const (
	// switchoverTimeout limits the preparation of the switchover.
	switchoverTimeout = 20 * time.Second
	// switchoverAttempts is how often a switchover is requested if it is given up before writes are paused.
	switchoverAttempts = 3
)

// step advances a rolling restart once. Every action is recorded by one step and carried out by the following ones,
// with a request that can be repeated. A new coordinator therefore neither skips nor repeats an action.
type step struct {
	*api.Rolling
	cluster    restart.Cluster
	askNode    func(context.Context, raftfsm.Member, api.AskMysqld) (api.MysqldDone, error)
	switchover func(context.Context, api.Ask) (api.Begun, error)
}

// blocked is the reason why a step has to wait. It ends the rolling restart only if it lasts too long.
type blocked string

func (b blocked) Error() string { return string(b) }

// run returns nil if there is progress. Any error other than blocked ends the rolling restart.
func (s step) run(ctx context.Context) error {
	state := &s.cluster.State
	i := slices.IndexFunc(s.Nodes, func(n api.RollingNode) bool { return n.State != api.RollingDone })
	switch {
	case i < 0:
		s.State, s.Doing = api.RollingDone, ""
		return nil
	case s.Switchover.Target != "":
		return s.awaitSwitchover(ctx)
	case state.Epoch != s.Epoch: // the change that is being rolled out may be the cause
		return coded.Failed("a failover or another switchover has replaced the primary %s", s.Primary).WithHint("`ha explain` gives the reason.")
	}
	n := &s.Nodes[i]
	m, isMember := state.Member(n.ID)
	switch {
	case !isMember:
		return coded.Failed("%s was removed from the cluster", n.Name)
	case n.State == api.RollingRunning:
		return s.awaitRestart(ctx, n, m)
	}
	if why := s.cluster.NotBack(*s.Rolling); why != "" {
		return blocked(why)
	}
	if n.State == api.RollingRejoining {
		n.State, s.Doing = api.RollingDone, ""
		return nil
	}
	if why := s.cluster.Obstacle(n.ID); why != "" {
		return blocked(why)
	}
	if n.ID == state.Primary {
		return s.planSwitchover(ctx)
	}
	n.State, n.Request, s.Doing = api.RollingRunning, rand.Text(), "restarting "+n.Name
	return nil
}

// awaitRestart asks a node's agent to restart mysqld, or for its progress. That agent limits the stop and the start.
func (s step) awaitRestart(ctx context.Context, n *api.RollingNode, m raftfsm.Member) error {
	d, err := s.askNode(ctx, m, api.AskMysqld{Node: string(n.ID), Do: api.MysqldRestart, ID: n.Request, By: s.By, Process: n.Process})
	switch {
	case err != nil:
		return blocked("the agent of " + n.Name + ": " + err.Error())
	case !d.Done:
		s.Doing = n.Name + ": " + d.Doing
		return nil
	case d.Exit == coded.ExitBusy:
		n.State = api.RollingPlanned
		return blocked(d.Failed)
	case d.Failed != "":
		return &coded.Error{Exit: d.Exit, Code: d.Code, Msg: n.Name + ": " + d.Failed, Hint: d.Hint}
	}
	n.State = api.RollingRejoining
	return nil
}

// planSwitchover lets the coordinator choose the next primary.
func (s step) planSwitchover(ctx context.Context) error {
	plan, err := s.switchover(ctx, api.Ask{DryRun: true})
	if err != nil {
		return blocked(err.Error())
	}
	if !s.cluster.CaughtUp(plan.Target) {
		return blocked(plan.Name + " has not caught up")
	}
	s.Switchover.Target = plan.Target
	s.Switchover.Seen = plan.Seen
	s.Doing = "switching over to " + plan.Name
	return nil
}

func (s step) awaitSwitchover(ctx context.Context) error {
	state, sw := &s.cluster.State, &s.Switchover
	i := slices.IndexFunc(state.Events, func(e raftfsm.Event) bool {
		return e.Index > sw.Seen && e.IsRequest(state, raftfsm.RequestSwitchover, sw.Target)
	})
	if i < 0 {
		return s.requestSwitchover(ctx)
	}
	switch out := coordinator.Outcome(state, state.Events[i].Index, sw.Target, ""); {
	case !out.Done:
		return blocked("the switchover to " + state.Name(sw.Target) + " has not finished")
	case out.OK:
		s.Primary = out.Primary
		s.Epoch = out.Epoch
		s.Doing = ""
		sw.Target = ""
		return nil
	case out.Code == coded.CodeGivenUp && sw.Failures+1 < switchoverAttempts:
		sw.Target, sw.Failures = "", sw.Failures+1
		return blocked(out.Text)
	default:
		return &coded.Error{Exit: cmp.Or(out.Exit, coded.ExitFailed), Code: out.Code, Msg: out.Text,
			Hint: "Run `ha switchover`, and then `ha mysqld restart " + s.Primary + "`."}
	}
}

func (s step) requestSwitchover(ctx context.Context) error {
	sw := &s.Switchover
	if s.cluster.State.Epoch != s.Epoch {
		sw.Target = "" // the next step reports the failover
		return nil
	}
	_, err := s.switchover(ctx, api.Ask{Node: string(sw.Target), Seen: sw.Seen, Timeout: switchoverTimeout, EndBlockers: s.EndBlockers})
	if exit := coded.ExitCode(err); exit == coded.ExitRefused || exit == coded.ExitBusy {
		sw.Target = "" // nothing was recorded, so choose again
	}
	if err != nil {
		return blocked(err.Error())
	}
	return nil
}
