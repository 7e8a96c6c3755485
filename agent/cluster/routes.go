package cluster

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/coordinator"
	"ha/api"
	"ha/health/status"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/raftfsm"
)

// Routes serves the coordinator's part of the API, and orders for this node.
func (cn *Conn) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathCoordinator, rpc.Get(cn.handleStatus))
	mux.HandleFunc("POST "+api.PathSwitchover, serveOperation(cn, api.PathSwitchover, cn.switchover))
	mux.HandleFunc("POST "+api.PathFailover, serveOperation(cn, api.PathFailover, cn.Coordinator.Failover))
	mux.HandleFunc("POST "+api.PathRemove, serveOperation(cn, api.PathRemove, cn.Coordinator.Remove))
	mux.HandleFunc("GET "+api.PathRequest, serveQuery(cn, cn.Outcome))
	mux.HandleFunc("GET "+api.PathPolicy, serveQuery(cn, policyOf))
	mux.HandleFunc("POST "+api.PathPolicy, serveOperation(cn, api.PathPolicy, cn.Coordinator.SetPolicy))
	mux.HandleFunc("GET "+api.PathEvents, serveQuery(cn, cn.Events))
	mux.HandleFunc("POST "+api.PathMaintenance, serveOperation(cn, api.PathMaintenance, cn.Coordinator.Maintain))
	mux.HandleFunc("GET "+api.PathRebuild, cn.rebuilds)
	mux.HandleFunc("POST "+api.PathRebuild, serveOperation(cn, api.PathRebuild, cn.Coordinator.AskRebuild))
	mux.HandleFunc("POST "+api.PathRebuildCancel, serveOperation(cn, api.PathRebuildCancel, cn.Coordinator.CancelRebuild))
	mux.HandleFunc("POST "+api.PathReport, rpc.FromNode(func(r raftfsm.Report) raftfsm.NodeID { return r.Node }, cn.Coordinator.Report))
	mux.HandleFunc("POST "+api.PathHandOver, rpc.FromNode(func(h api.HandOver) raftfsm.NodeID { return h.From }, cn.Coordinator.RequestHandOver))
	mux.HandleFunc("POST "+api.PathCutoverAt, rpc.FromNode(func(c api.CutoverAt) raftfsm.NodeID { return c.Node }, cn.Coordinator.Cutover))
	mux.HandleFunc("POST "+api.PathHandBack, rpc.FromNode(func(c api.CutoverAt) raftfsm.NodeID { return c.Node }, cn.Coordinator.HandBack))
	mux.HandleFunc("POST "+api.PathNote, rpc.FromNode(func(n api.Note) raftfsm.NodeID { return n.Node }, cn.Coordinator.RecordEvent))
	mux.HandleFunc("POST "+api.PathPage, rpc.Post(cn.Coordinator.WriteRecord))
	mux.HandleFunc("POST "+api.PathOrder, rpc.Post(cn.execute))
	mux.HandleFunc("POST "+api.PathNews, rpc.Post(cn.handleReportRequest))
}

// switchover passes a request to this agent's coordinator, and warns of routers that will not follow.
func (cn *Conn) switchover(ctx context.Context, in api.Ask) (api.Begun, error) {
	b, err := cn.Coordinator.Switchover(ctx, in)
	b.Warnings = append(b.Warnings, status.RefusedRouters(cn.wire.RefusedRouters())...)
	return b, err
}

func (cn *Conn) handleStatus(ctx context.Context) (api.Status, error) {
	st, ok := cn.CoordinatorStatus(ctx)
	if !ok {
		return st, coordinator.ErrNotCoordinator
	}
	return st, nil
}

// clientName is the name in the command-line client's certificate. An agent's certificate has its node ID instead.
const clientName = "client"

func policyOf(s raftfsm.State, _ string, _ url.Values) (api.Policy, error) {
	return api.Policy{Settings: coordinator.Settings(s.Policy)}, nil
}

// Events returns the events of s, limited by the optional query parameters "after" (a Raft index) and "n" (a count).
func (cn *Conn) Events(s raftfsm.State, _ string, q url.Values) (api.Events, error) {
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
	return api.Events{Events: append([]raftfsm.Event{}, events[len(events)-n:]...), Source: cn.Config.Name}, nil
}

