// This file tracks a replica's progress in receiving one large transaction.

package observer

import (
	"time"

	"ha/mysqlctl"
	"ha/raftfsm"
)

// receiving tracks a replica's progress in receiving one large transaction, which can take many seconds when the
// relay log is synced after every event. Small transactions are ignored, because a replica may keep receiving
// them even though its acknowledgements do not reach the primary.
type receiving struct {
	seen time.Duration // time of the last poll
	gtid string        // the transaction being received at the last poll
	at   time.Duration // when more of an already started transaction last arrived
}

// update records whether a poll shows that more of the same transaction has arrived since the previous poll.
func (r *receiving) update(c *mysqlctl.ReplicaStatus, now time.Duration) {
	if c == nil {
		r.gtid = ""
		r.at = 0
		return
	}
	if c.QueueingGTID != "" && c.QueueingGTID == r.gtid && c.HeartbeatAge >= 0 {
		r.at = max(r.at, now-c.HeartbeatAge)
	}
	r.gtid = c.QueueingGTID
}

// fill sets c.Progress to the time since part of a large transaction last arrived.
func (r *receiving) fill(c *raftfsm.ReplicaReport, now time.Duration) {
	if c != nil && r.at > 0 {
		c.Progress = max(now-r.at, 1)
	}
}

// withProgress returns r with the replica's progress in a large transaction. It copies r.Replica, which
// other goroutines may be reading.
func (o *Observer) withProgress(r raftfsm.Report) raftfsm.Report {
	if r.Replica == nil {
		return r
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	c, at, t := o.status.Replica, o.at, &o.progress
	if at != t.seen { // there has been another poll
		t.seen = at
		t.update(c, at)
	}
	replica := *r.Replica
	t.fill(&replica, o.clock.Boottime())
	r.Replica = &replica
	return r
}
