package coordinator

import (
	"time"

	"ha/raftfsm"
)

// reign is what this coordinator has seen of the present primary, so that it can say for how long
// nobody took writes when that is replaced.
type reign struct {
	primary raftfsm.NodeID
	heard   time.Time // of its last report; before the first: since this coordinator knows of it
	lost    time.Time // since when its server takes no writes; zero: it does
	// closed is the epoch that was closed last, and gone for how long it had no primary then.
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
		g.primary, g.heard, g.lost = primary, now, time.Time{}
	}
}

// reported notes a report of any node.
func (g *reign) reported(s *raftfsm.State, r *raftfsm.Report, now time.Time) {
	g.of(s.Primary, now)
	if r.Node != s.Primary {
		return
	}
	g.heard = now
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
	g.closed, g.gone, g.handed, g.steps = s.Epoch, 0, time.Time{}, nil
	switch silent := now.Sub(g.heard); {
	case !g.lost.IsZero():
		g.gone = now.Sub(g.lost)
	case silent > s.Policy.DeadAfter:
		g.gone = silent
	}
}

// outage says for how long nobody took writes until the primary of s was settled, and whether a
// person had asked for the change. Another coordinator may have begun it: the events tell when.
// ok is false for a cluster's first primary.
func (g *reign) outage(s *raftfsm.State, now time.Time) (took time.Duration, switchover, ok bool) {
	if s.Epoch < 2 {
		return 0, false, false
	}
	var began int64
	for i := len(s.Events) - 1; i >= 0; i-- {
		e := &s.Events[i]
		if e.Kind == raftfsm.CmdSettle && e.Epoch < s.Epoch || e.Kind == raftfsm.CmdResume || e.EndsRequest() {
			break
		}
		if e.Kind == raftfsm.CmdRevoke && e.Epoch == s.Epoch-1 {
			began = e.At
		}
		switchover = switchover || began != 0 && e.Asks(s, raftfsm.RequestSwitchover, "")
	}
	if began == 0 {
		return 0, false, false
	}
	took = max(now.Sub(time.UnixMilli(began)), 0)
	if g.closed == s.Epoch-1 {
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
	if c.Changed == nil || cmd.Kind != raftfsm.CmdRevoke && cmd.Kind != raftfsm.CmdSettle {
		return
	}
	s, now := c.FSM.State(), c.Now()
	c.mu.Lock()
	if cmd.Kind == raftfsm.CmdRevoke {
		c.reign.closing(&s, now)
		c.mu.Unlock()
		return
	}
	took, switchover, ok := c.reign.outage(&s, now)
	c.reign.steps = nil // what is done from now on is on no way to a new primary
	c.mu.Unlock()
	if ok {
		c.Changed(took, switchover)
	}
}
