package raftfsm

// NegligibleBacklog is the number of unapplied transactions below which a replica counts as caught up.
const NegligibleBacklog = 50

// ThrottleHelps reports whether a failover would be faster if this member slowed the primary down by delaying its
// acknowledgements. It returns false if commits do not wait for the member, or if the last checkpoints show
// another acker that could be promoted immediately.
func (s *State) ThrottleHelps(id NodeID) bool {
	if !s.IsAcker(id) {
		return false
	}
	behind := func(id NodeID) uint64 { return s.Checkpoint(s.Primary).Beyond(s.Checkpoint(id)).Count() }
	witnesses := 0
	for _, a := range s.Ackers {
		switch m, _ := s.Member(a.Node); {
		case m.Witness:
			witnesses++
		case m.ID != id && !m.NoPromote && behind(m.ID) < NegligibleBacklog && behind(id) >= NegligibleBacklog:
			return false
		}
	}
	return s.K > witnesses
}
