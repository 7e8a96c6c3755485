// This file measures how long a failover or a switchover has blocked writes.

package coordinator

import (
	"slices"
	"time"

	"ha/raftfsm"
)

// outageTracker records what this coordinator has seen of the current primary, in order to measure the
// write outage when that primary is replaced.
type outageTracker struct {
	primary    raftfsm.NodeID
	known      time.Time // when this coordinator learned of the primary
	alive      time.Time // when the coordinator or a replica last heard from the primary; zero if unknown
	lost       time.Time // when the primary stopped accepting writes; zero while it accepts them
	diskFailed time.Time // when the primary's disk developed a problem that causes a failover
	// timed is true if this coordinator or the primary's agent has seen the primary accept writes. Otherwise lost
	// is only when that agent returned, and lastEvent is a better estimate: when an acker last heard from the primary.
	timed     bool
	lastEvent time.Time
	// newest identifies the primary's newest report. After a pause or a partition, older ones may still arrive.
	newest struct {
		run string
		seq uint64
	}
	// closed is the epoch that the failover or switchover began by closing. downBefore is how long the
	// primary had already been down when that closing began.
	closed     uint64
	downBefore time.Duration
	// sealSent is when a switchover last ordered the primary to become read-only, which starts the write outage.
	sealSent time.Time
	steps    []step // steps completed since the last epoch was closed
}

// step is a completed step of a failover or switchover.
type step struct {
	what string
	at   time.Time
}

// answered adds a step to the timeline of a change of primary when order o has succeeded.
func (g *outageTracker) answered(o raftfsm.Order, now time.Time) {
	switch {
	case o.Op == raftfsm.OpSeal && o.Gentle:
		g.steps = append(g.steps, step{"the old primary is read-only", now})
	case o.Op == raftfsm.OpPrepare:
		g.steps = append(g.steps, step{"the new primary has applied everything", now})
	case o.Op == raftfsm.OpPromote:
		g.steps = append(g.steps, step{"the new primary is writable", now})
	case o.Op == raftfsm.OpBarrier && len(g.steps) > 0:
		g.steps = append(g.steps, step{"its first row is acknowledged", now})
	}
}

// since returns the steps of the change of primary that were completed after began, with their offsets from began.
func (g *outageTracker) since(began time.Time) []raftfsm.Step {
	var out []raftfsm.Step
	for _, s := range g.steps {
		if d := s.at.Sub(began); d >= 0 {
			out = append(out, raftfsm.Step{What: s.what, After: d.Milliseconds()})
		}
	}
	return out
}

func (g *outageTracker) setPrimary(primary raftfsm.NodeID, now time.Time) {
	if g.primary != primary {
		g.primary = primary
		g.known = now
		g.alive = time.Time{}
		g.lost = time.Time{}
		g.diskFailed = time.Time{}
		g.timed, g.lastEvent = false, time.Time{}
	}
}

// markAlive records that the primary was known to be alive at the given time.
func (g *outageTracker) markAlive(at time.Time) {
	if at.After(g.alive) {
		g.alive = at
	}
}

const (
	// maxSignGap is the longest normal interval between messages from a healthy primary. If the primary was silent
	// for longer before a failover, the silence counts as part of the write outage.
	maxSignGap = 300 * time.Millisecond
	// maxSilence is the largest plausible value of a replica's Silence field. A larger value means that the
	// replica has never received anything from its source.
	maxSilence = 30 * 24 * time.Hour
)

// reported updates the times at which the primary was last alive and writable, from any node's report.
func (g *outageTracker) reported(s *raftfsm.State, r *raftfsm.Report, now time.Time) {
	g.setPrimary(s.Primary, now)
	if r.Node != s.Primary {
		// A replica's report shows when the primary's mysqld last sent data. That helps if the primary's
		// agent is dead, or if the primary failed together with the previous coordinator.
		if c := r.Replica; c != nil && !r.GrantOnly && r.Mysqld == raftfsm.MysqldRunning && c.SourceUUID == s.PrimaryUUID && c.Silence < maxSilence {
			at := now.Add(-c.Silence)
			g.markAlive(at)
			if s.IsAcker(r.Node) && at.After(g.lastEvent) {
				g.lastEvent = at
			}
		}
		return
	}
	if r.Run == g.newest.run && r.Seq < g.newest.seq {
		return
	}
	g.newest.run, g.newest.seq = r.Run, r.Seq
	g.markAlive(now)
	if !r.GrantOnly {
		g.diskFailed = time.Time{}
		for _, p := range r.Problems {
			if slices.Contains(raftfsm.DiskProblems, p.Code) {
				g.diskFailed = now.Add(-p.For)
			}
		}
	}
	switch {
	case r.GrantOnly:
	case r.Mysqld == raftfsm.MysqldRunning && !r.ReadOnly && !r.SuperReadOnly:
		g.lost, g.timed = time.Time{}, true
	case r.UnwritableFor > 0: // that may have begun before this coordinator did
		g.lost, g.timed = now.Add(-r.UnwritableFor), true
	case g.lost.IsZero():
		g.lost = now.Add(-r.HungFor)
	}
}

