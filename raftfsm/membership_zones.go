package raftfsm

import (
	"cmp"
	"slices"
)

// SpreadVotes returns the largest odd number of the given members, up to max_voters, of which a majority survives the
// loss of any zone. Earlier members are preferred. The result is nil if there is no such choice, or if the zone of
// a member is unknown.
func SpreadVotes(s *State, members []NodeID) []NodeID {
	for size := s.Policy.MaxVoters; size >= 3; size -= 2 {
		var chosen []NodeID
		votes := map[string]int{}
		for _, id := range members {
			m, _ := s.Member(id)
			if m.Zone == "" {
				return nil
			}
			if len(chosen) < size && votes[m.Zone] < size/2 {
				chosen = append(chosen, id)
				votes[m.Zone]++
			}
		}
		if len(chosen) == size {
			return chosen
		}
	}
	return nil
}

// votersByZone returns the members that should vote under spread_zones, or nil if zones do not decide that. Members
// keep their votes where possible. dead are the voters that are to be replaced, and ready are the caught-up non-voters.
func votersByZone(s *State, v *View, voters, dead, ready []NodeID) []NodeID {
	if !s.Policy.SpreadZones {
		return nil
	}
	staying := slices.DeleteFunc(slices.Clone(voters), func(id NodeID) bool { return slices.Contains(dead, id) })
	slices.SortStableFunc(staying, func(a, b NodeID) int {
		return cmp.Or(trueFirst(a == v.Self, b == v.Self), trueFirst(v.Node(a).Live(s), v.Node(b).Live(s)))
	})
	return SpreadVotes(s, append(staying, ready...))
}

// stepToVoters returns the next change that leads from voters to wanted. Votes are given before any is taken away.
// A running member loses its vote only while all wanted voters run, so that no step costs the majority.
func stepToVoters(s *State, v *View, voters, wanted []NodeID) (VoterChange, bool) {
	if id, ok := find(wanted, func(id NodeID) bool { return !slices.Contains(voters, id) }); ok {
		return VoterChange{VoterPromote, id}, true
	}
	silent := func(id NodeID) bool { return id != v.Self && !v.Node(id).Live(s) }
	surplus := slices.DeleteFunc(slices.Clone(voters), func(id NodeID) bool { return slices.Contains(wanted, id) })
	if id, ok := find(surplus, silent); ok {
		return VoterChange{VoterDemote, id}, true
	}
	if len(surplus) == 0 || slices.ContainsFunc(wanted, silent) {
		return VoterChange{}, false
	}
	return VoterChange{VoterDemote, surplus[0]}, true
}
