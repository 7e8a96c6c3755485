// This file predicts what happens if all hosts of one zone are lost.

package raftfsm

import (
	"cmp"
	"fmt"
	"slices"
)

// ZoneForecast is how the loss of a zone would end.
type ZoneForecast struct {
	Obstacle
	LosesPrimary bool
	Next         []string // as in [Forecast], if the primary is lost
	// RisksRows is true if the other zones may lack acknowledged rows.
	RisksRows bool
}

const enableSpread = "ha config set spread_zones=true"

// zoneLoss is the loss of a zone's members, and of those that have no zone and so may be in it.
type zoneLoss struct {
	*judge
	zone  string
	lost  []NodeID
	left  []Member
	after Forecast
}

// AfterZoneLoss predicts the loss of all hosts of a zone.
func AfterZoneLoss(s *State, v *View, zone string) ZoneForecast {
	z := zoneLoss{judge: newJudge(s, v), zone: zone}
	for _, m := range s.Members {
		if m.Zone == zone || m.Zone == "" {
			z.lost = append(z.lost, m.ID)
		} else {
			z.left = append(z.left, m)
		}
	}
	z.after = AfterLoss(s, v, z.lost...)
	if !slices.Contains(z.lost, s.Primary) {
		return ZoneForecast{Obstacle: cmp.Or(z.noMajority(), z.writesWait())}
	}
	f := z.after
	return ZoneForecast{
		Obstacle:     cmp.Or(z.noReplica(), z.notSpread(), z.noMajority(), f.NotClosed, f.NoCopy, f.NoAcker, f.NoSuccessor),
		LosesPrimary: true,
		Next:         f.Next,
		RisksRows:    !slices.ContainsFunc(z.left, z.hasFitCopy) || !InTwoZones(s) || f.NoCopy.Why != "",
	}
}

// hasFitCopy reports whether a member has the data that the last commits build on, which a witness does not.
func (z zoneLoss) hasFitCopy(m Member) bool {
	fit := z.fitness(m.ID, UseAck).Code == "" && Defect(z.s, z.v, m.ID).Code == ""
	return !m.Witness && fit && (z.s.IsAcker(m.ID) || z.readySpare(m.ID))
}

func (z zoneLoss) noReplica() Obstacle {
	if slices.ContainsFunc(z.left, func(m Member) bool { return !m.Witness && !m.NoPromote }) {
		return Obstacle{}
	}
	return Obstacle{Why: "no other zone has a replica that may be promoted", Advice: "add a data host in another zone"}
}

func (z zoneLoss) notSpread() Obstacle {
	if z.s.K == 0 || InTwoZones(z.s) {
		return Obstacle{}
	}
	no := Obstacle{Why: "commits may be acknowledged only within this zone", Advice: "see the issues of the replicas in the other zones"}
	if !z.s.Policy.SpreadZones {
		no.Advice = enableSpread
	}
	return no
}

func (z zoneLoss) noMajority() Obstacle {
	no := z.after.NoQuorum
	switch {
	case z.after.Votes.MajorityAfterRepair(): // the votes are spread, although some voters may be down
	case len(z.s.Zones()) < 3:
		no.Advice = "add a witness in a third zone"
	case !z.s.Policy.SpreadZones && SpreadVotes(z.s, memberIDs(z.s.Members)) != nil:
		no.Advice = enableSpread
	}
	return no
}

// writesWait returns an obstacle if the strict policy would block writes after the loss of a zone of replicas.
func (z zoneLoss) writesWait() Obstacle {
	protecting := 0
	for _, m := range z.left {
		if Protects(z.s, z.v, m.ID) {
			protecting++
		}
	}
	if z.s.Policy.Availability != Strict || protecting >= z.s.K {
		return Obstacle{}
	}
	return Obstacle{Why: fmt.Sprintf("writes would wait, because %d of the %d required replicas would be left and availability is strict", protecting, z.s.K),
		Advice: "add a data host outside zone " + z.zone + ", or lower acks"}
}
