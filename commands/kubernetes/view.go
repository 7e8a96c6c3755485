// This file collects what Kubernetes and the agents know about the members.

package kubernetes

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"ha/agent/cluster/rpc"
	"ha/api"
	"ha/api/locate"
	"ha/config"
	"ha/internal/coded"
	"ha/internal/wire"
)

const agentTimeout = 3 * time.Second

// view is the release at one moment.
type view struct {
	*Release
	pods    map[string]*memberPod
	servers statefulSet // empty if it does not exist
	answers
}

// answers is what the agents say.
type answers struct {
	pings       []api.Ping
	agents      []string   // the addresses at which members answer
	status      api.Status // empty if none does
	wrongSecret bool       // an agent has another secret
}

// memberPod is a pod that has an agent.
type memberPod struct {
	metadata
	address      string
	outdated     bool
	initializing bool
	initBegan    time.Time
	initialized  bool
	problem      string   // why its agent does not run, or ""
	agent        api.Ping // empty if the agent does not answer
}

func ask[T any](ctx context.Context, secret, path string, agents ...string) (T, error) {
	return locate.Ask[T](ctx, locate.Cluster{Secret: secret, Addrs: agents}, path, agentTimeout)
}

// survey pings agents, and then gets the cluster's status, preferably from the coordinator. An agent that names a
// cluster but is missing from the coordinator's later status has been removed.
func survey(ctx context.Context, secret string, addresses []string) (a answers) {
	var refused atomic.Bool
	a.pings = rpc.FanOut(addresses, func(addr string) api.Ping {
		p, err := ask[api.Ping](ctx, secret, api.PathPing, addr)
		if errors.Is(err, wire.ErrWrongSecret) || coded.CodeOf(err) == coded.CodeWrongSecret {
			refused.Store(true)
		}
		return p
	})
	for i, p := range a.pings {
		switch {
		case p.Cluster == "":
		case p.Leader == p.Address:
			a.agents = slices.Insert(a.agents, 0, addresses[i])
		default:
			a.agents = append(a.agents, addresses[i])
		}
	}
	a.wrongSecret = refused.Load()
	if len(a.agents) > 0 {
		a.status, _ = ask[api.Status](ctx, secret, api.PathStatus, a.agents...) // empty if none answers
	}
	return a
}

// removed reports whether the coordinator of a node's cluster no longer lists it.
func removed(status *api.Status, cluster, id string) bool {
	return status.Coordinator != "" && status.Source == status.Coordinator && status.Cluster == cluster &&
		!slices.ContainsFunc(status.Nodes, func(n api.NodeStatus) bool { return n.ID == id })
}

func (j *Job) observe(ctx context.Context) (*view, error) {
	sets, err := list[statefulSet](ctx, j.kube, "statefulsets"+j.selector(true))
	if err != nil {
		return nil, err
	}
	pods, err := list[pod](ctx, j.kube, "pods"+j.selector(true))
	if err != nil {
		return nil, err
	}
	v := &view{Release: &j.Release, pods: map[string]*memberPod{}}
	if i := slices.IndexFunc(sets, func(s statefulSet) bool { return s.Metadata.Name == j.Name }); i >= 0 {
		v.servers = sets[i]
	}
	var addresses []string
	for _, p := range pods {
		m := &memberPod{
			metadata:     p.Metadata,
			address:      config.WithPort(p.Status.PodIP, config.DefaultPort),
			initializing: p.container("init").State.Running != nil,
		}
		m.initialized = p.container("init").Ready
		if m.initializing {
			m.initBegan = p.container("init").State.Running.StartedAt
		}
		m.outdated = slices.ContainsFunc(sets, func(s statefulSet) bool {
			return strings.TrimRight(m.Name, "0123456789") == s.Metadata.Name+"-" && s.Status.UpdateRevision != m.Labels["controller-revision-hash"]
		})
		if p.container("ha").State.Running == nil {
			m.problem = p.problem()
		}
		v.pods[m.Name] = m
		if p.Status.PodIP != "" {
			addresses = append(addresses, m.address)
		}
	}
	v.answers = survey(ctx, j.secrets().String(), addresses)
	for _, ping := range v.pings {
		if m := v.pods[ping.Name]; m != nil && m.address == ping.Address {
			// The kubelet reports late.
			m.agent = ping
			m.problem = ""
			m.initializing = false
		}
	}
	return v, nil
}

// isMember reports whether the cluster lists a member of this name, whichever pod or volume it has.
func (v *view) isMember(name string) bool {
	return slices.ContainsFunc(v.status.Nodes, func(n api.NodeStatus) bool { return n.Name == name })
}

// node returns the status of the member in a pod. It is empty while the cluster knows only the pod's predecessor.
func (v *view) node(name string) api.NodeStatus {
	for _, n := range v.status.Nodes {
		if p := v.pods[name]; p != nil && n.ID == string(p.agent.Node) && n.Address == p.address && p.Deleted.IsZero() {
			return n
		}
	}
	return api.NodeStatus{}
}
