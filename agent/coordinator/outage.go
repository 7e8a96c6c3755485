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
	alive      time.Time // its last sign of life, to the coordinator or a replica; zero if unknown
	lost       time.Time // when its server stopped accepting writes; zero while it accepts them
	diskFailed time.Time // when its disk developed a problem that causes a failover
	// closed is the epoch whose closing began the outage. downBefore is how long its primary was already down.
	closed     uint64
	downBefore time.Duration
	// sealSent is when the primary was last ordered to seal for a switchover. It accepted writes until then.
	sealSent time.Time
	steps    []step // since the last epoch was closed
}

// step is a completed step of a failover or switchover.
type step struct {
	what string
	at   time.Time
}

// answered records the step that a successful order has completed.
func (g *outageTracker) answered(o raftfsm.Order, now time.Time) {
	switch {
	case o.Op == raftfsm.OpSeal && o.Gentle:
		g.steps = append(g.steps, step{"the old primary is read-only", now})
	case o.Op == raftfsm.OpPrepare:
		g.steps = append(g.steps, step{"the new primary has applied everything", now})
	case o.Op == raftfsm.OpPromote:
		g.steps = append(g.steps, step{"the new primary is open", now})
	case o.Op == raftfsm.OpBarrier && len(g.steps) > 0:
		g.steps = append(g.steps, step{"its first row is acknowledged", now})
	}
}

// since returns the steps completed after the outage began.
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
		g.primary, g.known, g.alive, g.lost, g.diskFailed = primary, now, time.Time{}, time.Time{}, time.Time{}
	}
}

// markAlive records a sign of life of the primary.
func (g *outageTracker) markAlive(at time.Time) {
	if at.After(g.alive) {
		g.alive = at
	}
}

const (
	// maxSignGap is the longest normal gap between a primary's signs of life. A longer one is part of
	// the outage.
	maxSignGap = 300 * time.Millisecond
	// maxSilence is the longest silence of a source that is a real measurement. Replicas report a
	// longer one if they have never received anything from it.
	maxSilence = 30 * 24 * time.Hour
)

// reported records a report from any node.
func (g *outageTracker) reported(s *raftfsm.State, r *raftfsm.Report, now time.Time) {
	g.setPrimary(s.Primary, now)
	if r.Node != s.Primary {
		// Replicas still receive from a primary whose agent is dead. They also know when a primary fell
		// silent that died together with the previous coordinator.
		if c := r.Replica; c != nil && !r.GrantOnly && r.Mysqld == raftfsm.MysqldRunning && c.SourceUUID == s.PrimaryUUID && c.Silence < maxSilence {
			g.markAlive(now.Add(-c.Silence))
		}
		return
	}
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
		g.lost = time.Time{}
	case g.lost.IsZero():
		g.lost = now.Add(-r.HungFor)
	}
}

// closing records that the epoch of s is being closed.
func (g *outageTracker) closing(s *raftfsm.State, now time.Time) {
	g.setPrimary(s.Primary, now)
	if first := firstClosing(s); first >= 0 && s.Events[first].Epoch < s.Epoch {
		g.sealSent = time.Time{}
		return // this epoch's primary never settled, so the outage continues
	}
	g.closed, g.downBefore, g.sealSent, g.steps = s.Epoch, 0, time.Time{}, nil
	last, usual := g.alive, maxSignGap
	if last.IsZero() {
		last = g.known
	}
	if s.Request != nil {
		usual = s.Policy.DeadAfter // the change was requested, not caused by silence
	}
	switch silent := now.Sub(last); {
	case !g.lost.IsZero():
		g.downBefore = now.Sub(g.lost)
	case !g.diskFailed.IsZero() && s.Request == nil:
		g.downBefore = now.Sub(g.diskFailed)
	case silent > usual:
		g.downBefore = silent
	}
}

// firstClosing returns the position of the event that began the change of the primary that is under
// way or has just ended, or -1. A change spans several epochs if a promoted server fails.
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

// outage returns how long writes were unavailable until the primary of s settled, and whether the change
// was a switchover. It takes the start from the events, because another coordinator may have begun it.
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

// levelOutage is the state level from which events include the length of the outage.
const levelOutage = 2

// outageOf returns the length and the steps of the outage that ends as the primary of s settles, or 0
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
	if cmd.Kind == raftfsm.CmdPromote {
		c.mu.Lock()
		c.tracker.steps = append(c.tracker.steps, step{"the next reign is recorded", c.Now()})
		c.mu.Unlock()
	}
	if cmd.Kind == raftfsm.CmdRevoke {
		s, v, _ := c.Snapshot()
		c.mu.Lock()
		defer c.mu.Unlock()
		now := c.Now()
		c.tracker.setPrimary(s.Primary, now)
		if p := v.Node(s.Primary); p.Report != nil {
			c.tracker.markAlive(now.Add(-p.Age)) // it includes Raft's heartbeats, which are more frequent than reports
		}
		c.tracker.closing(&s, now)
		return
	}
	if c.Changed == nil || cmd.Kind != raftfsm.CmdSettle {
		return
	}
	s, now := c.FSM.State(), c.Now()
	c.mu.Lock()
	took, switchover, ok := c.tracker.outage(&s, now)
	c.tracker.steps = nil // later orders are not part of the change
	c.mu.Unlock()
	if ok {
		c.Changed(took, switchover)
	}
}
