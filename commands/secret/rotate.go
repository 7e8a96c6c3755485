// Package secret rotates the secret of a running cluster. It takes all agents through the three steps of `ha secret
// rotate`, and resumes an interrupted rotation. Each agent's part is in agent/secrets.
package secret

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wire"
)

// stepTimeout limits the time for one agent to perform one step of a secret rotation, which only
// writes a file.
const stepTimeout = 5 * time.Second

// Agent identifies a member's agent.
type Agent struct{ Name, Addr string }

// AgentsOf returns the agents in a status.
func AgentsOf(st *api.Status) ([]Agent, error) {
	var out []Agent
	for _, n := range st.Nodes {
		out = append(out, Agent{Name: n.Name, Addr: n.Address})
	}
	if len(out) == 0 {
		return nil, coded.NoQuorum("ha secret rotate: the members of the cluster are not known").WithHint("`ha status` shows why")
	}
	slices.SortFunc(out, func(a, b Agent) int { return strings.Compare(a.Addr, b.Addr) }) // sort, so that two concurrent rotations contact the same agent first
	return out, nil
}

// Rotation replaces the cluster's secret on all agents, or resumes an interrupted replacement.
type Rotation struct {
	Secret string // the caller's current secret
	// Agents lists all agents of the cluster. Run calls it before each step of the rotation,
	// because new nodes may have joined.
	Agents func(ctx context.Context, s wire.Secrets) ([]Agent, error)
	// Store, if set, saves the content of the secret file for agents that cannot write it. An agent that starts with the
	// last saved content can reach all others.
	Store func(context.Context, wire.Secrets) error
	// Progress receives progress messages.
	Progress func(string)
	// Network is used to connect to the agents. If it is nil, the host's real network is used.
	Network wire.Network
}

// steps lists the steps of a rotation, each with the message to print once all agents have completed it.
var steps = []struct{ do, done string }{
	{api.SecretAccept, "all agents accept the new secret"},
	{api.SecretUse, "all agents use the new secret"},
	{api.SecretEnd, "no agent accepts the old secret any more"},
}

// change holds the two secrets of a rotation: the old one, if known, and the new one.
type change struct{ old, secret string }

// credentials returns the secrets for connecting to an agent in state s. The old secret is used
// until that agent accepts the new secret.
func (c change) credentials(s api.SecretState) wire.Secrets {
	if c.old != "" && !done(s, api.SecretAccept, c.secret) {
		return wire.Secrets{Uses: c.old, Next: c.secret}
	}
	return wire.Secrets{Uses: c.secret, Last: c.old}
}

// Run rotates the secret and returns the agents' final states. Every agent completes a step before
// any agent begins the next, so any two agents always share a secret. If the rotation is
// interrupted or an agent is unreachable, call Run again to resume.
func (r *Rotation) Run(ctx context.Context) ([]api.SecretState, error) {
	own := wire.ReadSecrets(r.Secret)
	agents, err := r.Agents(ctx, own)
	if err != nil {
		return nil, err
	}
	states, c, err := r.survey(ctx, agents, own)
	if err != nil {
		return nil, err
	}
	for i, step := range steps {
		if agents, err = r.Agents(ctx, c.credentials(states[agents[0].Addr])); err != nil {
			return nil, err
		}
		if err := r.store(ctx, &own, c.before(step.do, own)); err != nil {
			return nil, err
		}
		for j, a := range agents {
			if err := r.advance(ctx, a, i, states, c); err != nil {
				return nil, interrupted(err, i, j, len(agents))
			}
		}
		r.Progress(fmt.Sprintf("%d of %d: %s", i+1, len(steps), step.done))
	}
	var out []api.SecretState
	for _, a := range agents {
		out = append(out, states[a.Addr])
	}
	return out, r.store(ctx, &own, wire.Secrets{Uses: c.secret})
}

// before returns what must be stored before a step. It never goes back behind what is stored already.
func (c change) before(step string, stored wire.Secrets) wire.Secrets {
	if step == api.SecretAccept && stored.Uses != c.secret {
		return wire.Secrets{Uses: c.old, Next: c.secret}
	}
	return wire.Secrets{Uses: c.secret, Last: c.old}
}

func (r *Rotation) store(ctx context.Context, stored *wire.Secrets, next wire.Secrets) error {
	if r.Store == nil || *stored == next {
		return nil
	}
	*stored = next
	return r.Store(ctx, next)
}

