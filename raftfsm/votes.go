// This file counts the votes that are left if some members go.

package raftfsm

import (
	"slices"

	"ha/internal/coded"
)

// Votes divides the Raft voters by whether they could vote without some members.
type Votes struct {
	Voters int // including those members
	Left   int
	// Silent and FullDisk are the other voters that could not vote.
	Silent, FullDisk []NodeID
}

// Majority reports whether more than half of the voters are left.
func (v Votes) Majority() bool { return 2*v.Left > v.Voters }

// MajorityAfterRepair reports whether there would be a majority if all other voters worked.
func (v Votes) MajorityAfterRepair() bool {
	return 2*(v.Left+len(v.Silent)+len(v.FullDisk)) > v.Voters
}

func (d *facts) votesWithout(gone ...NodeID) (votes Votes) {
	for _, server := range d.v.Servers {
		if !server.Voter {
			continue
		}
		votes.Voters++
		n := d.v.Node(server.ID)
		answers := server.ID == d.v.Self || n.Live(d.s)
		switch {
		case slices.Contains(gone, server.ID):
		case !answers:
			votes.Silent = append(votes.Silent, server.ID)
		case HasProblem(n.Report, coded.CodeRaftDisk):
			votes.FullDisk = append(votes.FullDisk, server.ID)
		default:
			votes.Left++
		}
	}
	return votes
}
