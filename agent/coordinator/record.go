package coordinator

import (
	"context"
	"slices"
	"strings"
	"time"

	"ha/coded"
	"ha/coded/codes"
	"ha/config"
	"ha/internal/wait"
	"ha/raftfsm"
)

const (
	// momentTries and momentPause are how often and how soon is looked again at
	// what may be over in a moment: longer than a former primary takes to apply,
	// and shorter than a client waits for its answer.
	momentTries = 42
	momentPause = 100 * time.Millisecond
	// reignBegins is how long the others may need to follow a new primary.
	reignBegins = 5 * time.Second
)

// ErrNone says that nobody coordinates.
var ErrNone = coded.NoQuorum("no coordinator is elected: a majority of the agents has to be up").
	WithHint("`ha status` says which agents are silent")

// surely gives state and view of a coordinator that has just been verified.
func (c *Coordinator) surely(ctx context.Context) (raftfsm.State, raftfsm.View, error) {
	if _, _, leading := c.Look(); !leading {
		return raftfsm.State{}, raftfsm.View{}, ErrNot
	}
	if err := c.verify(ctx, c.Raft.VerifyLeader); err != nil {
		return raftfsm.State{}, raftfsm.View{}, coded.NoQuorum("no majority of agents answers the coordinator: %w", err).WithHint("%s", ErrNone.Hint)
	}
	s, v, leading := c.Look()
	if !leading {
		return s, v, ErrNot
	}
	return s, v, nil
}

// record makes a command of the state and commits it. A command that is dropped
// as the state has moved meanwhile is made anew. plan gives none to end early.
func (c *Coordinator) record(ctx context.Context, plan func(s *raftfsm.State, v *raftfsm.View) (*raftfsm.Command, raftfsm.Refusal, error)) (uint64, error) {
	for try := 1; ; try++ {
		s, v, err := c.surely(ctx)
		if err != nil {
			return 0, err
		}
		cmd, no, err := plan(&s, &v)
		switch {
		case err != nil:
			return 0, err
		case no.Code != "" && (try == momentTries || !overInAMoment(&s, &v, no)):
			return 0, refusal(no)
		case no.Code != "":
			if wait.For(ctx, momentPause) != nil {
				return 0, refusal(no)
			}
			continue
		case cmd == nil:
			return 0, nil
		}
		cmd.On = s.Version
		index, dropped, err := c.Apply(ctx, *cmd)
		switch {
		case err != nil:
			return 0, coded.NoQuorum("not recorded for sure: %w", err).WithHint("`ha events` shows whether it was")
		case dropped == "":
			c.wake()
			return index, nil
		case try == momentTries || wait.For(ctx, momentPause/10) != nil:
			return 0, coded.Busy("the cluster is changing: %s", dropped).WithHint("try again in a second")
		}
	}
}

// overInAMoment says that a refusal may be none when one looks again: the ack set
// is being changed, a reign has only just begun, or this coordinator to hear
// reports.
func overInAMoment(s *raftfsm.State, v *raftfsm.View, no raftfsm.Refusal) bool {
	switch no.Code {
	case coded.CodeInProgress:
		return s.Request == nil
	case coded.CodeCannotClose, coded.CodeNeeded:
		return v.Leading <= s.Policy.DeadAfter
	case coded.CodeNotFollowing, coded.CodeBehind, coded.CodeNoCandidate, // of a primary that has just taken over
		coded.CodeSilent: // the former one answers no look while its applier starts
		return v.Leading <= s.Policy.DeadAfter || v.PhaseAge <= reignBegins
	case coded.CodeNotSettled:
		return s.Phase == raftfsm.PhasePromote
	}
	return false
}

// refusal gives a refusal its exit code, and says what to do: which command, and which flag.
func refusal(no raftfsm.Refusal) error {
	e := coded.Refused(no.Code, "%s", no.Text)
	switch no.Code {
	case coded.CodeInProgress, coded.CodeNotSettled, coded.CodeDonorBusy, coded.CodeRebuilding:
		e.Code = coded.ExitBusy
	}
	if advice := codes.Do(no.Code, ""); advice != "" {
		e = e.WithHint("%s", advice)
	}
	return e
}

// FindNode gives the member that a person means, by name or id.
func FindNode(s *raftfsm.State, word string) (raftfsm.Member, error) {
	if m, ok := s.MemberByName(word); ok {
		return m, nil
	}
	if m, ok := s.Member(raftfsm.NodeID(word)); ok {
		return m, nil
	}
	var known []string
	for _, m := range s.Members {
		known = append(known, m.Name)
	}
	slices.Sort(known)
	e := coded.Usage("there is no node %q", word)
	if near := config.Nearest(word, known); near != "" {
		return raftfsm.Member{}, e.WithHint("Did you mean %s? Nodes: %s.", near, strings.Join(known, ", "))
	}
	return raftfsm.Member{}, e.WithHint("Nodes: %s.", strings.Join(known, ", "))
}
