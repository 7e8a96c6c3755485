package coordinator

import (
	"slices"
	"time"

	"ha/raftfsm"
)

// reign is what this coordinator has seen of the present primary, so that it can say for how long
// nobody took writes when that is replaced.
type reign struct {
	primary raftfsm.NodeID
	known   time.Time // since when this coordinator knows of it
	alive   time.Time // its last sign of life, to the coordinator or to a replica; zero: none is known
	lost    time.Time // since when its server takes no writes; zero: it does
	sick    time.Time // since when its disk has had a problem for which a primary is replaced
	// closed is the epoch whose closing began the outage, and gone how long its primary had been out then.
	closed uint64
	gone   time.Duration
	// handed is when its primary was told last to end its reign for a switchover: until then it
	// took writes.
	handed time.Time
	steps  []step // since the last epoch was closed
}

// step is one on the way to a new primary, and when it was done.
type step struct {
	what string
	at   time.Time
}

// answered notes that an order on that way was carried out.
func (g *reign) answered(o raftfsm.Order, now time.Time) {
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

// since gives the steps after the moment from which on nobody took writes.
func (g *reign) since(began time.Time) []raftfsm.Step {
	var out []raftfsm.Step
	for _, s := range g.steps {
		if d := s.at.Sub(began); d >= 0 {
			out = append(out, raftfsm.Step{What: s.what, After: d.Milliseconds()})
		}
	}
	return out
}

func (g *reign) of(primary raftfsm.NodeID, now time.Time) {
	if g.primary != primary {
		g.primary, g.known, g.alive, g.lost, g.sick = primary, now, time.Time{}, time.Time{}, time.Time{}
	}
}

// sign notes a sign of life of the primary.
func (g *reign) sign(at time.Time) {
	if at.After(g.alive) {
		g.alive = at
	}
}

const (
	// signsApart is how far the signs of a living primary may be apart. A longer silence is part of
	// the outage.
	signsApart = 300 * time.Millisecond
	// silenceKnown is the longest silence of a source that is a measurement. Replicas report a
	// longer one if they have never heard it.
	silenceKnown = 30 * 24 * time.Hour
)

// reported notes a report of any node.
func (g *reign) reported(s *raftfsm.State, r *raftfsm.Report, now time.Time) {
	g.of(s.Primary, now)
	if r.Node != s.Primary {
		// Replicas hear a primary whose agent is dead, and know since when one has been silent that
		// died together with the former coordinator.
		if c := r.Replica; c != nil && !r.GrantOnly && r.Mysqld == raftfsm.MysqldRunning && c.SourceUUID == s.PrimaryUUID && c.Silence < silenceKnown {
			g.sign(now.Add(-c.Silence))
		}
		return
	}
	g.sign(now)
	if !r.GrantOnly {
		g.sick = time.Time{}
		for _, p := range r.Problems {
			if slices.Contains(raftfsm.DiskProblems, p.Code) {
				g.sick = now.Add(-p.For)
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

// closing notes that the epoch of s is being closed.
func (g *reign) closing(s *raftfsm.State, now time.Time) {
	g.of(s.Primary, now)
	if first := firstClosing(s); first >= 0 && s.Events[first].Epoch < s.Epoch {
		g.handed = time.Time{}
		return // its primary was never settled: the outage goes on
	}
	g.closed, g.gone, g.handed, g.steps = s.Epoch, 0, time.Time{}, nil
	last, usual := g.alive, signsApart
	if last.IsZero() {
		last = g.known
	}
	if s.Request != nil {
		usual = s.Policy.DeadAfter // it is not replaced for its silence
	}
	switch silent := now.Sub(last); {
	case !g.lost.IsZero():
		g.gone = now.Sub(g.lost)
	case !g.sick.IsZero() && s.Request == nil:
		g.gone = now.Sub(g.sick)
	case silent > usual:
		g.gone = silent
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

// outage says for how long nobody took writes until the primary of s was settled, and whether a
// person had asked for the change. Another coordinator may have begun it: the events tell when.
// ok is false for a cluster's first primary.
func (g *reign) outage(s *raftfsm.State, now time.Time) (took time.Duration, switchover, ok bool) {
	first := firstClosing(s)
	if s.Epoch < 2 || first < 0 || s.Events[first].At == 0 {
		return 0, false, false
	}
	for _, e := range slices.Backward(s.Events[:first]) {
		if e.Kind == raftfsm.CmdSettle || e.Kind == raftfsm.CmdResume || e.EndsRequest() {
			break
		}
		switchover = switchover || e.Asks(s, raftfsm.RequestSwitchover, "")
	}
	took = max(now.Sub(time.UnixMilli(s.Events[first].At)), 0)
	if g.closed == s.Events[first].Epoch {
		took += g.gone
		switchover = switchover && g.gone == 0 // else it died before its turn
		if switchover && !g.handed.IsZero() {
			took = max(now.Sub(g.handed), 0)
		}
	}
	return took, switchover, true
}

// levelOutage is from when on events say how long nobody took writes.
const levelOutage = 2

// outageOf is for how long nobody has taken writes when the primary of s is settled, and what that went
// into; 0: not known.
func (c *Coordinator) outageOf(s *raftfsm.State, now time.Time) (time.Duration, []raftfsm.Step) {
	c.mu.Lock()
	defer c.mu.Unlock()
	took, _, ok := c.reign.outage(s, now)
	if !ok {
		return 0, nil
	}
	return took, c.reign.since(now.Add(-took))
}

// timeOutage notes what a committed command means for those who write.
func (c *Coordinator) timeOutage(cmd raftfsm.Command) {
	if cmd.Kind == raftfsm.CmdPromote {
		c.mu.Lock()
		c.reign.steps = append(c.reign.steps, step{"the next reign is recorded", c.Now()})
		c.mu.Unlock()
	}
	if cmd.Kind == raftfsm.CmdRevoke {
		s, v, _ := c.Look()
		c.mu.Lock()
		defer c.mu.Unlock()
		now := c.Now()
		c.reign.of(s.Primary, now)
		if p := v.Node(s.Primary); p.Report != nil {
			c.reign.sign(now.Add(-p.Age)) // it includes Raft's heartbeats, which are more frequent than reports
		}
		c.reign.closing(&s, now)
		return
	}
	if c.Changed == nil || cmd.Kind != raftfsm.CmdSettle {
		return
	}
	s, now := c.FSM.State(), c.Now()
	c.mu.Lock()
	took, switchover, ok := c.reign.outage(&s, now)
	c.reign.steps = nil // what is done from now on is on no way to a new primary
	c.mu.Unlock()
	if ok {
		c.Changed(took, switchover)
	}
}
