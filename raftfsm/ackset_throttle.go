package raftfsm

import "time"

// NegligibleBacklog is the number of unapplied transactions below which a replica counts as caught up.
const NegligibleBacklog = 50

// Throttle says how a member with a backlog delays its acknowledgements.
type Throttle struct {
	Lag        time.Duration // the time that the backlog may take; 0 means that nothing is delayed
	Slows      bool          // false if other replicas release the commits meanwhile
	Switchover bool          // a switchover is being prepared, so the backlog should be gone soon
}

// Throttling returns a member's Throttle.
//
// If enough other ackers have no backlog, they release the commits. The member then delays all the same, because the
// checkpoints that show this are seconds old. It does not delay if commits would wait for it although another acker could
// be promoted immediately, if they wait for no replica at all, or while the primary changes.
func (s *State) Throttling(id NodeID) Throttle {
	behind := func(id NodeID) uint64 { return s.Checkpoint(s.Primary).Beyond(s.Checkpoint(id)).Count() }
	needed, ready := s.K, 0
	for _, a := range s.Ackers {
		switch m, _ := s.Member(a.Node); {
		case m.Witness:
			needed--
		case m.ID != id && !m.NoPromote && behind(m.ID) < NegligibleBacklog && behind(id) >= NegligibleBacklog:
			ready++
		}
	}
	tooFewReady := ready > 0 && ready < needed
	if s.Phase != PhaseSettled || !s.IsAcker(id) || needed <= 0 || tooFewReady {
		return Throttle{}
	}
	switchover := s.Request != nil && s.Request.Kind == RequestSwitchover
	return Throttle{Lag: s.Policy.ThrottledLag(), Slows: ready == 0, Switchover: switchover}
}
