// Package membership creates or joins a cluster, and keeps the cluster's record of this node up to date. Start at
// membership.go, which chooses at startup between resuming, joining (join.go) and bootstrapping (bootstrap.go).
//
// This is the joining node's side: agent/coordinator admits and removes members, and raftfsm decides which of them
// vote. raftnode/bootstrap chooses the initial host that bootstraps.
package membership

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ha/agent/cluster"
	"ha/agent/cluster/rpc"
	"ha/agent/component"
	"ha/api"
	"ha/gossip"
	"ha/internal/coded"
	"ha/internal/statefile"
	"ha/internal/wait"
	"ha/raftfsm"
)

// Service manages this node's membership.
type Service struct {
	*component.Env
	component.Defaults
	conn       *cluster.Conn
	installed  *Installation
	checkVIP   func(context.Context) error
	notifyInit func(state string)

	// candidate is set while this host waits for the other hosts with which it will bootstrap a cluster.
	candidate atomic.Pointer[api.Candidate]
	// external is the external source that a new cluster is to replicate from, if any.
	external *raftfsm.ExternalSource
	// inspected is true once this agent has checked whether the existing MySQL data belong to a replica.
	inspected bool
}

// New returns the membership service. checkVIP must fail if another host is using one of the configured virtual IPs.
// notifyInit reports progress to the init system.
func New(env *component.Env, conn *cluster.Conn, installed *Installation, checkVIP func(context.Context) error, notifyInit func(state string)) *Service {
	return &Service{Env: env, conn: conn, installed: installed, checkVIP: checkVIP, notifyInit: notifyInit}
}

// Routes adds the HTTP routes that other hosts call to join or create a cluster.
func (svc *Service) Routes(mux *http.ServeMux) {
	mux.HandleFunc("GET "+api.PathBootstrap, rpc.Get(svc.candidacy))
	mux.HandleFunc("POST "+api.PathJoin, rpc.Post(svc.handleJoin))
	mux.HandleFunc("POST "+api.PathKnown, rpc.Post(svc.handleInvitation))
}

// RunAsMember runs the background tasks of a node that has joined. It returns only after its last write to
// data_dir, because that directory may be unmounted once the agent has stopped.
func (svc *Service) RunAsMember(ctx context.Context) {
	component.RunAll(ctx, svc.savePeers, func(ctx context.Context) {
		component.RunBounded(ctx, svc.conn.RunGossip, svc.inviteWipedHosts, svc.keepAnnounced, svc.watchOtherClusters, svc.installed.watch)
	})
}

// Join makes this node a cluster member: it resumes the membership recorded in data_dir, joins through the
// configured addresses, or bootstraps a new cluster. fresh is true if the node ID is new. An existing member
// reconnects asynchronously, in a task that Join passes to background.
func (svc *Service) Join(ctx context.Context, fresh bool, background func(func() error)) error {
	if c := svc.Config; c.Acknowledge || !c.Witness && svc.MysqldConfig("").BindAddress == "" { // the node listens on mysql.host
		if _, err := svc.Names.AwaitLocal(ctx, c.MySQL.Host, svc.Log); err != nil {
			return coded.Failed("mysql.host: %w", err)
		}
	}
	servers := svc.conn.RaftServers()
	begun := svc.Cluster.ClusterID() == "" && len(servers) == 1 && servers[0].ID == svc.ID // bootstrap was interrupted
	switch {
	case svc.Config.BootstrapExpect > 0 && begun:
		return svc.bootstrapCluster(ctx)
	case svc.Config.BootstrapExpect > 0 && !svc.conn.Raft.HasState():
		return svc.awaitInitialHosts(ctx)
	case svc.conn.Raft.HasState() && (len(svc.Config.Join) > 0 || svc.Cluster.ClusterID() != ""):
		if len(svc.Config.Join) > 0 { // the agent may have exited before it stored its first log entry
			svc.conn.Raft.ExpectJoin()
		}
		background(func() error { return svc.resume(ctx) })
		return nil
	case len(svc.Config.Join) == 0:
		return svc.bootstrapUnlessMember(ctx)
	}
	if fresh {
		svc.Log.Info("joining", "seeds", svc.Config.Join)
	}
	return svc.join(ctx)
}

