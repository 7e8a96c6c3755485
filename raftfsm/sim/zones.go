package sim

import (
	"fmt"
	"math/rand/v2" //nolint:depguard // a package for tests: all randomness comes from its seed
	"slices"
	"strings"

	"ha/raftfsm"
)

// Zones is the part of a schedule that places the hosts.
type Zones struct {
	// Hosts has a word for each zone. Its letters are the zone's hosts, and it is also the zone's name.
	Hosts     []string
	Latency   int64            // between two zones, in each direction
	Preferred raftfsm.ZoneList // the policy's primary_zones
	// Spread means that no entry is a reason for a commit to stay in one zone.
	Spread bool
}

func (z *Zones) String() string {
	if len(z.Hosts) == 0 {
		return ""
	}
	text := fmt.Sprintf("zones %s\nlatency %d\n", strings.Join(z.Hosts, " "), z.Latency)
	if z.Preferred != "" {
		text += fmt.Sprintf("prefer %s\n", z.Preferred)
	}
	if z.Spread {
		text += "spread\n"
	}
	return text
}

// of returns a host's zone, or "".
func (z *Zones) of(id raftfsm.NodeID) string {
	for _, zone := range z.Hosts {
		if id != "" && strings.Contains(zone, string(id)) {
			return zone
		}
	}
	return ""
}

func (z *Zones) apart(a, b raftfsm.NodeID) bool {
	return z.of(a) != "" && z.of(b) != "" && z.of(a) != z.of(b)
}

// delay returns the additional time that a message needs between two hosts.
func (z *Zones) delay(from, to raftfsm.NodeID) int64 {
	if z.apart(from, to) {
		return z.Latency
	}
	return 0
}

// zoneLossProfile is the profile whose only faults are switchovers and then the loss of a zone.
const zoneLossProfile = "zones"

// zoneLoss returns a schedule of zoneLossProfile.
func zoneLoss(seed uint64, flavor Flavor) Schedule {
	g := &generator{rng: rand.New(rand.NewPCG(seed, 0)), s: &Schedule{Seed: seed, Flavor: flavor, Acks: -1}}
	hosts := strings.Fields(g.of("ab cd e", "ab cd e", "a bc de", "a b c"))
	g.s.Nodes = nodeIDs(strings.Split(strings.Join(hosts, ""), ""))
	g.s.Zones = Zones{Hosts: hosts, Latency: 30 * g.span(0, 1), Preferred: raftfsm.ZoneList(g.of("", g.of(hosts...))), Spread: true}
	g.s.Agents, g.s.Strict = g.chance(60), g.chance(20)
	if g.chance(50) {
		g.s.Acks = 1
	}
	lostAt := g.span(3000, 6000)
	g.s.For = lostAt + 13000
	for t := int64(0); t < g.s.For; t += g.span(1, 120) {
		g.write(t, "P")
	}
	if g.chance(50) {
		g.at(g.span(0, 1000), "switchover %s", g.node())
	}
	g.burst(lostAt-20, 10)
	g.at(lostAt, "lose %s %d", g.of("P", string(g.node())), g.span(0, 1)*g.span(0, 4000))
	g.s.sort()
	return *g.s
}

// placeInZones puts the hosts of a generated schedule into random zones, and leaves a few without one.
func (g *generator) placeInZones() {
	hosts := make([]string, g.span(2, 3))
	for _, id := range slices.Concat(g.s.Nodes, g.s.Witness, g.s.Spare) {
		if g.chance(95) {
			hosts[g.rng.IntN(len(hosts))] += string(id)
		}
	}
	g.s.Zones = Zones{Latency: 30 * g.span(0, 1), Preferred: raftfsm.ZoneList(g.of("", g.of(hosts...))), Hosts: strings.Fields(strings.Join(hosts, " "))}
}

// zoneFailoverLimit is how long after the loss of a zone commits must be acknowledged again.
const zoneFailoverLimit = 12000

// loseZone cuts a host's zone off from the others, and switches its hosts off after the given time. Until then they
// reach each other and their clients.
func (w *World) loseZone(of raftfsm.NodeID, after int64) {
	for _, id := range w.order {
		if w.zones.apart(of, id) {
			continue
		}
		for _, other := range w.order {
			if w.zones.apart(id, other) {
				w.Cut(id, other)
				w.Cut(other, id)
			}
		}
		w.after(after, func() { w.do("kill host "+string(id), "") })
	}
	w.after(zoneFailoverLimit, func() {
		if w.spread && !slices.ContainsFunc(w.rows, func(r *Row) bool { return r.OK && w.now-r.began < 1000 }) {
			w.fault("L1: nothing is acknowledged after the loss of zone %s: %s", w.zones.of(of), w.lastWhy)
		}
	})
}

// noteLateRemoteAcker records that an acker in another zone took so long to obey an order to follow that it may count
// as detached. The messages and the primary's next poll can use up the rest of acks_short.
func (w *World) noteLateRemoteAcker(o raftfsm.Order, took int64) {
	s := &w.machine.State
	remoteAcker := o.Op == raftfsm.OpFollow && o.Ack && w.zones.apart(s.Primary, o.To)
	if w.spread && remoteAcker && took >= s.Policy.AcksShort.Milliseconds()*3/4 {
		w.remoteAckerLate = true
	}
}

// checkSpread checks S8: an acknowledged row is also on a disk in another zone. S8 does not hold while a slow acker
// has made commits wait for fewer acknowledgements than the policy asks for, or has let a spare take over. The status
// then shows HA-ONE-ZONE.
func (w *World) checkSpread(r *Row) {
	s := &w.machine.State
	fewerAcks := s.K > 0 && s.K < s.KPolicy()
	spareTookOver := w.remoteAckerLate && !raftfsm.InTwoZones(s)
	if !w.spread || fewerAcks || spareTookOver {
		return
	}
	if !slices.ContainsFunc(w.order, func(id raftfsm.NodeID) bool {
		return w.zones.apart(r.Node, id) && w.mysqld(id) != nil && w.mysqld(id).positionHas(r)
	}) {
		w.violate("S8: %s was acknowledged by %s and is only in zone %s", r.Body, r.Node, w.zones.of(r.Node))
	}
}

// ackersByZone counts the ackers inside and outside the primary's zone.
func (w *World) ackersByZone() (local, remote int) {
	s := &w.machine.State
	for _, a := range s.Ackers {
		if w.zones.apart(s.Primary, a.Node) {
			remote++
		} else {
			local++
		}
	}
	return local, remote
}

// zoneSpare reports whether a healthy cluster leaves a member out of the ack set because of its zone.
func (w *World) zoneSpare(id raftfsm.NodeID) bool {
	s := &w.machine.State
	local, remote := w.ackersByZone()
	return !s.IsAcker(id) && !w.zones.apart(s.Primary, id) && remote > 0 && local >= s.K-1
}

// unspread returns why the ack set of a healed cluster does not suit its zones, or "".
func (w *World) unspread() string {
	k := w.machine.State.K
	if local, remote := w.ackersByZone(); w.healed && k > 0 && remote > 0 && local >= k {
		return "too many ackers are in the primary's zone: " + w.lastWhy
	}
	return ""
}
