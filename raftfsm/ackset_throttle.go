package raftfsm

// NegligibleBacklog is the number of unapplied transactions below which a replica counts as caught up.
const NegligibleBacklog = 50

// Throttling says whether a member with a backlog should delay its acknowledgements, and whether that slows the primary down.
//
// If enough other ackers have no backlog, they release the commits. The member then delays all the same, because the
// checkpoints that show this are seconds old. It does not delay if commits would wait for it although another acker could
// be promoted immediately, or if they wait for no replica at all.
func (s *State) Throttling(id NodeID) (delays, slows bool) {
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
	if !s.IsAcker(id) || needed <= 0 {
		return false, false
	}
	return ready == 0 || ready >= needed, ready == 0
}
