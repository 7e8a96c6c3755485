// Package restart stops, starts and restarts this node's mysqld. It decides when mysqld can be stopped without leaving
// too few replicas to acknowledge commits, and when a restarted node is fully back in service. It serves `ha mysqld`
// (start at service.go) and the step-down before a host shuts down (stepdown.go).
//
// Package rolling restarts all servers in turn. Restarts after a crash are in agent/node/supervisor.
package restart

import (
	"fmt"
	"slices"

	"ha/internal/coded"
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
		v.Nodes = append(v.Nodes, raftfsm.NodeView{ID: m.ID, Report: c.Reports[m.ID]})
	}
	return &v
}

// Fitness applies [raftfsm.Fitness] to the reports.
func (c Cluster) Fitness(id raftfsm.NodeID, use raftfsm.Use) raftfsm.Refusal {
	return raftfsm.Fitness(&c.State, c.view(), id, use)
}

// spare reports whether a member replicates, and would enter the ack set if an acker stopped.
func (c Cluster) spare(id raftfsm.NodeID) bool {
	return c.replicates(id) && raftfsm.Spare(&c.State, c.view(), id)
}

// primary returns the primary's report if it accepts writes, or nil.
func (c Cluster) primary() *raftfsm.Report {
	if r := c.Reports[c.State.Primary]; r != nil && c.State.External == nil && r.Mysqld == raftfsm.MysqldRunning && !r.SuperReadOnly {
		return r
	}
	return nil
}

// acknowledges reports whether a member currently acknowledges commits. The primary's report must show it as
// connected, and the member's own report, if there is one, must agree.
func (c Cluster) acknowledges(id raftfsm.NodeID) bool {
	a, acker := c.State.Acker(id)
	p, own := c.primary(), c.Reports[id]
	if !acker || p == nil || !slices.Contains(p.Attached, a.ServerUUID) {
		return false
	}
	m, _ := c.State.Member(id)
	return own == nil || m.Witness || own.Mysqld == raftfsm.MysqldRunning && own.Replica != nil && own.Replica.IORunning && own.Replica.Ack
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

// returning reports whether a member that is not acknowledging commits is expected to resume without an operator's help.
func (c Cluster) returning(id raftfsm.NodeID) bool {
	r := c.Reports[id]
	if r == nil || raftfsm.HasProblem(r, coded.CodeKeptDown) || r.Replica != nil && r.Replica.SQLError != "" {
		return false
	}
	no := c.Fitness(id, raftfsm.UseAck)
	return no.Code == "" || no.Code == coded.CodeSilent && r.Mysqld != raftfsm.MysqldHung
}

// Verdict reports whether a mysqld can be stopped now. The zero value means that it can.
type Verdict struct {
	// WaitFor names a member that should resume acknowledging commits before this mysqld is stopped.
	WaitFor string
	// Warning is set if stopping mysqld now would leave too few replicas to acknowledge commits.
	Warning string
}

// MayStop decides whether a member's mysqld can be stopped now. For the primary, it assumes that one of the
// acknowledging replicas takes over first.
func (c Cluster) MayStop(id raftfsm.NodeID) Verdict {
	s := &c.State
	wanted, primary := s.KPolicy(), id == s.Primary
	// A member of the ack set is needed even if it has not connected to the primary yet, as after a switchover.
	acker := s.IsAcker(id) || c.spare(id)
	if own := c.Reports[id]; c.primary() == nil || wanted == 0 || !primary && (!acker || own != nil && own.Mysqld != raftfsm.MysqldRunning) {
		return Verdict{}
	}
	var v Verdict
	left := 0
	for _, m := range s.Members {
		switch {
		case m.ID == id:
		case c.Stopping[m.ID]: // ignore the member's report, because a mysqld that is shutting down may appear hung
			v.WaitFor = m.Name
			if m.ID == s.Primary {
				left-- // one acknowledging replica will become the primary
			}
		case c.Reports[m.ID] == nil && c.acknowledges(m.ID): // the primary goes on listing a host that is lost
			v.WaitFor = m.Name
		case c.Protects(m.ID):
			left++
		case c.returning(m.ID):
			v.WaitFor = m.Name
		}
	}
	if primary {
		left--
	}
	switch {
	case left >= wanted:
		return Verdict{}
	case s.Policy.Availability == raftfsm.Strict:
		v.Warning = fmt.Sprintf("too few replicas acknowledge commits while %s is down: writes wait until it is back", s.Name(id))
	case left <= 0:
		v.Warning = fmt.Sprintf("no replica acknowledges commits while %s is down: writes pause briefly and are then asynchronous, so a failure of the primary could lose rows", s.Name(id))
	default:
		v.Warning = fmt.Sprintf("only %d of the %d required replicas acknowledge commits while %s is down", left, wanted, s.Name(id))
	}
	return v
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
	if d.k > 0 && c.returning(id) {
		d.ackers = len(c.State.Members)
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
