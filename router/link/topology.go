package link

import (
	"maps"
	"slices"
	"time"

	"ha/api/routing"
	"ha/raftfsm"
)

// knowledge is what a router has learned and keeps without agents. It is stored in the state file.
type knowledge struct {
	// Cluster is the latest state that any agent has sent.
	Cluster routing.Cluster `json:"cluster"`
	// Opened is the latest primary that has accepted writes. It may be ahead of Cluster.
	Opened primary `json:"opened"`
	// Lost lists the nodes that `ha recover` has given up. They may still run, with an earlier state.
	Lost    []raftfsm.NodeID                  `json:"lost,omitempty"`
	Servers map[raftfsm.NodeID]routing.Server `json:"servers"`
	// Replaced lists the clusters that restores have replaced. They may come back, and are never used again.
	Replaced []string `json:"replaced,omitempty"`
}

type primary struct {
	Epoch uint64         `json:"epoch"`
	Node  raftfsm.NodeID `json:"node"`
}

// topology merges the views of the agents, so that a stale view never undoes a newer one. It does no I/O.
type topology struct {
	knowledge
	seeds    []string                // the configured agents
	contacts map[string]contact      // by address, for those that have been tried
	views    map[string]routing.View // of the connected agents, by address
	// confirmed is when an agent that knew the current epoch last vouched for its server.
	confirmed map[raftfsm.NodeID]time.Time
	// aliases maps addresses to the nodes that answered there.
	aliases   map[string]raftfsm.NodeID
	unreached string    // why there is no view
	epoch     uint64    // of the last primary in the routes
	verifiers verifiers // nil without TLS
}

func newTopology(k knowledge, serverTLS bool, seeds ...string) *topology {
	t := &topology{knowledge: k, seeds: seeds, contacts: map[string]contact{},
		views: map[string]routing.View{}, confirmed: map[raftfsm.NodeID]time.Time{},
		aliases: map[string]raftfsm.NodeID{}, unreached: "the router has not reached an agent yet"}
	if t.Servers == nil {
		t.Servers = map[raftfsm.NodeID]routing.Server{}
	}
	if serverTLS {
		t.verifiers = verifiers{}
	}
	return t
}

// update merges the view of the agent at addr. It returns an error if that agent belongs to another cluster.
func (t *topology) update(addr string, v routing.View, now time.Time) error {
	if v.Cluster.ID == "" {
		t.unreached = "the agent at " + addr + " has not joined a cluster yet"
		c := t.contacts[addr]
		c.lockedOut = false
		t.contacts[addr] = c
		return nil
	}
	if err := t.admit(addr, v.Cluster); err != nil || t.isLost(v.Node) {
		return err
	}
	for other, c := range t.contacts { // the credential is valid for this cluster
		c.lockedOut = false
		t.contacts[other] = c
	}
	if len(t.views) == 0 { // give the other agents time to be reached too
		for id := range t.Servers {
			t.confirmed[id] = now
		}
	}
	t.views[addr], t.aliases[addr] = v, v.Node
	if v.Cluster.After(t.Cluster) {
		t.Cluster = v.Cluster
	}
	t.giveUp(v.Lost)
	if v.Writable > t.Opened.Epoch {
		t.Opened = primary{v.Writable, v.Node}
	}
	t.updateServers(v)
	t.confirm(addr, now)
	return nil
}

func (t *topology) giveUp(lost []raftfsm.NodeID) {
	for _, id := range lost {
		if !t.isLost(id) {
			t.Lost = append(t.Lost, id)
		}
	}
	maps.DeleteFunc(t.views, func(_ string, v routing.View) bool { return t.isLost(v.Node) })
	if t.isLost(t.Opened.Node) { // the recovered cluster may use that epoch again
		t.Opened = primary{}
	}
}

func (t *topology) updateServers(v routing.View) {
	if v.Server != nil {
		was, now := t.Servers[v.Node], *v.Server
		if now.Trust == (routing.Trust{}) {
			now.Trust = was.Trust
		}
		now.Readable = now.Readable && (was.Readable || t.knowsEpoch(v))
		t.Servers[v.Node] = now
	}
	// Another agent's copy of the primary's certificates may be some seconds old, so it is the second choice.
	if id := v.Cluster.Primary; v.PrimaryTrust != (routing.Trust{}) && t.knowsEpoch(v) {
		s := t.Servers[id]
		if _, reached := t.viewOf(id); s.Trust == (routing.Trust{}) || !reached && v.PrimaryTrust.CA != "" {
			s.Trust = v.PrimaryTrust
			t.Servers[id] = s
		}
	}
	maps.DeleteFunc(t.Servers, func(id raftfsm.NodeID, _ routing.Server) bool {
		_, member := t.member(id)
		return !member || t.isLost(id)
	})
}

// confirm records that the view from addr still holds.
func (t *topology) confirm(addr string, now time.Time) {
	if v, ok := t.views[addr]; ok && t.knowsEpoch(v) {
		t.confirmed[v.Node] = now
		if s, known := t.Servers[v.Node]; known && v.Server != nil {
			s.Readable = v.Server.Readable
			t.Servers[v.Node] = s
		}
	}
}

func (t *topology) disconnected(addr string, why error) {
	delete(t.views, addr)
	c := t.contacts[addr]
	c.lockedOut = c.lockedOut || badCredential(why)
	t.contacts[addr] = c
	if t.Cluster.ID == "" {
		t.unreached = "the router cannot reach any agent: " + why.Error()
	}
}

// addresses returns the agents to connect to: all members, and the seeds that are not another name of a reached one.
func (t *topology) addresses() []string {
	var out []string
	for _, m := range t.Cluster.Members {
		out = append(out, m.Agent)
	}
	for _, addr := range t.seeds {
		if m, ok := t.member(t.aliases[addr]); !ok || t.views[m.Agent].Node != m.ID {
			out = append(out, addr)
		}
	}
	return out
}

// awaits reports whether a step from addr belongs to the switchover that is pending in the latest state.
func (t *topology) awaits(addr string, step routing.Step) bool {
	_, reached := t.views[addr]
	return reached && t.Cluster.Planned == step.Request && t.Cluster.Epoch == step.Epoch && t.Opened.Epoch <= step.Epoch
}

// misdirected reports whether one member's address has led to another member, as outdated DNS can.
func (t *topology) misdirected(addr string) bool {
	v, connected := t.views[addr]
	m, isMember := t.member(v.Node)
	return connected && isMember && m.Agent != addr && hasAgent(t.Cluster, addr)
}

func (t *topology) knowsEpoch(v routing.View) bool { return v.Cluster.Epoch >= t.Cluster.Epoch }

func (t *topology) isLost(id raftfsm.NodeID) bool { return slices.Contains(t.Lost, id) }

func (t *topology) member(id raftfsm.NodeID) (routing.Member, bool) {
	for _, m := range t.Cluster.Members {
		if m.ID == id {
			return m, true
		}
	}
	return routing.Member{}, false
}

func (t *topology) viewOf(id raftfsm.NodeID) (routing.View, bool) {
	for _, v := range t.views {
		if v.Node == id {
			return v, true
		}
	}
	return routing.View{}, false
}