// closing starts measuring a write outage when the current epoch is revoked, including the primary's downtime so far.
func (g *outageTracker) closing(s *raftfsm.State, now time.Time) {
	g.setPrimary(s.Primary, now)
	if first := firstClosing(s); first >= 0 && s.Events[first].Epoch < s.Epoch {
		g.sealSent = time.Time{}
		return // the new primary failed before its promotion was complete, so the same outage continues
	}
	g.closed = s.Epoch
	g.downBefore = 0
	g.sealSent = time.Time{}
	g.steps = nil
	last, usual := g.alive, maxSignGap
	if last.IsZero() {
		last = g.known
	}
	if s.Request != nil {
		usual = s.Policy.DeadAfter // the change was requested, not caused by silence
	}
	switch silent := now.Sub(last); {
	case !g.timed && !g.lastEvent.IsZero() && g.lastEvent.Before(g.lost):
		g.downBefore = now.Sub(g.lastEvent)
	case !g.lost.IsZero():
		g.downBefore = now.Sub(g.lost)
	case !g.diskFailed.IsZero() && s.Request == nil:
		g.downBefore = now.Sub(g.diskFailed)
	case silent > usual:
		g.downBefore = silent
	}
}

// firstClosing returns the index in s.Events of the event that began the current or just completed change
// of primary, or -1. One change spans several epochs if a newly promoted server fails.
func firstClosing(s *raftfsm.State) int {
	first := -1
	for i, e := range slices.Backward(s.Events) {
		if e.Kind == raftfsm.CmdSettle && (first >= 0 || e.Epoch < s.Epoch) || e.Kind == raftfsm.CmdResume || e.EndsRequest() {
			break
		}
		if e.Kind == raftfsm.CmdRevoke {
			first = i
		}
	}
	return first
}

// outage returns how long writes were unavailable during the change to the current primary, and whether that
// was a switchover. The start time comes from the events, because another coordinator may have begun the change.
// ok is false for a cluster's first primary.
func (g *outageTracker) outage(s *raftfsm.State, now time.Time) (took time.Duration, switchover, ok bool) {
	first := firstClosing(s)
	if s.Epoch < 2 || first < 0 || s.Events[first].At == 0 {
		return 0, false, false
	}
	for _, e := range slices.Backward(s.Events[:first]) {
		if e.Kind == raftfsm.CmdSettle || e.Kind == raftfsm.CmdResume || e.EndsRequest() {
			break
		}
		switchover = switchover || e.IsRequest(s, raftfsm.RequestSwitchover, "")
	}
	took = max(now.Sub(time.UnixMilli(s.Events[first].At)), 0)
	if g.closed == s.Events[first].Epoch {
		took += g.downBefore
		switchover = switchover && g.downBefore == 0 // otherwise the primary died before the switchover
		if switchover && !g.sealSent.IsZero() {
			took = max(now.Sub(g.sealSent), 0)
		}
	}
	return took, switchover, true
}

// levelOutage is the first version of the replicated state whose events include the length of a write outage.
const levelOutage = 2

// outageOf returns the duration and the timeline of the write outage that ends with the current promotion, or 0
// if they are unknown.
func (c *Coordinator) outageOf(s *raftfsm.State, now time.Time) (time.Duration, []raftfsm.Step) {
	c.mu.Lock()
	defer c.mu.Unlock()
	took, _, ok := c.tracker.outage(s, now)
	if !ok {
		return 0, nil
	}
	return took, c.tracker.since(now.Add(-took))
}

// timeOutage updates the outage measurement for a committed command.
func (c *Coordinator) timeOutage(cmd raftfsm.Command) {
	switch {
	case cmd.Kind == raftfsm.CmdPromote:
		c.mu.Lock()
		defer c.mu.Unlock()
		c.tracker.steps = append(c.tracker.steps, step{"the new epoch is recorded", c.Now()})
	case cmd.Kind == raftfsm.CmdRevoke:
		s, v, _ := c.Snapshot()
		c.mu.Lock()
		defer c.mu.Unlock()
		now := c.Now()
		c.tracker.setPrimary(s.Primary, now)
		if p := v.Node(s.Primary); p.Report != nil {
			c.tracker.markAlive(now.Add(-p.RealAge)) // the age also counts Raft heartbeats, which are more frequent than reports
		}
		c.tracker.closing(&s, now)
	case cmd.Kind == raftfsm.CmdSettle && c.Changed != nil:
		s, now := c.FSM.State(), c.Now()
		c.mu.Lock()
		took, switchover, ok := c.tracker.outage(&s, now)
		c.tracker.steps = nil // later orders are not part of the change
		c.mu.Unlock()
		if ok {
			c.Changed(took, switchover)
		}
	}
}