// Status returns the cluster's status, with a warning if this node was removed.
func (svc *Service) Status(ctx context.Context) (api.Status, error) {
	st := svc.conn.Status(ctx)
	known := slices.ContainsFunc(st.Nodes, func(n api.NodeStatus) bool { return n.ID == string(svc.ID) })
	if _, member := svc.conn.FSM.Member(svc.ID); member && !known && !svc.Cluster.Removed() {
		ctx, cancel := context.WithTimeout(ctx, rpc.StatusTimeout)
		defer cancel()
		svc.askRemoved(ctx)
	}
	if svc.Cluster.Removed() {
		st = asRemoved(st, svc.Config.Name)
	}
	return st, nil
}

// askRemoved asks the cluster whether this node was removed. The local copy of the state may not show the
// removal if this node was starting or unreachable at the time.
func (svc *Service) askRemoved(ctx context.Context) {
	if _, err := svc.Announce(ctx); coded.CodeOf(err) == coded.CodeRemoved {
		svc.conn.MarkRemoved()
	}
}

// savePeers saves the members' addresses to a file in data_dir whenever they change.
func (svc *Service) savePeers(ctx context.Context) {
	var last []string
	for {
		s, changed := svc.Cluster.Watch()
		var now []string
		for _, m := range s.Members {
			now = append(now, m.Address)
		}
		if !slices.Equal(last, now) {
			if err := svc.writePeers(now); err != nil {
				svc.Log.Warn("cannot save the members' addresses", "err", err)
			}
			last = now
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
			_ = wait.For(ctx, 100*time.Millisecond) // batch several changes into one write
		}
	}
}

func (svc *Service) writePeers(addrs []string) error {
	return statefile.Peers.In(svc.Config.DataDir).WriteJSON(addrs)
}

// announceInterval is the interval between checks that the cluster knows this node's configuration.
const announceInterval = 10 * time.Second

// keepAnnounced sends this node's settings to the coordinator whenever the cluster's record of them is out of date.
// That happens after an upgrade, if the cluster did not support all the settings when the node joined.
func (svc *Service) keepAnnounced(ctx context.Context) {
	for (!svc.Config.Witness || svc.Config.Acknowledge) && wait.Idle(ctx, announceInterval) == nil {
		s := svc.Cluster.CachedState()
		if _, member := s.Member(svc.ID); !member || svc.upToDate(s) {
			continue
		}
		if _, err := svc.Announce(ctx); err != nil {
			svc.Log.Debug("cannot announce this node's configuration", "err", err)
		}
	}
}

// Problems reports an installed server or a role that does not suit the cluster's flavor, and other clusters.
func (svc *Service) Problems() []raftfsm.Problem {
	refusal := svc.installed.refusal()
	if c := svc.Config; c.Witness && c.Acknowledge {
		s := svc.Cluster.CachedState()
		refusal = s.CheckFlavor(raftfsm.Member{Name: c.Name, Witness: true, KeepsLog: true}, s.Flavor)
	}
	if refusal.Code == "" {
		return svc.otherClusters()
	}
	return append(svc.otherClusters(), raftfsm.Problem{Code: refusal.Code, Text: "this host " + refusal.Predicate})
}

// otherClusters reports agents of other clusters that gossip has discovered.
func (svc *Service) otherClusters() []raftfsm.Problem {
	g := svc.conn.Gossip()
	if g == nil {
		return nil
	}
	foreign := slices.DeleteFunc(g.Foreign(), func(p gossip.Peer) bool { return !p.Alive })
	if len(foreign) == 0 {
		return nil
	}
	var hosts []string
	for _, p := range foreign {
		hosts = append(hosts, fmt.Sprintf("%s at %s (cluster %s)", p.Name, p.Addr, p.Cluster))
	}
	slices.Sort(hosts)
	return []raftfsm.Problem{{Code: coded.CodeTwoClusters, Text: "found agents of another cluster, which may also accept writes: " + strings.Join(hosts, ", ")}}
}

// otherClustersInterval is the interval between checks whether gossip has found another cluster.
const otherClustersInterval = 3 * time.Second

// watchOtherClusters has the primary's agent search for other clusters. It records an event when it meets one, so that
// the history shows it even after the two have lost contact again.
func (svc *Service) watchOtherClusters(ctx context.Context) {
	for recorded := false; !svc.Config.Witness && wait.Idle(ctx, otherClustersInterval) == nil; {
		primary := svc.Cluster.CachedState().Primary == svc.ID
		svc.conn.Gossip().SetSearching(primary)
		if met := svc.otherClusters(); len(met) == 0 {
			recorded = false
		} else if primary && !recorded {
			recorded = true
			svc.Cluster.Record(met[0].Code + ": " + met[0].Text)
		}
	}
}
