// Package cluster connects an agent to its cluster: Raft, gossip, the coordinator, events and status. It finds other
// agents' addresses, carries reports and orders, forwards clients' requests to the coordinator, and runs the
// coordinator while this node is the Raft leader. It also answers an agent's questions about the cluster when there is
// no coordinator. Start at cluster.go.
//
// Joining is in agent/membership, and Raft itself in raftnode. This package collects the input of `ha status`;
// health/status evaluates it.
package cluster

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"ha/agent/component"
	"ha/agent/coordinator"
	"ha/api"
	"ha/gossip"
	"ha/health/status/explain"
	"ha/internal/hostnames"
	"ha/internal/wire"
	"ha/raftfsm"
	"ha/raftnode"
	"ha/raftnode/state"
)

// Conn is this agent's connection to its cluster. It implements [component.Cluster].
type Conn struct {
	*component.Env
	started time.Time
	FSM     *state.FSM
	// Raft and Coordinator are set by Open.
	Raft        *raftnode.Node
	Coordinator *coordinator.Coordinator
	// Resolver asks DNS itself. It is for joining, which needs the current addresses of a name; all else uses Names.
	Resolver hostnames.Resolver

	wire      *wire.Server
	routers   Routers
	outage    func(took time.Duration, switchover bool)
	gossip    atomic.Pointer[gossip.Gossip]
	macs      func() string
	events    chan string
	failovers chan explain.Seen
	removed   atomic.Bool
}

// New returns a connection that is not open yet, and stores it in env.Cluster.
func New(env *component.Env) *Conn {
	cn := &Conn{
		Env:       env,
		started:   time.Now(),
		FSM:       state.New(),
		events:    make(chan string, maxQueuedEvents),
		failovers: make(chan explain.Seen, maxQueuedEvents),
	}
	env.Cluster = cn
	return cn
}

// Routers are the routers that are connected to this agent.
type Routers interface {
	coordinator.Routers
	List() []api.RouterStatus
}

// Options are the arguments of [Conn.Open].
type Options struct {
	Wire     *wire.Server
	Identity *wire.Identity
	Routers  Routers
	// Fail is called when Raft cannot continue.
	Fail func(error)
	// Outage is called on the coordinator after a change of primary, with the time for which writes were unavailable.
	Outage func(took time.Duration, switchover bool)
	// Step, if set, is called at each step that the coordinator takes, so that tests can crash the agent there.
	Step func(step string)
}

// Open starts Raft. If it succeeds, the caller has to shut Raft down.
func (cn *Conn) Open(o Options) (err error) {
	cn.wire = o.Wire
	cn.outage = o.Outage
	cn.FSM.TooNew = o.Fail
	cn.routers = o.Routers
	for _, client := range []*http.Client{cn.HTTP, cn.Streams} {
		client.Transport = &memberTransport{RoundTripper: client.Transport, fsm: cn.FSM, names: cn.Names, addressOf: cn.addressOf}
	}
	cn.Raft, err = raftnode.Open(raftnode.Config{Dir: cn.Config.DataDir, ID: string(cn.ID), Addr: cn.Config.Advertise, FSM: cn.FSM,
		Listener: o.Wire.Raft(), Logger: cn.Log, Resolve: cn.addressOf, Fatal: o.Fail, Marks: cn.raftMarks(),
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			return wire.Dial(ctx, addr, wire.ProtoRaft, o.Identity)
		}})
	if ended := cn.FSM.Ended(); ended != nil {
		return RaftError(ended)
	}
	if err != nil {
		return RaftError(err)
	}
	cn.Coordinator = cn.newCoordinator(o.Step)
	cn.Raft.OnAnswer(func(id string) { cn.Coordinator.Alive(raftfsm.NodeID(id)) })
	return nil
}

// Run runs the coordinator while this agent is the Raft leader, and delivers this node's events.
func (cn *Conn) Run(ctx context.Context) error {
	component.RunAll(ctx, cn.coordinate, cn.leaveFullDisk, cn.watchRemoval, cn.deliverEvents, cn.saveFailovers, cn.refreshNames)
	return nil
}

// CachedState returns this node's copy of the replicated state, which may be out of date.
func (cn *Conn) CachedState() raftfsm.State { return cn.FSM.State() }

// Watch returns the state and a channel that is closed when it changes.
func (cn *Conn) Watch() (raftfsm.State, <-chan struct{}) { return cn.FSM.Watch() }

// Gossip returns the gossip service, or nil if it has not started yet.
func (cn *Conn) Gossip() *gossip.Gossip { return cn.gossip.Load() }

// ClusterID returns the cluster's ID, or "" before this node has joined one.
func (cn *Conn) ClusterID() string { return cn.CachedState().Cluster }

// Leader returns the Raft leader's ID and its agent's address. Both are empty if none is known.
func (cn *Conn) Leader() (id, addr string) {
	id, addr = cn.Raft.Leader()
	if now, ok := cn.addressOf(id); ok && id != "" {
		addr = now
	}
	return id, addr
}

// addressOf returns the address of a node's agent. The address that a live agent announces by gossip comes before
// the cluster's record: if a majority has moved, the records cannot change until the agents have elected a leader.
// A wrong address does no harm, because Raft and orders check the node ID.
func (cn *Conn) addressOf(id string) (string, bool) {
	m, isMember := cn.FSM.Member(raftfsm.NodeID(id))
	if g := cn.Gossip(); g != nil {
		if p, ok := g.Peer(id); ok && (p.Alive || !isMember) {
			return p.Addr, true
		}
	}
	return m.Address, isMember
}

// RaftServers returns the Raft configuration.
func (cn *Conn) RaftServers() []raftfsm.RaftServer {
	var out []raftfsm.RaftServer
	for _, s := range cn.Raft.Servers() {
		out = append(out, raftfsm.RaftServer{ID: raftfsm.NodeID(s.ID), Voter: s.Voter})
	}
	return out
}

// Peers returns the addresses of the other agents: first the members, then the configured join addresses.
func (cn *Conn) Peers() []string {
	var out []string
	seen := map[string]bool{cn.Config.Advertise: true}
	for _, m := range cn.CachedState().Members {
		if addr, ok := cn.addressOf(string(m.ID)); ok && !seen[addr] {
			seen[addr] = true
			out = append(out, addr)
		}
	}
	for _, addr := range cn.Seeds() {
		if !seen[addr] {
			out = append(out, addr)
		}
	}
	return out
}

// Seeds returns the configured join addresses without this agent's own.
func (cn *Conn) Seeds() []string {
	return slices.DeleteFunc(slices.Clone(cn.Config.Join), func(addr string) bool { return addr == cn.Config.Advertise || addr == cn.Config.Listen })
}

// AwaitMembership waits until this node's copy of the state lists it as a member.
func (cn *Conn) AwaitMembership(ctx context.Context) (raftfsm.State, error) {
	for {
		s, changed := cn.Watch()
		if _, ok := s.Member(cn.ID); ok && s.Cluster != "" {
			return s, nil
		}
		select {
		case <-ctx.Done():
			return s, ctx.Err()
		case <-changed:
		}
	}
}
