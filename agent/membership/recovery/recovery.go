// Package recovery restores a cluster after most of its voting agents are permanently lost. An operator runs
// `ha recover` on a surviving host and names the lost hosts. That host's agent restarts as the only member of a
// new Raft group, and the other surviving agents join it.
//
// Start at recovery.go; survivors.go has the checks. raftnode rewrites the Raft store.
package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"ha/agent/cluster"
	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/api/local"
	"ha/internal/coded"
	"ha/internal/wire"
	"ha/raftfsm"
	"ha/raftnode"
	"ha/raftnode/state"
)

// restartDelay leaves time to send the reply to `ha recover` before the agent restarts.
const restartDelay = 200 * time.Millisecond

// Service answers `ha recover`, and learns of recoveries on other hosts.
type Service struct {
	*component.Env
	conn    *cluster.Conn
	network wire.Network
	stop    func(error)
}

// New returns the service. A nil network means the real network. stop ends the agent with an error.
func New(env *component.Env, conn *cluster.Conn, network wire.Network, stop func(error)) *Service {
	return &Service{Env: env, conn: conn, network: network, stop: stop}
}

// Routes adds the route that other surviving agents call during a recovery.
func (svc *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathSurvivor, rpc.Post(svc.survivor))
}

// LocalRoutes serves `ha recover`.
func (svc *Service) LocalRoutes(mux *http.ServeMux) {
	mux.HandleFunc("POST "+api.PathRecover, rpc.Post(svc.Recover))
}

// ErrRestart stops an agent whose Raft group has to be formed again. The caller starts a new agent.
var ErrRestart = coded.Failed("the agent has to restart to form a new Raft group").WithHint("start the agent again")

// Recover serves `ha recover`. If the recovery is refused, the reply holds the reason and the hosts that were found.
func (svc *Service) Recover(ctx context.Context, ask api.AskRecover) (api.Recovery, error) {
	ctx, cancel := context.WithTimeout(ctx, local.RecoverTimeout)
	defer cancel()
	svc.conn.AwaitLeader(ctx) // do not mistake an election for a lost majority
	r := svc.survey(ctx)
	doc := r.document()
	no := r.refusal()
	if no == nil && !ask.DryRun {
		if no = cmp.Or(r.checkConfirmed(ask.Lost), r.checkLossAccepted(ask.AllowLoss)); no == nil {
			no = svc.giveUp(ctx, r)
		}
		doc.Begun = no == nil
	}
	if no != nil {
		doc.Exit, doc.Code, doc.Text, doc.Next = no.Exit, no.Code, no.Error(), no.Hint
	}
	return doc, nil
}

// giveUp permanently excludes the lost hosts from the Raft group. Once that is recorded, the recovery cannot be undone.
func (svc *Service) giveUp(ctx context.Context, r *survey) *coded.Error {
	if busy := svc.conn.Raft.Promise(string(svc.ID)); busy != "" {
		return recovering(r.state.Name(raftfsm.NodeID(busy)))
	}
	above := r.here.Stored.Index
	for _, s := range r.up {
		if s.Node != svc.ID {
			m := r.members[slices.IndexFunc(r.members, func(m raftfsm.Member) bool { return m.ID == s.Node })]
			now, err := rpc.Call[api.Survivor](ctx, svc.HTTP, m.Address, api.PathSurvivor, api.AskSurvivor{By: svc.ID})
			if err != nil {
				svc.conn.Raft.ReleasePromise(string(svc.ID))
				return coded.Busy("the agent of %s stopped answering before the recovery could begin: %w", m.Name, err).WithHint("run `ha recover` again")
			}
			_ = svc.conn.Raft.Learn(now.Generation) // an earlier recovery may not have reached this host
			if now.Busy != "" {
				svc.conn.Raft.ReleasePromise(string(svc.ID))
				return recovering(now.Busy)
			}
			s = now
		}
		above = max(above, s.Stored.Index)
		if s.Report != nil {
			above = max(above, s.Report.Token.Index)
		}
	}
	var lost []raftnode.GivenUp
	for _, m := range r.lost {
		lost = append(lost, raftnode.GivenUp{ID: string(m.ID), Name: m.Name})
	}
	f := state.Formation{At: time.Now().UnixMilli(), Text: "the majority was lost: " + names(r.lost) + " given up on " + svc.Config.Name}
	f.Lossy = r.unproven()
	for _, m := range r.lost {
		f.Lost = append(f.Lost, m.ID)
	}
	if later := r.laterEpoch(); later != nil {
		f.Epoch, f.Primary = later.epoch, later.primary
	}
	formation, err := json.Marshal(f)
	if err != nil {
		return coded.Failed("%w", err)
	}
	l, err := svc.conn.Raft.GiveUp(lost, above, formation)
	if err != nil {
		svc.conn.Raft.ReleasePromise(string(svc.ID))
		return coded.Failed("nothing was changed: %w", err)
	}
	svc.Log.Warn("the cluster continues without the lost hosts", "recovery", l, "lost", names(r.lost))
	r.ask(ctx, r.survivors(), api.AskSurvivor{Generation: &l}) // an agent that misses this request learns of the recovery through gossip
	time.AfterFunc(restartDelay, func() { svc.stop(ErrRestart) })
	return nil
}

func recovering(by string) *coded.Error {
	e := coded.Busy("%s is recovering the cluster", by).WithHint("follow the recovery with `ha status`, or try again in %s", raftnode.PromiseDuration)
	e.Code = coded.CodeInProgress
	return e
}

// survivor answers an agent that is searching for the surviving members.
func (svc *Service) survivor(ctx context.Context, ask api.AskSurvivor) (api.Survivor, error) {
	s := api.Survivor{
		Node:       svc.ID,
		Name:       svc.Config.Name,
		Cluster:    svc.Cluster.ClusterID(),
		Leader:     svc.coordinating(ctx),
		Generation: svc.conn.Raft.Generation(),
	}
	if ask.Generation != nil {
		if err := svc.conn.Raft.Learn(*ask.Generation); err != nil {
			return s, coded.Failed("%s cannot record the recovery: %w", svc.Config.Name, err)
		}
	}
	var err error
	s.Stored, err = svc.conn.Raft.Stored()
	if err != nil {
		return s, coded.Failed("the Raft store of %s cannot be read: %w", svc.Config.Name, err)
	}
	if n := svc.Node(); n != nil {
		r := n.Report()
		s.Report = &r
	}
	if ask.By != "" {
		if busy := svc.conn.Raft.Promise(string(ask.By)); busy != "" {
			st := svc.Cluster.CachedState()
			s.Busy = st.Name(raftfsm.NodeID(busy))
		}
	}
	if len(ask.Reach) > 0 {
		st := svc.Cluster.CachedState()
		s.Reached = svc.probeHosts(ctx, slices.DeleteFunc(slices.Clone(st.Members), func(m raftfsm.Member) bool { return !slices.Contains(ask.Reach, m.ID) }))
	}
	return s, nil
}

// coordinating returns the coordinator's node ID, or "". If that is this node, it first verifies its leadership.
func (svc *Service) coordinating(ctx context.Context) raftfsm.NodeID {
	id, _ := svc.conn.Raft.Leader()
	if id == string(svc.ID) {
		ctx, cancel := context.WithTimeout(ctx, rpc.StatusTimeout)
		defer cancel()
		if svc.conn.Raft.VerifyLeader(ctx) != nil {
			return ""
		}
	}
	return raftfsm.NodeID(id)
}
