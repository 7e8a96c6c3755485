// Package commits tells routers whether a commit took effect, if a change of primary left it without an answer.
// Start at [Service.Resolve].
//
// The agent answers once its epoch is settled, and the failover never waits for it. Every later primary must then have
// the floor, and also the new epoch's barrier, which a server with more of the old epoch does not receive.
//
// The router names the connection's ID, and GTIDs that were logged before it sent the commit. The candidates are all
// later transactions of the old primary that the new primary has executed. The agent must find the original connection
// ID of every candidate, in its relay log or, if the same server was promoted again, in its binary log.
//
// The proof of "committed": Exactly one candidate has the connection's ID, and it ends in an XID. IDs repeat after a
// restart, so that candidate must belong to the connection's epoch, and the connection must have committed in that
// epoch or be older than its revocation.
//
// The proof of "rolled back": No candidate has the ID. Every other replica, unless it is being rebuilt, reports within
// 3 s that it has left the old primary and has no more of its transactions than the new one. If the same server was
// promoted again, its mysqld is younger than the connection.
//
// In all other cases the outcome is unknown, for example in these:
//
// An epoch since the commit ended with accepted data loss, or passed to another server while it was asynchronous. The
// same applies after a reset of the GTIDs or a hand-back, and if the agent did not run during the commit's epoch.
//
// A candidate's connection is not recorded. MariaDB records none before 11.5, and a MySQL replica does not pass it on.
// Encrypted logs cannot be read. Without candidates, no log is needed.
//
// A candidate is not within the last 64 MB of the log, or its file was deleted more than a minute ago. While a router
// is connected, each agent keeps those relay logs open, so their space is freed that much later.
package commits

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"time"

	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/api/routing"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/raftfsm"
)

// Relay logs are short-lived around a change of primary, so they are listed every quickPoll for quickPeriod.
const (
	quickPoll   = 20 * time.Millisecond
	quickPeriod = 3 * time.Second
)

// Service collects evidence while the node is a replica, and answers questions when it has become the primary.
type Service struct {
	component.Defaults
	env    *component.Env
	routed func() bool
	relay  heldLogs

	mu        sync.Mutex
	journal   journal
	state     *raftfsm.State         // as last observed
	changed   chan struct{}          // closed when state is replaced
	inquiries map[[2]uint64]*inquiry // by the commit's epoch and the current one
}

// New returns the service. It keeps relay logs open only while routed reports that a router is connected.
func New(env *component.Env, routed func() bool) *Service {
	return &Service{env: env, routed: routed, state: new(raftfsm.State), changed: make(chan struct{}), inquiries: map[[2]uint64]*inquiry{}}
}

// Routes serves this node's position to the primary's agent.
func (svc *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathHolds, rpc.Get(func(ctx context.Context) (h holding, _ error) {
		n := svc.env.Node()
		if n == nil || n.Mysqld == nil {
			return h, coded.Failed("the agent manages no mysqld")
		}
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		if r := svc.env.LastReport().Replica; r != nil && r.IOWanted { // before the position, which is then final
			h.Source = r.SourceUUID
		}
		pos, err := n.Mysqld.Replica.Position(ctx)
		h.GTIDs = pos.All()
		return h, err
	}))
}

// RunWithMysqld follows the epochs and the relay log until ctx ends.
func (svc *Service) RunWithMysqld(ctx context.Context) error {
	if svc.env.Node().Admin != nil {
		component.RunBounded(ctx, svc.watch)
	}
	return nil
}

func (svc *Service) watch(ctx context.Context) {
	defer svc.relay.close()
	admin := svc.env.Node().Admin
	first, changed := svc.env.Cluster.Watch()
	var quickUntil time.Time
	for s := &first; ctx.Err() == nil; {
		svc.observe(s)
		pause := wait.Next()
		var paths []string
		if svc.routed() && admin.Process.Alive() {
			paths, _ = admin.Replica.RelayPaths() // readLog reports an error that lasts
			if time.Now().Before(quickUntil) {
				pause = quickPoll
			}
		}
		svc.relay.update(time.Now(), paths)
		if s.Rebuilding(svc.env.ID) { // the copy may need the space
			svc.relay.close()
		}
		select {
		case <-changed:
			var next raftfsm.State
			if next, changed = svc.env.Cluster.Watch(); next.AuthIndex != s.AuthIndex {
				quickUntil = time.Now().Add(quickPeriod)
			}
			s = &next
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

func (svc *Service) observe(s *raftfsm.State) {
	now := time.Now()
	process, ordered := svc.env.Node().Admin.Process.ProcessID(), svc.env.LastReport().Token.Epoch
	svc.mu.Lock()
	defer svc.mu.Unlock()
	svc.journal.observe(now, s, process, ordered)
	maps.DeleteFunc(svc.inquiries, func(_ [2]uint64, q *inquiry) bool { return now.Sub(q.begun) > keepFor })
	if s != svc.state {
		close(svc.changed)
		svc.state, svc.changed = s, make(chan struct{})
	}
}

// Resolve returns what can be proven about a commit. It waits until this node is the settled primary of a later epoch,
// or ctx ends.
func (svc *Service) Resolve(ctx context.Context, c routing.Commit) routing.Outcome {
	out := svc.resolve(ctx, c, time.Now().Add(-c.Age))
	svc.env.Log.Debug("looked up an interrupted commit", "commit", c, "outcome", out)
	return out
}

func (svc *Service) resolve(ctx context.Context, c routing.Commit, opened time.Time) routing.Outcome {
	s := svc.awaitSettled(ctx, c.Epoch)
	if s == nil {
		return unknown("this node has not completed a promotion since the commit")
	}
	if r := svc.env.LastReport(); raftfsm.HasProblem(&r, coded.CodeBinlogFilter) {
		return unknown("the primary keeps some changes out of its binary log")
	}
	q, why := svc.inquiry(s, c)
	if q == nil {
		return unknown(why)
	}
	out, err := q.answer(ctx, c, opened)
	if err != nil {
		return unknown("cannot look up the commit: " + err.Error())
	}
	return out
}

// awaitSettled returns a state in which this node is the settled primary of a later epoch, or nil if ctx ends first.
func (svc *Service) awaitSettled(ctx context.Context, after uint64) *raftfsm.State {
	for {
		svc.mu.Lock()
		s, changed := svc.state, svc.changed
		svc.mu.Unlock()
		// The lease shows that the state is not an old one.
		if s.Epoch > after && s.Phase == raftfsm.PhaseSettled && s.Primary == svc.env.ID && svc.env.LastReport().LeaseEpoch == s.Epoch {
			return s
		}
		select {
		case <-changed:
		case <-time.After(wait.Next()):
		case <-ctx.Done():
			return nil
		}
	}
}

// inquiry returns the inquiry for a commit's epoch, or why there can be no proof.
func (svc *Service) inquiry(s *raftfsm.State, c routing.Commit) (*inquiry, string) {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	way, why := svc.journal.succession(s, c.Epoch, c.Server)
	if why != "" {
		return nil, why
	}
	key := [2]uint64{c.Epoch, s.Epoch}
	if svc.inquiries[key] == nil {
		svc.inquiries[key] = svc.newInquiry(s, way)
	}
	return svc.inquiries[key], ""
}
