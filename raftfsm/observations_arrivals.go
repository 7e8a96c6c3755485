package raftfsm

import (
	"time"

	"ha/mysqlctl/gtid"
)

// reportDelay is how long a transaction that a replica has from the primary may be missing from the primary's reports.
const reportDelay = 5 * time.Second

// Arrivals tells when a replica got its transactions. It is never modified, because views share it.
type Arrivals struct {
	server, source string // the UUIDs of the replica and of its source
	// first is the replica's position in its first report with that source.
	first gtid.Set
	// settled is a position that it had at least reportDelay before a report of the primary, or nil.
	settled *gtid.Set
	// next will become settled. The replica reported it at the time nextAt.
	next   gtid.Set
	nextAt time.Duration
}

// recordArrivals updates a node's arrivals with its report.
func (obs *Observations) recordArrivals(n *observedNode, r *Report) {
	a, primary := n.arrivals, obs.nodes[obs.history.primary]
	switch {
	case r.Mysqld != MysqldRunning || r.Replica == nil:
		n.arrivals = nil
	case a == nil || a.server != r.ServerUUID || a.source != r.Replica.SourceUUID:
		position := r.Position()
		n.arrivals = &Arrivals{server: r.ServerUUID, source: r.Replica.SourceUUID, first: position, next: position, nextAt: obs.clock}
	case primary != nil && primary.at-a.nextAt >= reportDelay:
		later := *a
		later.settled = new(a.next)
		later.next = r.Position()
		later.nextAt = obs.clock
		n.arrivals = &later
	}
}