// Outcome returns the progress of the request that the query names. A switchover is done only once the former
// primary's host may be switched off.
func (cn *Conn) Outcome(s raftfsm.State, doing string, q url.Values) (api.Outcome, error) {
	index, err := strconv.ParseUint(q.Get("index"), 10, 64)
	if err != nil {
		return api.Outcome{}, coded.Usage("index: %q is not a number", q.Get("index"))
	}
	if id := q.Get("removed"); id != "" {
		o := coordinator.Removal(&s, index, raftfsm.NodeID(id), doing)
		if o.OK && cn.votesAreMoving() {
			return api.Outcome{Doing: "moving its vote", Events: []raftfsm.Event{}, Primary: o.Primary, Epoch: o.Epoch}, nil
		}
		return o, nil
	}
	o := coordinator.Outcome(&s, index, raftfsm.NodeID(q.Get("target")), doing)
	if o.OK && raftfsm.VoteIsMoving(&s, cn.RaftServers()) {
		return api.Outcome{Doing: "moving the only vote to " + o.Primary, Events: []raftfsm.Event{}, Primary: o.Primary, Epoch: o.Epoch}, nil
	}
	return o, nil
}

// votesAreMoving reports whether this agent is the coordinator, and is about to change the Raft configuration.
func (cn *Conn) votesAreMoving() bool {
	s, v, _, moving := cn.Coordinator.Status()
	if moving {
		_, moving = raftfsm.DecideVoters(s, v, cn.RaftServers(), cn.Raft.LastIndex())
	}
	return moving
}

// serveOperation serves a request that only the coordinator handles. It forwards a request at most once,
// because two agents may each believe that the other is the coordinator. The result is in the replicated
// state, so every agent can report it, even after the coordinator has changed.
func serveOperation[In, Out any](cn *Conn, path string, do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if wire.PeerName(r.TLS) != clientName {
			rpc.Post(do)(w, r)
			return
		}
		rpc.Post(func(ctx context.Context, in In) (Out, error) {
			ctx, cancel := context.WithTimeout(ctx, rpc.CoordinatorTimeout)
			defer cancel()
			cn.AwaitLeader(ctx)
			out, err := atCoordinator(ctx, cn, path, do, in)
			return out, unanswered(err)
		})(w, r)
	}
}

// serveQuery serves a query from the replicated state, preferring the coordinator's copy, which is the newest.
func serveQuery[Out any](cn *Conn, own func(s raftfsm.State, doing string, q url.Values) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if s, _, doing, leading := cn.Coordinator.Status(); leading {
			out, err := own(s, doing, r.URL.Query())
			rpc.Reply(w, out, err)
			return
		}
		doing := "no coordinator is elected"
		if id, addr := cn.Leader(); id != "" && id != string(cn.ID) && wire.PeerName(r.TLS) == clientName {
			out, err := rpc.CallWithin[Out](r.Context(), rpc.StatusTimeout, cn.HTTP, addr, r.URL.RequestURI(), nil)
			var refused *coded.Error
			if err == nil || errors.As(err, &refused) {
				rpc.Reply(w, out, err)
				return
			}
			doing = "the coordinator does not answer"
		}
		out, err := own(cn.CachedState(), doing, r.URL.Query())
		rpc.Reply(w, out, err)
	}
}

// A rebuild is recorded in the replicated state, so it survives a change of coordinator. Its result is stored
// there too, but only the coordinator knows its progress, from the reports of the node that is being rebuilt.

// rebuilds lists all rebuilds. Only the coordinator can include their progress.
func (cn *Conn) rebuilds(w http.ResponseWriter, r *http.Request) {
	if s, v, doing, leading := cn.Coordinator.Status(); leading {
		rpc.Reply(w, status.RebuildsOf(&s, &v, doing, cn.Config.Name, time.Now()), nil)
		return
	}
	doing := "no coordinator is elected"
	if id, addr := cn.Leader(); id != "" && id != string(cn.ID) && wire.PeerName(r.TLS) == clientName {
		out, err := rpc.CallWithin[api.Rebuilds](r.Context(), rpc.StatusTimeout, cn.HTTP, addr, api.PathRebuild, nil)
		if err == nil {
			rpc.Reply(w, out, nil)
			return
		}
		doing = "the coordinator does not answer"
	}
	s := cn.CachedState()
	rpc.Reply(w, status.RebuildsOf(&s, &raftfsm.View{}, doing, cn.Config.Name, time.Now()), nil)
}
