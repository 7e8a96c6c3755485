// This file commits an operator's request. It decides which refusals are temporary, and retries those.

package coordinator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"ha/config"
	"ha/internal/coded"
	"ha/internal/coded/codes"
	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
)

const (
	// retryTime and retryPause control how a request is retried after a temporary refusal. The retries last
	// longer than a former primary needs to become a current replica, but less than the client's timeout.
	retryTime  = mysqlctl.MaxFollowDelay + catchUpTime
	retryPause = 100 * time.Millisecond
	// catchUpTime is how long a former primary may need to catch up after it starts replicating.
	catchUpTime = 1650 * time.Millisecond
	// followGrace is how long replicas may need to start replicating from a new primary.
	followGrace = 5 * time.Second
	// engineSearchTime is how long a starting agent may need to find its copy tools.
	engineSearchTime = 20 * time.Second
)

// ErrNoCoordinator means that the cluster has no coordinator.
var ErrNoCoordinator = coded.NoQuorum("no coordinator is elected: a majority of the agents has to be up").
	WithHint("`ha status` shows which agents are unreachable")

// verifiedView verifies leadership and then returns the state and the view.
func (c *Coordinator) verifiedView(ctx context.Context) (raftfsm.State, raftfsm.View, error) {
	if _, _, leading := c.Snapshot(); !leading {
		return raftfsm.State{}, raftfsm.View{}, ErrNotCoordinator
	}
	if err := c.verify(ctx, c.Raft.VerifyLeader); err != nil {
		return raftfsm.State{}, raftfsm.View{}, coded.NoQuorum("no majority of agents answers the coordinator: %w", err).WithHint("%s", ErrNoCoordinator.Hint)
	}
	s, v, leading := c.Snapshot()
	if !leading {
		return s, v, ErrNotCoordinator
	}
	return s, v, nil
}

// record commits the command that plan derives from the state. If the state has changed meanwhile and the
// command is dropped, it plans again. plan returns a nil command if there is nothing to commit.
func (c *Coordinator) record(ctx context.Context, plan func(s *raftfsm.State, v *raftfsm.View) (*raftfsm.Command, error)) (uint64, error) {
	deadline := time.Now().Add(retryTime)
	retryAfter := func(pause time.Duration) bool { return time.Now().Before(deadline) && wait.Sleep(ctx, pause) }
	for {
		s, v, err := c.verifiedView(ctx)
		if err != nil {
			return 0, err
		}
		cmd, err := plan(&s, &v)
		if no, refused := errors.AsType[refusalError](err); refused {
			if isTransient(&s, &v, raftfsm.Refusal(no)) && retryAfter(retryPause) {
				continue
			}
			return 0, no.withAdvice()
		}
		if err != nil || cmd == nil {
			return 0, err
		}
		cmd.On = s.Version
		index, dropped, err := c.Apply(ctx, *cmd)
		switch {
		case err != nil:
			return 0, coded.NoQuorum("the request may not have been recorded: %w", err).WithHint("`ha events` shows whether the request was recorded")
		case dropped == "":
			c.wake()
			return index, nil
		case !retryAfter(retryPause / 10):
			return 0, coded.Busy("the request was not recorded because the cluster's state kept changing: %s", dropped).WithHint("try again in a second")
		}
	}
}

// isTransient reports whether a refusal may soon no longer apply: the ack set is changing, an epoch has
// just begun, an agent has just started, or this coordinator has only just started to receive reports.
func isTransient(s *raftfsm.State, v *raftfsm.View, no raftfsm.Refusal) bool {
	switch no.Code {
	case coded.CodeInProgress:
		return s.Request == nil
	case coded.CodeCannotClose:
		return v.Leading <= s.Policy.DeadAfter
	case coded.CodeNeeded:
		return v.Leading <= s.Policy.DeadAfter || v.PhaseAge <= followGrace || no.WaitFor != ""
	case coded.CodeNotFollowing, coded.CodeBehind, coded.CodeNoCandidate, // these are normal right after a promotion
		coded.CodeSilent: // the former primary answers no poll while its applier starts
		return v.Leading <= s.Policy.DeadAfter || v.PhaseAge <= followGrace
	case coded.CodeNotSettled:
		return s.Phase == raftfsm.PhasePromote
	case coded.CodeNoEngine:
		return slices.ContainsFunc(s.DataMembers(), func(m raftfsm.Member) bool { return seeksEngines(v.Node(m.ID)) })
	}
	return false
}

// seeksEngines reports whether an agent has just started, and has not yet reported its copy tools.
func seeksEngines(n *raftfsm.NodeView) bool {
	return n.Report != nil && !n.Report.KnowsCopyTools() && n.RunFor <= engineSearchTime
}

// refusalError is the reason why a request is refused. [Coordinator.record] retries the request if it is temporary.
type refusalError raftfsm.Refusal

func (no refusalError) Error() string { return no.Text }

// withAdvice converts the refusal to an error with an exit code and a hint.
func (no refusalError) withAdvice() error {
	e := coded.Refused(no.Code, "%s", no.Text)
	switch no.Code {
	case coded.CodeInProgress, coded.CodeNotSettled, coded.CodeDonorBusy, coded.CodeRebuilding:
		e.Exit = coded.ExitBusy
	}
	if advice := codes.Do(no.Code, ""); advice != "" {
		e = e.WithHint("%s", advice)
	}
	return e
}

// FindNode returns the member with the given name or ID.
func FindNode(s *raftfsm.State, name string) (raftfsm.Member, error) {
	if m, ok := s.MemberByName(name); ok {
		return m, nil
	}
	if m, ok := s.Member(raftfsm.NodeID(name)); ok {
		return m, nil
	}
	var known []string
	for _, m := range s.Members {
		known = append(known, m.Name)
	}
	slices.Sort(known)
	e := coded.Usage("there is no node %q", name)
	if near := config.Nearest(name, known); near != "" {
		return raftfsm.Member{}, e.WithHint("Did you mean %s? Nodes: %s.", near, strings.Join(known, ", "))
	}
	return raftfsm.Member{}, e.WithHint("Nodes: %s.", strings.Join(known, ", "))
}
