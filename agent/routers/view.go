package routers

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"ha/agent/component"
	"ha/agent/monitor/web"
	"ha/api/routing"
	"ha/internal/history"
	"ha/internal/hostnames"
	"ha/internal/wait"
	"ha/raftfsm"
)

// startGrace is how long a starting agent may report nothing about its mysqld, so that routers keep using the server.
const startGrace = 5 * time.Second

// Sources are the facts that other components own. Only Resolve may block.
type Sources struct {
	// Node returns this node as health checks see it.
	Node func() web.Node
	// Trust returns how to verify a member's mysqld.
	Trust func(raftfsm.NodeID) routing.Trust
	// Lost returns the nodes that `ha recover` has given up.
	Lost func() []raftfsm.NodeID
	// Resolve finds out what became of an interrupted commit. It is called concurrently, and may be nil.
	Resolve func(context.Context, routing.Commit) routing.Outcome
}

// Viewer sends this agent's view of the cluster to the routers.
type Viewer struct {
	env     *component.Env
	sources Sources
	changed chan struct{}
	// catalogDue signals a new role or a new router.
	catalogDue chan struct{}
	// writable is the epoch in which mysqld accepts writes, or 0. It is nil until the node has found out.
	writable atomic.Pointer[uint64]

	pushing  sync.Mutex // keeps an older view from overtaking a newer one
	starting time.Time  // the end of startGrace, or zero once mysqld is known
}

func newViewer(env *component.Env, sources Sources) *Viewer {
	return &Viewer{env: env, sources: sources, changed: make(chan struct{}, 1), catalogDue: make(chan struct{}, 1), starting: time.Now().Add(startGrace)}
}

// Promoted announces that mysqld accepts writes.
func (v *Viewer) Promoted(epoch uint64, _ time.Duration) { v.setWritable(epoch) }

// Demoted announces that mysqld accepts no writes.
func (v *Viewer) Demoted(bool) { v.setWritable(0) }

func (v *Viewer) setWritable(epoch uint64) {
	if old := v.writable.Swap(&epoch); old == nil || *old != epoch {
		wait.Signal(v.changed)
		wait.Signal(v.catalogDue)
	}
}

// push queues the current view for the routers, with step if that is not nil. The result is closed when the
// replicated state changes, and is nil without routers.
func (v *Viewer) push(to []*router, step *routing.Step) <-chan struct{} {
	if len(to) == 0 {
		return nil
	}
	v.pushing.Lock()
	defer v.pushing.Unlock()
	s, changed := v.env.Cluster.Watch()
	view := routing.View{Node: v.env.ID, Lost: v.sources.Lost(), Cluster: clusterOf(&s), PrimaryTrust: v.sources.Trust(s.Primary)}
	view.Protocol, view.Addresses = routing.Protocol, v.addresses(&s)
	if epoch := v.writable.Load(); epoch != nil {
		view.Writable, view.Demoted = *epoch, *epoch == 0
	}
	node, trust := v.sources.Node(), v.sources.Trust(v.env.ID)
	known := trust != routing.Trust{}
	if known && (node.Primary() || node.Replicates) {
		v.starting = time.Time{}
	}
	report := v.env.LastReport()
	offered := known && !raftfsm.PartialCopy(&s, &report)
	executed := ""
	if view.Writable != 0 && node.Primary() {
		executed = report.Executed.String()
	}
	for _, r := range to {
		if time.Now().After(v.starting) {
			view.Server = &routing.Server{Readable: offered && node.Replica(r.maxLag), Trust: trust}
		}
		r.queueView(view, step, executed)
	}
	return changed
}

// addresses returns the best IP address of each name that a member has. A loopback address would mislead other hosts.
func (v *Viewer) addresses(s *raftfsm.State) map[string]netip.Addr {
	all := map[string]netip.Addr{}
	for _, m := range s.Members {
		for _, name := range []string{hostnames.Host(m.Address), m.MySQLHost} {
			if known := v.env.Names.Known(name); len(known) > 0 && !known[0].IsLoopback() {
				all[name] = known[0]
			}
		}
	}
	return all
}

// awaitChange waits until the view may have changed. state is the result of push.
func (v *Viewer) awaitChange(ctx context.Context, state <-chan struct{}) {
	var poll <-chan time.Time
	if state != nil {
		poll = time.After(wait.Next()) // for the lag, the certificates and the heartbeats
	}
	select {
	case <-ctx.Done():
	case <-v.changed:
	case <-state:
	case <-poll:
	}
}

func clusterOf(s *raftfsm.State) routing.Cluster {
	c := routing.Cluster{ID: s.Cluster, Index: s.AuthIndex, Version: s.Version, Epoch: s.Epoch, Phase: s.Phase, Primary: s.Primary, Why: s.Why}
	c.Replaces, c.Copy = origin(s.Line())
	if r := s.Request; r != nil && (r.Kind == raftfsm.RequestSwitchover || r.Kind == raftfsm.RequestHandBack) {
		c.Planned, c.Target = r.Index, r.Target
	}
	if s.External != nil {
		c.External = s.External.Address()
	}
	for _, m := range s.Members {
		member := routing.Member{ID: m.ID, Name: m.Name, Agent: m.Address}
		if !m.Witness {
			member.MySQL = net.JoinHostPort(m.MySQLHost, strconv.Itoa(m.MySQLPort))
		}
		c.Members = append(c.Members, member)
	}
	return c
}

// origin returns the clusters that a line's cluster has replaced, directly or through others, and whether it is a copy.
func origin(line history.Line) (replaces []string, isCopy bool) {
	for _, h := range slices.Backward(line) {
		replaces = append(replaces, h.Replaces...)
		if h.Cause == history.Restore && len(h.Replaces) == 0 { // a copy inherits no routers
			isCopy = len(replaces) == 0
			break
		}
	}
	slices.Sort(replaces)
	return slices.Compact(replaces), isCopy
}
