// Package restart stops, starts and restarts this node's mysqld. It waits until raftfsm finds that the cluster can do
// without the node, and decides when a restarted node is fully back in service. It serves `ha mysqld`
// (start at service.go), the step-down before a host shuts down (stepdown.go), and the stop of a container or of the
// whole cluster (exit.go).
//
// Package rolling restarts all servers in turn. Restarts after a crash are in agent/node/supervisor.
package restart

import (
	"slices"

	"ha/raftfsm"
)

// Cluster is a snapshot of what the members' agents report.
type Cluster struct {
	State raftfsm.State
	// Reports holds the last report of each agent that answered.
	Reports map[raftfsm.NodeID]*raftfsm.Report
	// Stopping are the members whose agents are stopping or restarting their mysqld.
	Stopping map[raftfsm.NodeID]bool
}

func (c Cluster) view() *raftfsm.View {
	var v raftfsm.View
	for _, m := range c.State.Members {
		v.Nodes = append(v.Nodes, raftfsm.NodeView{ID: m.ID, Report: c.Reports[m.ID], StopAnnounced: c.Stopping[m.ID]})
	}
	return &v
}

// Fitness applies [raftfsm.Fitness] to the reports.
func (c Cluster) Fitness(id raftfsm.NodeID, use raftfsm.Use) raftfsm.Refusal {
	return raftfsm.Fitness(&c.State, c.view(), id, use)
}

// primary returns the primary's report if it accepts writes, or nil.
func (c Cluster) primary() *raftfsm.Report {
	if r := c.Reports[c.State.Primary]; r != nil && c.State.External == nil && r.Mysqld == raftfsm.MysqldRunning && !r.SuperReadOnly {
		return r
	}
	return nil
}

func (c Cluster) acknowledges(id raftfsm.NodeID) bool {
	return c.primary() != nil && raftfsm.Acknowledges(&c.State, c.view(), id)
}

func (c Cluster) ackers() (n int) {
	for _, a := range c.State.Ackers {
		if c.acknowledges(a.Node) {
			n++
		}
	}
	return n
}

func (c Cluster) replicates(id raftfsm.NodeID) bool {
	r := c.Reports[id]
	return r != nil && r.Mysqld == raftfsm.MysqldRunning && r.Replica != nil && r.Replica.IORunning && r.Replica.SQLRunning
}

// MayStop asks [raftfsm.CanDoWithout] whether a member's mysqld can be stopped now.
func (c Cluster) MayStop(id raftfsm.NodeID) raftfsm.Refusal {
	return raftfsm.CanDoWithout(&c.State, c.view(), id, raftfsm.ForStop)
}

// Duties records the tasks that a member had before a restart, such as replicating and acknowledging commits.
type Duties struct {
	id      raftfsm.NodeID
	serves  bool     // the member was the primary or a running replica
	ackers  int      // number of acknowledging replicas; 0 if the member was neither one of them nor the primary
	k       int      // how many acknowledgements a commit waited for
	readers []string // the virtual IPs for read traffic that the member held
}

// DutiesOf records what a member currently does for the cluster, so that the end of its restart can be detected.
func (c Cluster) DutiesOf(id raftfsm.NodeID) Duties {
	primary := id == c.State.Primary && c.primary() != nil
	d := Duties{id: id, serves: primary || c.replicates(id), k: c.State.K}
	if primary || c.acknowledges(id) {
		d.ackers = c.ackers()
	}
	if r := c.Reports[id]; r != nil {
		for _, vip := range r.VIPs {
			if vip.Reader && vip.Held {
				d.readers = append(d.readers, vip.Addr)
			}
		}
	}
	return d
}

// Missing describes a task that the member performed before its restart and that no node has resumed yet. It
// returns "" if there is none. A former primary only has to replicate and acknowledge commits.
func (c Cluster) Missing(d Duties) string {
	name, p := c.State.Name(d.id), c.primary()
	primary := d.id == c.State.Primary && p != nil
	switch {
	case d.serves && !primary && !c.replicates(d.id):
		return name + " does not replicate yet"
	case d.ackers > 0 && !primary && !c.Protects(d.id) && c.ackers() < d.ackers:
		if no := c.Fitness(d.id, raftfsm.UseAck); no.Code != "" {
			return name + " does not acknowledge yet: " + no.Text
		}
		return name + " does not acknowledge yet"
	case d.ackers > 0 && c.State.K < min(d.k, c.ackers(), c.State.KPolicy()):
		return "commits do not wait for " + name + " yet"
	}
	for _, addr := range d.readers {
		if !c.held(addr) {
			return "no node holds the virtual IP for reads " + addr + " yet"
		}
	}
	return ""
}

// MissingAfterStart is like Missing, for a member whose earlier tasks are unknown. The member is expected to
// replicate and, if it is fit, to acknowledge commits. The result is "" if waiting cannot help, as during maintenance.
func (c Cluster) MissingAfterStart(id raftfsm.NodeID) string {
	m, _ := c.State.Member(id)
	_, copied := c.State.Rebuild(id)
	if r := c.Reports[id]; c.primary() == nil || m.Maintained() || copied || r != nil && r.Replica != nil && r.Replica.SQLError != "" {
		return ""
	}
	d := Duties{id: id, serves: true, k: c.State.KPolicy()}
	if d.k > 0 && raftfsm.Returning(&c.State, c.view(), id) {
		d.ackers = len(c.State.Members)
		if raftfsm.Avoided(&c.State, c.view(), id, raftfsm.UseAck) { // it acknowledges only if the others are too few
			d.ackers = d.k
		}
	}
	return c.Missing(d)
}

func (c Cluster) held(addr string) bool {
	for _, r := range c.Reports {
		if r != nil && slices.ContainsFunc(r.VIPs, func(v raftfsm.VIPReport) bool { return v.Addr == addr && v.Held }) {
			return true
		}
	}
	return false
}
