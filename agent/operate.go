package agent

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"ha/agent/coordinator"
	"ha/api"
	"ha/coded"
	"ha/raftfsm"
	"ha/wire"
)

// What people do with a cluster: they ask any agent, it passes on to the
// coordinator what only that can do, and the coordinator records it. What becomes
// of it stands in the replicated state, so that every agent can tell, whoever
// coordinates by then.

// operateBound bounds what one request to the coordinator may take.
const operateBound = 10 * time.Second

// clientName is in the certificates of command lines; agents have their ids there.
const clientName = "client"

func policyOf(s raftfsm.State, _ string, _ url.Values) (api.Policy, error) {
	return api.Policy{Settings: coordinator.Settings(s.Policy)}, nil
}

func (a *Agent) eventsOf(s raftfsm.State, _ string, q url.Values) (api.Events, error) {
	events := s.Events
	if after, err := strconv.ParseUint(q.Get("after"), 10, 64); err == nil {
		first := slices.IndexFunc(events, func(e raftfsm.Event) bool { return e.Index > after })
		if first < 0 {
			first = len(events)
		}
		events = events[first:]
	}
	n, err := strconv.Atoi(q.Get("n"))
	if err != nil || n < 0 || n > len(events) {
		n = len(events)
	}
	return api.Events{Events: slices.Concat([]raftfsm.Event{}, events[len(events)-n:]), Source: a.cfg.Name}, nil
}

func requestOf(s raftfsm.State, doing string, q url.Values) (api.Outcome, error) {
	index, err := strconv.ParseUint(q.Get("index"), 10, 64)
	if err != nil {
		return api.Outcome{}, coded.Usage("index: %q is not a number", q.Get("index"))
	}
	if id := q.Get("removed"); id != "" {
		return coordinator.Removal(&s, index, raftfsm.NodeID(id), doing), nil
	}
	return coordinator.Outcome(&s, index, raftfsm.NodeID(q.Get("target")), doing), nil
}

// operate serves what only the coordinator does. What an agent passed on is not
// passed on once more: two agents may take each other for the coordinator.
func operate[In, Out any](a *Agent, path string, do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if wire.PeerName(r.TLS) != clientName {
			take(do)(w, r)
			return
		}
		take(func(ctx context.Context, in In) (Out, error) {
			ctx, cancel := context.WithTimeout(ctx, operateBound)
			defer cancel()
			a.awaitLeader(ctx)
			out, err := atCoordinator(ctx, a, path, do, in)
			var own *coded.Error
			if err != nil && !errors.As(err, &own) {
				err = coded.NoQuorum("the coordinator does not answer: %w", err).WithHint("%s", coordinator.ErrNone.Hint)
			}
			return out, err
		})(w, r)
	}
}

// atCoordinator has the coordinator do something, be that this agent or another one.
func atCoordinator[In, Out any](ctx context.Context, a *Agent, path string, do func(context.Context, In) (Out, error), in In) (out Out, err error) {
	switch id, addr := a.leader(); id {
	case "":
		return out, coordinator.ErrNone
	case string(a.id):
		return do(ctx, in)
	default:
		return call[Out](ctx, a.client, addr, path, in)
	}
}

// look serves what every agent can tell from its copy of the state. The
// coordinator's is preferred: it is the newest.
func look[Out any](a *Agent, own func(s raftfsm.State, doing string, q url.Values) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s, _, doing, leading := a.coord.Status(); leading {
			out, err := own(s, doing, r.URL.Query())
			reply(w, out, err)
			return
		}
		doing := "no coordinator is elected"
		if id, addr := a.leader(); id != "" && id != string(a.id) && wire.PeerName(r.TLS) == clientName {
			ctx, cancel := context.WithTimeout(r.Context(), statusBound)
			out, err := call[Out](ctx, a.client, addr, r.URL.RequestURI(), nil)
			cancel()
			var refused *coded.Error
			if err == nil || errors.As(err, &refused) {
				reply(w, out, err)
				return
			}
			doing = "the coordinator does not answer"
		}
		out, err := own(a.fsm.State(), doing, r.URL.Query())
		reply(w, out, err)
	}
}
