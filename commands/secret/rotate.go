// Package secret changes a cluster's secret while it runs.
package secret

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"ha/api"
	"ha/coded"
	"ha/wire"
)

// stepBound is how long one agent may take for one step: it writes a file.
const stepBound = 5 * time.Second

// Agent is one member's.
type Agent struct{ Name, Addr string }

// Rotation is one change of the secret, or the rest of one that was interrupted.
type Rotation struct {
	Secret string // as the caller has it
	// Agents gives those of all members. It is asked again before each step, as more may have joined.
	Agents func(ctx context.Context, s wire.Secrets) ([]Agent, error)
	// Say is told how far it is.
	Say func(string)
	// Network carries it; nil: the host's own.
	Network wire.Network
}

// steps, and what is so when all agents have done one.
var steps = []struct{ do, done string }{
	{api.SecretAccept, "all agents accept the new secret"},
	{api.SecretUse, "all agents use the new secret"},
	{api.SecretEnd, "no agent accepts the old secret any more"},
}

// change is the secret that was, if it is known, and the one that is to be.
type change struct{ old, secret string }

// shown are the secrets with which an agent is asked: the old one, until it accepts the new one.
func (c change) shown(s api.SecretState) wire.Secrets {
	if c.old != "" && !done(s, api.SecretAccept, c.secret) {
		return wire.Secrets{Uses: c.old, Next: c.secret}
	}
	return wire.Secrets{Uses: c.secret, Last: c.old}
}

// Run takes all agents through the steps, one after the other: at each moment any two have a
// secret in common. It returns how they are then. Interrupted, or where an agent does not
// answer, it is called again and goes on.
func (r *Rotation) Run(ctx context.Context) ([]api.SecretState, error) {
	own := wire.ReadSecrets(r.Secret)
	agents, err := r.Agents(ctx, own)
	if err != nil {
		return nil, err
	}
	states, c, err := r.look(ctx, agents, own)
	if err != nil {
		return nil, err
	}
	for i, step := range steps {
		if agents, err = r.Agents(ctx, c.shown(states[agents[0].Addr])); err != nil {
			return nil, err
		}
		for j, a := range agents {
			if err := r.take(ctx, a, i, states, c); err != nil {
				return nil, interrupted(err, i, j, len(agents))
			}
		}
		r.Say(fmt.Sprintf("%d of %d: %s", i+1, len(steps), step.done))
	}
	var out []api.SecretState
	for _, a := range agents {
		out = append(out, states[a.Addr])
	}
	return out, nil
}

// take has an agent do the steps up to one that it has not done. Who joined since begins with the first.
func (r *Rotation) take(ctx context.Context, a Agent, upTo int, states map[string]api.SecretState, c change) error {
	for _, step := range steps[:upTo+1] {
		s := states[a.Addr]
		if done(s, step.do, c.secret) {
			continue
		}
		s, err := r.ask(ctx, c.shown(s), a, api.SecretStep{Do: step.do, Secret: c.secret})
		if err != nil {
			return err
		}
		states[a.Addr] = s
	}
	return nil
}

// interrupted says how far it came. What an agent said of the reason stays.
func interrupted(err error, step, agents, of int) error {
	how := fmt.Sprintf("step %d of %d, done by %d of %d agents", step+1, len(steps), agents, of)
	var own *coded.Error
	if !errors.As(err, &own) {
		return fmt.Errorf("%s: %w", how, err)
	}
	e := coded.Errorf(own.Code, "%s: %w", how, err)
	e.Word = own.Word
	if own.Hint != "" {
		e = e.WithHint("%s", own.Hint)
	}
	return e
}

// done says whether an agent is past a step.
func done(s api.SecretState, step, secret string) bool {
	switch step {
	case api.SecretAccept:
		return s.Next == secret || s.Uses == secret
	case api.SecretUse:
		return s.Uses == secret
	}
	return s.Uses == secret && s.Last == ""
}

// look asks every agent how far it is, and finds the new secret, or makes one. Nothing is
// begun unless all of them can take part.
func (r *Rotation) look(ctx context.Context, agents []Agent, own wire.Secrets) (map[string]api.SecretState, change, error) {
	states := map[string]api.SecretState{}
	var behind []Agent // they do not know the caller's any more: it went that far already
	for _, a := range agents {
		s, err := r.ask(ctx, own, a, api.SecretStep{})
		switch {
		case errors.Is(err, wire.ErrWrongSecret):
			behind = append(behind, a)
		case err != nil:
			return nil, change{}, err
		default:
			states[a.Addr] = s
		}
	}
	c, begun := begunChange(own, states)
	switch {
	case len(behind) > 0 && !begun:
		return nil, c, coded.Refused(coded.CodeWrongSecret, "%s at %s has another secret than this host", behind[0].Name, behind[0].Addr).
			WithHint("copy the secret file of an agent's host here, or call it there")
	case !begun:
		return states, change{own.Uses, wire.NewSecret()}, nil
	}
	for _, a := range behind {
		s, err := r.ask(ctx, wire.Secrets{Uses: c.secret, Last: c.old}, a, api.SecretStep{})
		if err != nil {
			return nil, c, err
		}
		states[a.Addr] = s
	}
	r.Say("going on with a change of the secret that was begun")
	return states, c, nil
}

// begunChange finds one that was interrupted, in what the caller and the agents have.
func begunChange(own wire.Secrets, states map[string]api.SecretState) (c change, begun bool) {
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

// ask has one agent do a step.
func (r *Rotation) ask(ctx context.Context, shown wire.Secrets, a Agent, step api.SecretStep) (state api.SecretState, err error) {
	id, err := wire.NewIdentity(wire.DeriveKeys(shown.String()), "client")
	if err != nil {
		return state, err
	}
	id.Network = r.Network
	client := wire.StreamClient(id)
	defer client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, stepBound)
	defer cancel()
	body, err := json.Marshal(step)
	if err != nil {
		return state, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+a.Addr+api.PathSecret, bytes.NewReader(body))
	if err != nil {
		return state, err
	}
	resp, err := client.Do(req)
	if err = wire.ClassifyDialError(err); errors.Is(err, wire.ErrWrongSecret) {
		return state, err
	}
	if err != nil {
		return state, coded.Unreachable("the agent of %s does not answer: %w", a.Name, err).
			WithHint("All agents have to take part: start it, or, if its host is gone for good, ha remove %s --gone. Then repeat `ha secret rotate`.", a.Name)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	switch own := api.ReadError(text); {
	case err != nil:
		return state, err
	case own != nil:
		return state, own
	case resp.StatusCode == http.StatusNotFound:
		return state, coded.Refused(coded.CodeOldAgent, "the agent of %s is of a release that cannot change its secret", a.Name).
			WithHint("Upgrade all agents first. Nothing has changed.")
	case resp.StatusCode != http.StatusOK:
		return state, coded.Failed("%s: %s", a.Name, resp.Status)
	}
	return state, json.Unmarshal(text, &state)
}
