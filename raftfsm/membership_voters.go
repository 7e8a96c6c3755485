package raftfsm

import (
	"slices"
)

// RaftServer is one server of the Raft configuration.
type RaftServer struct {
	ID    NodeID
	Voter bool
}

// VoterChange is one step towards the wanted Raft configuration.
type VoterChange struct {
	Kind VoterKind
	Node NodeID
}

// VoterKind is the type of a VoterChange.
type VoterKind string

// The kinds of changes. New servers enter as non-voters.
const (
	VoterAdd     VoterKind = "add"     // add a member as a non-voter
	VoterPromote VoterKind = "promote" // a caught-up non-voter becomes a voter
	VoterDemote  VoterKind = "demote"  // a voter that was replaced becomes a non-voter
	VoterRemove  VoterKind = "remove"  // remove a server that is not a member
)

// DecideVoters returns the next single change to the Raft configuration. The goal is that every member is a
// server, and that the number of voters is odd and at most max_voters. A voter that has been dead for
// forget_after is first replaced and then demoted. Zones take precedence (membership_zones.go).
func DecideVoters(s State, v View, servers []RaftServer, lastIndex uint64) (VoterChange, bool) {
	// Remove former members first: a node that came back with a new ID has its old address, and Raft rejects
	// duplicate addresses.
	for _, r := range servers {
		if _, member := s.Member(r.ID); !member && r.ID != v.Self {
			return VoterChange{VoterRemove, r.ID}, true
		}
	}
	for _, m := range s.Members {
		if !slices.ContainsFunc(servers, func(r RaftServer) bool { return r.ID == m.ID }) {
			return VoterChange{VoterAdd, m.ID}, true
		}
	}
	var voters, ready, dead []NodeID
	for _, r := range servers {
		n := v.Node(r.ID)
		live := n.Live(&s)
		switch {
		case r.Voter:
			voters = append(voters, r.ID)
			if !live && n.Age > s.Policy.ForgetAfter && r.ID != v.Self {
				dead = append(dead, r.ID)
			}
		case live && n.Report.LastIndex+maxRaftLag >= lastIndex:
			ready = append(ready, r.ID)
		}
	}
	if id := voterOfTwo(&s, &v); slices.Contains(voters, id) || slices.Contains(ready, id) {
		return stepToVoters(&s, &v, voters, []NodeID{id})
	}
	if wanted := votersByZone(&s, &v, voters, dead, ready); wanted != nil {
		return stepToVoters(&s, &v, voters, wanted)
	}
	want := min(s.Policy.MaxVoters, len(voters)+len(ready))
	if want%2 == 0 {
		want--
	}
	replacesDead := len(dead) > 0 && len(voters)%2 == 1
	switch {
	case len(ready) > 0 && (len(voters) < want || replacesDead):
		return VoterChange{VoterPromote, ready[0]}, true
	case len(dead) > 0 && len(voters)%2 == 0 && len(voters) > 3:
		return VoterChange{VoterDemote, dead[0]}, true
	case len(voters)%2 == 0 && len(voters) > 3, len(voters) > max(want, 1) && len(voters) > s.Policy.MaxVoters:
		for _, id := range slices.Backward(voters) {
			if id != v.Self {
				return VoterChange{VoterDemote, id}, true
			}
		}
	}
	return VoterChange{}, false
}

// levelOneOfTwo is the first feature level at which every coordinator demotes one of two voters.
const levelOneOfTwo = 4

// voterOfTwo returns the only member that should vote in a cluster of two, or "" if the votes are to stay as they are.
// With two votes, the loss of either host would stop writes. The primary gets the vote, so that the other host can
// fail or be removed.
func voterOfTwo(s *State, v *View) NodeID {
	silent := func(m Member) bool { return !v.Node(m.ID).Live(s) }
	if len(s.Members) != 2 || !s.At(levelOneOfTwo) || slices.ContainsFunc(s.Members, silent) {
		return ""
	}
	if now := s.WithReceiverAsPrimary(); now.Phase == PhaseSettled && now.Request == nil {
		return now.Primary
	}
	return ""
}

// VoteIsMoving reports whether the primary of a cluster of two still depends on the other host's vote.
func VoteIsMoving(s *State, servers []RaftServer) bool {
	return len(s.Members) == 2 && s.At(levelOneOfTwo) && s.Phase == PhaseSettled &&
		slices.ContainsFunc(servers, func(r RaftServer) bool { return r.Voter && r.ID != s.Primary })
}
