package status

import (
	"fmt"
	"slices"
	"strings"

	"ha/internal/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

const enableSpread = "ha config set spread_zones=true"

// staysInOneZone reports whether commits may stay in one zone against the policy.
func (b *statusBuilder) staysInOneZone() bool {
	s := &b.State
	lacksZone := s.Policy.SpreadZones && b.primary.Zone == "" && len(s.Zones()) > 1
	return s.K > 0 && !raftfsm.InTwoZones(s) && (lacksZone || raftfsm.WantsTwoZones(s, s.Primary))
}

// zoneIssues reports commits that stay in one zone against the policy, and a primary outside the preferred zones.
func (b *statusBuilder) zoneIssues() {
	s := &b.State
	if !b.serving || b.external != nil || s.Phase != raftfsm.PhaseSettled {
		return
	}
	switch {
	case !b.staysInOneZone():
	case b.primary.Zone == "":
		b.issue(api.Warning, coded.CodeOneZone, "", "set zone in the configuration of "+b.primary.Name+", and restart its agent",
			"the primary %s has no zone, so its commits may stay in one zone", b.primary.Name)
	default:
		b.issue(api.Warning, coded.CodeOneZone, "", "", "commits may be acknowledged only within zone %s, so the loss of that zone could lose rows", b.primary.Zone)
	}
	preferred := s.Policy.PrimaryZones
	best := b.primary
	for _, m := range b.members {
		if m.Witness || preferred.Rank(m.Zone) >= preferred.Rank(best.Zone) {
			continue
		}
		if _, no := raftfsm.TimeToPromote(s, b.View, m.ID); no.Code == "" {
			best = m
		}
	}
	if best.ID != s.Primary {
		b.issue(api.Info, coded.CodePrimaryZone, "", "ha switchover", "the primary %s is not in the preferred zone %s, where %s could take over", b.primary.Name, best.Zone, best.Name)
	}
}

// zoneLoss predicts what happens if all hosts of one zone are lost.
type zoneLoss struct {
	forecast
	zone  string
	lost  []string // the names of the zone's members, and of the members that have no zone and so may be in it
	after raftfsm.Forecast
}

// zoneOutlooks predicts the loss of each zone. Without a quorum it predicts nothing, because the state may be outdated.
func (f forecast) zoneOutlooks() []api.ZoneOutlook {
	if f.st.Health == api.HealthNoQuorum {
		return nil
	}
	var all []api.ZoneOutlook
	unknown := f.membersOf("")
	for _, zone := range f.s.Zones() {
		nodes := f.membersOf(zone)
		var lost []raftfsm.NodeID
		for _, m := range f.s.Members {
			if m.Zone == zone || m.Zone == "" {
				lost = append(lost, m.ID)
			}
		}
		loss := zoneLoss{f, zone, f.s.Names(lost), raftfsm.AfterLoss(f.s, f.v, lost...)}
		o := loss.outlook()
		if o.Not != "" && len(unknown) > 0 {
			o.Do = "set zone in the configuration of " + strings.Join(unknown, ", ") + ": a node without a zone counts as lost with every zone"
		}
		all = append(all, api.ZoneOutlook{Zone: zone, Nodes: nodes, Survived: o.Not == "", Next: o.Next, Not: o.Not, Do: o.Do,
			RowsAtRisk: o.Not != "" && loss.risksRows()})
	}
	return all
}

// membersOf returns the sorted names of a zone's members.
func (f forecast) membersOf(zone string) (names []string) {
	for _, m := range f.s.Members {
		if m.Zone == zone {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

func (z zoneLoss) outlook() api.Outlook {
	if !slices.Contains(z.lost, z.st.Primary) {
		return firstObstacle(z.noMajority(), z.writesWait())
	}
	no := firstObstacle(z.noFailover(), z.noReplica(), z.notSpread(), z.noMajority(), blocked(z.after.NotClosed), blocked(z.after.NoCopy), blocked(z.after.NoAcker))
	if no.Not != "" {
		return no
	}
	return successors(z.after)
}

// risksRows reports whether the other zones may lack acknowledged rows. They need both the last commits and a fit copy of
// the data, which a witness does not have.
func (z zoneLoss) risksRows() bool {
	hasCopy := slices.ContainsFunc(z.st.Nodes, func(n api.NodeStatus) bool {
		id := raftfsm.NodeID(n.ID)
		fit := raftfsm.Fitness(z.s, z.v, id, raftfsm.UseAck).Code == "" && raftfsm.Defect(z.s, z.v, id).Code == ""
		return n.Role == "replica" && (n.Acker || n.Spare) && !slices.Contains(z.lost, n.Name) && fit
	})
	return slices.Contains(z.lost, z.st.Primary) && (!hasCopy || !raftfsm.InTwoZones(z.s) || z.after.NoCopy.Why != "")
}

func (z zoneLoss) noReplica() api.Outlook {
	if slices.ContainsFunc(z.s.DataMembers(), func(m raftfsm.Member) bool { return !m.NoPromote && !slices.Contains(z.lost, m.Name) }) {
		return api.Outlook{}
	}
	return api.Outlook{Not: "no other zone has a replica that may be promoted", Do: "add a data host in another zone"}
}

func (z zoneLoss) notSpread() api.Outlook {
	if z.s.K == 0 || raftfsm.InTwoZones(z.s) {
		return api.Outlook{}
	}
	no := api.Outlook{Not: "commits may be acknowledged only within this zone", Do: "see the issues of the replicas in the other zones"}
	if !z.s.Policy.SpreadZones {
		no.Do = enableSpread
	}
	return no
}

func (z zoneLoss) noMajority() api.Outlook {
	no := blocked(z.after.NoQuorum)
	if no.Not == "" {
		return no
	}
	var all []raftfsm.NodeID
	for _, m := range z.s.Members {
		all = append(all, m.ID)
	}
	switch {
	case z.after.Votes.MajorityAfterRepair(): // the votes are spread, but some voters are down
	case len(z.s.Zones()) < 3:
		no.Do = "add a witness in a third zone"
	case !z.s.Policy.SpreadZones && raftfsm.SpreadVotes(z.s, all) != nil:
		no.Do = enableSpread
	}
	return no
}

// writesWait returns an explanation if the strict policy would block writes after the loss of a zone of replicas.
func (z zoneLoss) writesWait() api.Outlook {
	left := 0
	for _, n := range z.st.Nodes {
		if (n.Attached || n.Spare) && !slices.Contains(z.lost, n.Name) {
			left++
		}
	}
	if z.s.Policy.Availability != raftfsm.Strict || left >= z.s.K {
		return api.Outlook{}
	}
	return api.Outlook{Not: fmt.Sprintf("writes would wait, because %d of the %d required replicas would be left and availability is strict", left, z.s.K),
		Do: "add a data host outside zone " + z.zone + ", or lower acks"}
}
