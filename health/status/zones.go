package status

import (
	"slices"
	"strings"

	"ha/api"
	"ha/internal/coded"
	"ha/raftfsm"
)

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
		b.issue(api.Warning, coded.CodeOneZone,
			"", "", "commits may be acknowledged only within zone %s, so the loss of that zone could lose rows", b.primary.Zone)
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
		b.issue(api.Info, coded.CodePrimaryZone, "", "ha switchover",
			"the primary %s is not in the preferred zone %s, where %s could take over", b.primary.Name, best.Zone, best.Name)
	}
}

// zoneOutlooks predicts the loss of each zone. Without a quorum it predicts nothing, because the state may be outdated.
func (f forecast) zoneOutlooks() []api.ZoneOutlook {
	if f.st.Health == api.HealthNoQuorum {
		return nil
	}
	var all []api.ZoneOutlook
	unknown := f.membersOf("")
	for _, zone := range f.s.Zones() {
		loss := raftfsm.AfterZoneLoss(f.s, f.v, zone)
		o := blocked(loss.Obstacle)
		if loss.LosesPrimary {
			o = firstObstacle(f.noFailover(), o)
		}
		if o.Not == "" {
			o.Next = loss.Next
		}
		if o.Not != "" && len(unknown) > 0 {
			o.Do = "set zone in the configuration of " + strings.Join(unknown, ", ") + ": a node without a zone counts as lost with every zone"
		}
		all = append(all, api.ZoneOutlook{Zone: zone, Nodes: f.membersOf(zone), Survived: o.Not == "", Next: o.Next, Not: o.Not, Do: o.Do,
			RowsAtRisk: o.Not != "" && loss.RisksRows})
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
