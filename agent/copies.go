package agent

import (
	"context"
	"net/http"
	"time"

	"ha/api"
	"ha/raftfsm"
	"ha/status"
	"ha/wire"
)

// A rebuild is asked for like a switchover: what is recorded is done by the agents,
// whoever coordinates. How far it is stands in the recipient's reports, which the
// coordinator has; how it ended is in the state.

// rebuilds tells of all copies: the coordinator with their progress, without one each
// agent what it knows.
func (a *Agent) rebuilds(w http.ResponseWriter, r *http.Request) {
	if s, v, doing, leading := a.coord.Status(); leading {
		reply(w, status.RebuildsOf(&s, &v, doing, a.cfg.Name, time.Now()), nil)
		return
	}
	doing := "no coordinator is elected"
	if id, addr := a.leader(); id != "" && id != string(a.id) && wire.PeerName(r.TLS) == clientName {
		ctx, cancel := context.WithTimeout(r.Context(), statusBound)
		out, err := call[api.Rebuilds](ctx, a.client, addr, api.PathRebuild, nil)
		cancel()
		if err == nil {
			reply(w, out, nil)
			return
		}
		doing = "the coordinator does not answer"
	}
	s := a.fsm.State()
	reply(w, status.RebuildsOf(&s, &raftfsm.View{}, doing, a.cfg.Name, time.Now()), nil)
}
