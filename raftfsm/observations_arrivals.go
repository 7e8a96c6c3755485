package raftfsm

import (
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
)

// reportDelay is how long a transaction that a replica has from the primary may be missing from the primary's reports.
const reportDelay = 5 * time.Second

// Arrivals tells when a replica got its transactions. It is never modified, because views share it.
type Arrivals struct {
	origin origin
	// first is the replica's position in its first report with that origin.
	first gtid.Set
	// settled is a position that it had at least reportDelay before a report of the primary, or nil.
	settled *gtid.Set
	// next will become settled. The replica reported it at the time nextAt.
	next   gtid.Set
	nextAt time.Duration
}

// origin says which server has replicated from which source, in which epoch.
type origin struct {
	epoch          uint64
	server, source string // UUIDs
}

// recordArrivals updates a node's arrivals with its report. They stay as they are while the epoch is being closed,
// because the failover needs them, and may give the node other sources.
func (obs *Observations) recordArrivals(n *observedNode, r *Report) {
	closing := obs.phase.phase == PhaseRevoke
	if closing || r.Mysqld != MysqldRunning {
		return
	}
	if r.Replica == nil || HasProblem(r, coded.CodeChannels) { // the report does not say what came from which channel
		n.arrivals = nil
		return
	}
	now := origin{epoch: obs.phase.epoch, server: r.ServerUUID, source: r.Replica.SourceUUID}
	a, primary := n.arrivals, obs.nodes[obs.history.primary]
	switch {
	case a == nil || a.origin != now:
		position := r.Position()
		n.arrivals = &Arrivals{origin: now, first: position, next: position, nextAt: obs.clock}
	case primary != nil && primary.at-a.nextAt >= reportDelay:
		later := *a
		later.settled = new(a.next)
		later.next = r.Position()
		later.nextAt = obs.clock
		n.arrivals = &later
	}
}
