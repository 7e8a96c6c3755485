package agent

import (
	"context"
	"fmt"
	"net/http"

	"ha/agent/coordinator"
	"ha/api"
	"ha/raftfsm"
	"ha/verify"
	"ha/wire"
)

// routes are all that an agent is asked by who holds the cluster's secret.
func (a *Agent) routes() http.Handler {
	mux, data := a.readOnly(), &dataReader{a: a}
	mux.HandleFunc("GET "+api.PathCoordinator, answer(a.coordinates))
	mux.HandleFunc("GET "+api.PathCertificates, answer(a.certificates))
	mux.HandleFunc("GET "+api.PathStarted, answer(a.started))
	mux.HandleFunc("GET "+api.PathBootstrap, answer(a.candidacy))

	mux.HandleFunc("POST "+api.PathSwitchover, operate(a, api.PathSwitchover, a.coord.Switchover))
	mux.HandleFunc("POST "+api.PathFailover, operate(a, api.PathFailover, a.coord.Failover))
	mux.HandleFunc("POST "+api.PathRemove, operate(a, api.PathRemove, a.coord.Remove))
	mux.HandleFunc("GET "+api.PathRequest, look(a, requestOf))
	mux.HandleFunc("GET "+api.PathPolicy, look(a, policyOf))
	mux.HandleFunc("POST "+api.PathPolicy, operate(a, api.PathPolicy, a.coord.SetPolicy))
	mux.HandleFunc("GET "+api.PathEvents, look(a, a.eventsOf))
	mux.HandleFunc("POST "+api.PathMaintenance, operate(a, api.PathMaintenance, a.coord.Maintain))
	mux.HandleFunc("GET "+api.PathRebuild, a.rebuilds)
	mux.HandleFunc("POST "+api.PathRebuild, operate(a, api.PathRebuild, a.coord.AskRebuild))
	mux.HandleFunc("POST "+api.PathRebuildCancel, operate(a, api.PathRebuildCancel, a.coord.CancelRebuild))

	job := &mysqldJob{a: a}
	mux.HandleFunc("POST "+api.PathMysqld, take(job.take))
	mux.HandleFunc("GET "+api.PathMysqld, answer(job.isStopping))
	mux.HandleFunc("POST "+api.PathCutover, take((&cutoverJob{a: a}).take))
	mux.HandleFunc("POST "+api.PathSecret, take(a.secrets.step))

	mux.HandleFunc("POST "+api.PathJoin, take(a.takeJoin))
	mux.HandleFunc("POST "+api.PathReport, from(func(r raftfsm.Report) raftfsm.NodeID { return r.Node }, a.coord.Report))
	mux.HandleFunc("POST "+api.PathHandOver, from(func(h api.HandOver) raftfsm.NodeID { return h.From }, a.coord.TakeHandOver))
	mux.HandleFunc("POST "+api.PathCutoverAt, from(func(c api.CutoverAt) raftfsm.NodeID { return c.Node }, a.coord.Cutover))
	mux.HandleFunc("POST "+api.PathHandBack, from(func(c api.CutoverAt) raftfsm.NodeID { return c.Node }, a.coord.HandBack))
	mux.HandleFunc("POST "+api.PathNote, from(func(n api.Note) raftfsm.NodeID { return n.Node }, a.coord.TakeNote))

	mux.HandleFunc("POST "+api.PathPage, take(a.coord.TakePage))

	mux.HandleFunc("POST "+api.PathOrder, take(a.execute))
	mux.HandleFunc("POST "+api.PathNews, take(a.news))
	mux.HandleFunc("POST "+api.PathKnown, take(a.takeKnown))
	mux.HandleFunc("POST "+api.PathConnected, take(a.takeConnected))
	mux.HandleFunc("POST "+api.PathSurvivor, take(a.survivor))

	mux.HandleFunc("POST "+api.PathBackup, a.giveBackup)
	mux.HandleFunc("POST "+api.PathCopy, a.giveCopy)
	mux.HandleFunc("POST "+api.PathVerify, verify.Notes(data.compare))
	mux.HandleFunc("POST "+api.PathData, verify.Data(data.open))
	mux.HandleFunc("POST "+api.PathMemory, verify.Notes((&dataReader{a: a}).memory))
	return a.unlessEstranged(mux)
}

// local serves the unix socket: what reads, and what is about this host alone.
// Who may open the socket may do that: it is 0600.
func (a *Agent) local() http.Handler {
	mux := a.readOnly()
	mux.HandleFunc("POST "+api.PathStepDown, take(a.stepDown))
	mux.HandleFunc("POST "+api.PathStopForShutdown, take(a.stopForShutdown))
	mux.HandleFunc("POST "+api.PathDoctor, take(a.diagnose))
	mux.HandleFunc("POST "+api.PathRecover, take(a.recover))
	return mux
}

func (a *Agent) readOnly() *http.ServeMux {
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+api.PathPing, answer(a.ping))
	mux.HandleFunc("GET "+api.PathSelf, answer(a.selfView))
	mux.HandleFunc("GET "+api.PathStatus, answer(a.Status))
	return mux
}

// from serves what an agent says of its own node, and of no other.
func from[In, Out any](node func(In) raftfsm.NodeID, do func(context.Context, In) (Out, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		take(func(ctx context.Context, in In) (out Out, err error) {
			if peer := wire.PeerName(r.TLS); peer != string(node(in)) {
				return out, fmt.Errorf("%s says something of %s", peer, node(in))
			}
			return do(ctx, in)
		})(w, r)
	}
}

func (a *Agent) coordinates(ctx context.Context) (api.Status, error) {
	st, ok := a.coordinatorStatus(ctx)
	if !ok {
		return st, coordinator.ErrNot
	}
	return st, nil
}