// advance makes an agent perform the rotation steps that it has not done yet, up to and including
// steps[upTo]. An agent that joined during the rotation starts at the first step.
func (r *Rotation) advance(ctx context.Context, a Agent, upTo int, states map[string]api.SecretState, c change) error {
	for _, step := range steps[:upTo+1] {
		s := states[a.Addr]
		if done(s, step.do, c.secret) {
			continue
		}
		s, err := r.send(ctx, c.credentials(s), a, api.SecretStep{Do: step.do, Secret: c.secret})
		if err != nil {
			return err
		}
		states[a.Addr] = s
	}
	return nil
}

// interrupted prefixes err with how far the rotation got, and keeps err's exit code, HA- code and hint.
func interrupted(err error, step, agents, of int) error {
	how := fmt.Sprintf("the rotation stopped at step %d of %d, which %d of %d agents had completed", step+1, len(steps), agents, of)
	var own *coded.Error
	if !errors.As(err, &own) {
		return fmt.Errorf("%s: %w", how, err)
	}
	return &coded.Error{Exit: own.Exit, Code: own.Code, Msg: how, Hint: own.Hint, Err: err}
}

// done reports whether an agent has completed a step.
func done(s api.SecretState, step, secret string) bool {
	switch step {
	case api.SecretAccept:
		return s.Next == secret || s.Uses == secret
	case api.SecretUse:
		return s.Uses == secret
	}
	return s.Uses == secret && s.Last == ""
}

// survey asks every agent which secrets it has. It returns the new secret of an interrupted rotation,
// or generates one. It changes nothing, and fails unless every agent can take part.
func (r *Rotation) survey(ctx context.Context, agents []Agent, own wire.Secrets) (map[string]api.SecretState, change, error) {
	states := map[string]api.SecretState{}
	var behind []Agent // agents that reject the caller's secret, perhaps because they finished the rotation
	for _, a := range agents {
		s, err := r.send(ctx, own, a, api.SecretStep{})
		switch {
		case errors.Is(err, wire.ErrWrongSecret):
			behind = append(behind, a)
		case err != nil:
			return nil, change{}, err
		default:
			states[a.Addr] = s
		}
	}
	c, begun := pendingChange(own, states)
	switch {
	case len(behind) > 0 && !begun:
		return nil, c, coded.Refused(coded.CodeWrongSecret, "%s at %s has a different secret than this host", behind[0].Name, behind[0].Addr).
			WithHint("copy the secret file from a host that runs an agent to this host, or run the command on that host")
	case !begun:
		return states, change{own.Uses, wire.NewSecret()}, nil
	}
	for _, a := range behind {
		s, err := r.send(ctx, wire.Secrets{Uses: c.secret, Last: c.old}, a, api.SecretStep{})
		if err != nil {
			return nil, c, err
		}
		states[a.Addr] = s
	}
	r.Progress("resuming an interrupted rotation of the secret")
	return states, c, nil
}

// pendingChange detects an interrupted rotation: the caller or an agent then holds two secrets, which it returns.
func pendingChange(own wire.Secrets, states map[string]api.SecretState) (c change, begun bool) {
	all := []wire.Secrets{own}
	for _, s := range states {
		all = append(all, wire.Secrets{Uses: s.Uses, Next: s.Next, Last: s.Last})
	}
	for _, s := range all {
		switch {
		case s.Last != "":
			return change{s.Last, s.Uses}, true
		case s.Next != "":
			c, begun = change{s.Uses, s.Next}, true
		}
	}
	return c, begun
}

// send asks an agent to perform a rotation step and returns the agent's state. An empty step
// changes nothing.
func (r *Rotation) send(ctx context.Context, secrets wire.Secrets, a Agent, step api.SecretStep) (state api.SecretState, err error) {
	id, err := wire.NewIdentity(wire.DeriveKeys(secrets.String()), "client")
	if err != nil {
		return state, err
	}
	id.Network = r.Network
	client := wire.StreamClient(id)
	defer client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	step.Stored = r.Store != nil
	state, err = api.Call[api.SecretState](ctx, client, http.MethodPost, "https://"+a.Addr+api.PathSecret, step)
	switch {
	case err == nil, api.IsOwnError(err), errors.Is(err, wire.ErrWrongSecret):
		return state, err
	case errors.Is(err, api.ErrUnknownPath):
		return state, coded.Refused(coded.CodeOldAgent, "the agent of %s runs a release that cannot change its secret", a.Name).
			WithHint("Upgrade all agents first. Nothing has changed.")
	case api.IsStatusError(err):
		return state, coded.Failed("%s: %w", a.Name, err)
	}
	return state, coded.Unreachable("the agent of %s does not answer: %w", a.Name, err).
		WithHint("All agents have to take part: start the missing agent or, if its host is permanently lost, run ha remove %s --gone. "+
			"Then repeat `ha secret rotate`.", a.Name)
}
