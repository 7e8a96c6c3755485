package raftfsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Zones returns the sorted names of the members' zones.
func (s *State) Zones() []string {
	var zones []string
	for _, m := range s.Members {
		if m.Zone != "" && !slices.Contains(zones, m.Zone) {
			zones = append(zones, m.Zone)
		}
	}
	slices.Sort(zones)
	return zones
}

// apart reports whether two members are known to be in different zones. A member without a zone may be anywhere.
func apart(s *State, a, b NodeID) bool {
	x, _ := s.Member(a)
	y, _ := s.Member(b)
	return x.Zone != "" && y.Zone != "" && x.Zone != y.Zone
}

// localAckers counts the ackers that may be lost together with the given primary's zone.
func localAckers(s *State, primary NodeID, ackers []Acker) (n int) {
	for _, a := range ackers {
		if !apart(s, primary, a.Node) {
			n++
		}
	}
	return n
}

// InTwoZones reports whether every commit needs an acknowledgement from outside the primary's zone (R11).
func InTwoZones(s *State) bool { return localAckers(s, s.Primary, s.Ackers) < s.K }

// SoleRemoteAcker reports whether commits reach a second zone, and do so only through the given member.
func SoleRemoteAcker(s *State, id NodeID) bool {
	return InTwoZones(s) && s.IsAcker(id) && apart(s, s.Primary, id) && localAckers(s, s.Primary, s.Ackers) == len(s.Ackers)-1
}

// WantsTwoZones reports whether the policy asks for each commit of the given primary to reach another zone, and a
// member there is set up to acknowledge commits.
func WantsTwoZones(s *State, primary NodeID) bool {
	if p, _ := s.Member(primary); !s.Policy.SpreadZones || p.Zone == "" || s.KPolicy() == 0 {
		return false
	}
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.HoldsLog() && !m.Follower && apart(s, primary, m.ID) })
}

// ZoneList is a list of zones in order of preference, separated by commas. It is a string so that policies can be
// compared with ==.
type ZoneList string

// anyZone is how operators write an empty ZoneList.
const anyZone = "any"

// Names returns the zones of the list.
func (l ZoneList) Names() []string {
	if l == "" {
		return nil
	}
	return strings.Split(string(l), ",")
}

// Rank returns the position of a zone in the list. All zones that are not listed share the position after the last.
func (l ZoneList) Rank(zone string) int {
	names := l.Names()
	if i := slices.Index(names, zone); i >= 0 {
		return i
	}
	return len(names)
}

func parseZoneList(text string) (ZoneList, error) {
	if text = strings.TrimSpace(text); text == "" || text == anyZone {
		return "", nil
	}
	names := collect(strings.Split(text, ","), strings.TrimSpace)
	for i, name := range names {
		switch {
		case name == "":
			return "", fmt.Errorf("%q has an empty name; use a list like east,west, or %s", text, anyZone)
		case slices.Contains(names[:i], name):
			return "", fmt.Errorf("%s is listed twice", name)
		}
	}
	return ZoneList(strings.Join(names, ",")), nil
}

// CheckPrimaryZones rejects a new list of preferred zones that names a zone without members, which is probably a typo.
func CheckPrimaryZones(s *State, list ZoneList) error {
	zones := s.Zones()
	for _, name := range list.Names() {
		switch {
		case list == s.Policy.PrimaryZones || slices.Contains(zones, name):
		case len(zones) == 0:
			return errors.New("primary_zones: no member has a zone; set zone in each agent's configuration and restart the agent")
		default:
			return fmt.Errorf("primary_zones: no member is in zone %q; the zones are %s", name, strings.Join(zones, ", "))
		}
	}
	return nil
}
