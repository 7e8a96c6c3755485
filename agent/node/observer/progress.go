package observer

import (
	"time"

	"ha/mysqlctl"
	"ha/raftfsm"
)

// receiving sees a replica take in a transaction that takes long: with each of its events
// synced, 80 MB of one are on their way for 10 s. Many short ones are no progress: that
// they come does not say that they are acknowledged.
type receiving struct {
	seen time.Duration // time of the last poll
	gtid string        // of the transaction that was coming at the last look
	at   time.Duration // when a part of one last came that had been coming before
}

// look notes what a look at mysqld has seen.
func (r *receiving) look(c *mysqlctl.ReplicaStatus, now time.Duration) {
	if c == nil {
		r.gtid, r.at = "", 0
		return
	}
	if c.QueueingGTID != "" && c.QueueingGTID == r.gtid && c.HeartbeatAge >= 0 {
		r.at = max(r.at, now-c.HeartbeatAge)
	}
	r.gtid = c.QueueingGTID
}

// tell puts it into a report.
func (r *receiving) tell(c *raftfsm.ReplicaReport, now time.Duration) {
	if c != nil && r.at > 0 {
		c.Progress = max(now-r.at, 1)
	}
}

// withProgress adds it to a report, which others may be reading.
func (o *Observer) withProgress(r raftfsm.Report) raftfsm.Report {
	if r.Replica == nil {
		return r
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	c, at, t := o.status.Replica, o.at, &o.progress
	if at != t.seen { // there was another look
		t.seen = at
		t.look(c, at)
	}
	told := *r.Replica
	t.tell(&told, o.clock.Boottime())
	r.Replica = &told
	return r
}
