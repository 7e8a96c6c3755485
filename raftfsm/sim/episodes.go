package sim

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"math/rand/v2" //nolint:depguard // a package for tests: all randomness comes from its seed
	"slices"

	"ha/raftfsm"
)

// generator writes a schedule without looking at the world. Entries name nodes and moments symbolically, as
// in "P" and "on commit:promote", so that they keep their meaning when other entries are removed.
type generator struct {
	rng     *rand.Rand
	s       *Schedule
	t       int64 // when the next episode begins
	writes  int
	members int
}

// profile is a mix of faults, because a general random walk does not find everything. It assigns a weight to
// each kind of episode.
type profile struct {
	name  string
	nodes []int // the possible numbers of data members
	gap   int64 // between episodes, at most
	write int64 // between writes, on average
	mix   map[string]int
}

var profiles = []profile{
	{"general", []int{3, 3, 4}, 3000, 40, map[string]int{
		"mysqld": 3,
		"agent":  2,
		"host":   3,
		"cut":    4,
		"lag":    2,
		"lead":   2,
		"drop":   1,
		"trap":   3,
		"freeze": 2,
		"step":   3,
		"slow":   1,
	}},
	{"members", []int{3, 4, 4}, 2500, 40, map[string]int{
		"mysqld": 2,
		"deaf":   3,
		"drop":   2,
		"cut":    2,
		"lag":    2,
		"lead":   2,
		"trap":   4,
		"killP":  2,
		"away":   4,
		"leave":  2,
		"acks":   1,
		"step":   1,
		"ghost":  1,
	}},
	{"double", []int{3, 4}, 900, 30, map[string]int{"double": 6, "sleeper": 1, "lag": 2, "lead": 2, "agent": 1, "step": 2, "trap": 1, "narrow": 2}},
	{"agents", []int{3, 4}, 2500, 40, map[string]int{"agent": 5, "stale": 1, "freeze": 3, "cut": 2, "lead": 1, "mysqld": 2, "host": 1, "step": 2, "deaf": 2}},
	{"operator", []int{3, 4}, 1500, 40, map[string]int{
		"switchover": 5,
		"failover":   1,
		"maintain":   2,
		"leave":      1,
		"policy":     1,
		"lead":       1,
		"mysqld":     1,
		"cut":        1,
		"step":       3,
		"trap":       2,
	}},
	{"return", []int{3, 4, 4}, 2500, 40, map[string]int{"tail": 6, "back": 4, "reinit": 1, "switchover": 2, "lead": 1, "agent": 1, "lag": 1, "step": 1}},
	{"frozen", []int{3, 4}, 2500, 30, map[string]int{"freeze": 6, "lag": 1, "cut": 1, "lead": 1, "trap": 2, "narrow": 1, "switchover": 1}},
	{"slow", []int{3, 3, 4}, 2000, 25, map[string]int{"slow": 5, "narrow": 4, "lag": 2, "switchover": 3, "mysqld": 2, "host": 1, "lead": 1}},
	{"witness", []int{2, 2, 3}, 3000, 40, map[string]int{"mysqld": 2, "host": 3, "agent": 2, "cut": 3, "lead": 1, "freeze": 1, "step": 1, "switchover": 1}},
	{"quiet", []int{2, 3, 4}, 0, 40, nil},
	{"loss", []int{3, 4}, 3000, 40, map[string]int{"allow": 3, "tail": 3, "away": 2, "host": 1, "switchover": 1}},
	{"copies", []int{3, 4, 4}, 2500, 40, map[string]int{
		"rebuild":      8,
		"applierError": 2,
		"tail":         2,
		"allow":        2,
		"switchover":   1,
		"mysqld":       1,
		"agent":        1,
		"lead":         1,
		"step":         1,
		"reinit":       1,
		"freeze":       1,
	}},
	{"astray", []int{3}, 15000, 40, map[string]int{"astray": 6, "allow": 1, "tail": 1, "lead": 1}},
	{"late", []int{3, 4}, 3000, 40, map[string]int{"again": 8, "sleeper": 2, "away": 4, "lead": 2, "trap": 2, "killP": 1, "drop": 1, "agent": 1}},
	{"unlogged", []int{3, 4}, 2500, 30, map[string]int{"unlogged": 2, "away": 6, "killP": 2, "mysqld": 1, "lag": 1, "lead": 1}},
	{"relay", []int{3, 4}, 15000, 40, map[string]int{"relay": 6, "allow": 1, "lead": 1}},
	{"own", []int{2, 3, 3, 4}, 2500, 40, map[string]int{"own": 8, "mysqld": 2, "host": 1, "agent": 1, "lead": 1, "step": 1, "switchover": 2, "tail": 1}},
	{"stopped", []int{3, 3, 4}, 4000, 25, map[string]int{"shutdown": 8, "exit": 4, "lead": 1, "step": 1, "switchover": 1, "mysqld": 1}},
	{"log", []int{2, 2, 2, 3}, 2500, 25, map[string]int{
		"alone":       6,
		"unserved":    2,
		"removed":     2,
		"refilled":    2,
		"damaged":     2,
		"stalled":     1,
		"overtaken":   3,
		"purged":      3,
		"lag":         3,
		"host":        2,
		"mysqld":      2,
		"agent":       2,
		"witnessDown": 4,
		"lead":        1,
		"step":        1,
		"switchover":  2,
		"tail":        2,
		"cut":         1,
		"freeze":      1,
	}},
	{"acks", []int{2, 3, 3, 4}, 2500, 25, map[string]int{
		"unapplied":  6,
		"handover":   4,
		"dismissed":  2,
		"throttle":   2,
		"away":       1,
		"unmounted":  2,
		"removed":    2,
		"damaged":    2,
		"stalled":    3,
		"host":       4,
		"agent":      4,
		"double":     2,
		"mysqld":     2,
		"freeze":     2,
		"lag":        2,
		"lead":       1,
		"step":       2,
		"switchover": 1,
		"tail":       2,
	}},
	{"breaks", []int{2, 3, 3, 4}, 3000, 40, map[string]int{
		"bypass":     8,
		"rebuild":    1,
		"lead":       1,
		"lag":        1,
		"mysqld":     1,
		"agent":      1,
		"step":       1,
		"switchover": 1,
	}},
	{"kills", []int{3, 4, 4}, 2500, 40, map[string]int{"blocked": 8, "maintain": 1, "lead": 1, "lag": 1, "step": 1}},
	{"steady", []int{2, 3, 4}, 5000, 40, map[string]int{"handover": 1, "throttle": 1}},
	{memoryProfile, []int{3}, 3000, 60, map[string]int{memoryProfile: 1}}, // must be last: no seed chooses it
}

// mysqlOnly names the profiles whose subject is modeled only for MySQL.
var mysqlOnly = []string{"breaks"}

// choose returns the profile and the flavor for a seed. The seed decides whichever of the two is empty.
func choose(seed uint64, name string, flavor Flavor) (profile, Flavor) {
	named := func(p profile) bool { return p.name == name }
	if i := slices.IndexFunc(mariadbProfiles, named); i >= 0 {
		return mariadbProfiles[i], cmp.Or(flavor, MariaDB)
	}
	if flavor == "" {
		// The divisor shares no factor with the others by which a seed chooses.
		if flavor = MySQL; seed%7 >= 4 && !slices.Contains(mysqlOnly, name) {
			flavor = MariaDB
		}
	}
	p := profiles[seed%uint64(len(profiles)-1)]
	if i := slices.IndexFunc(profiles, named); i >= 0 {
		p = profiles[i]
	}
	if flavor == MariaDB && (slices.Contains(mysqlOnly, p.name) || name == "" && seed%13 < 2) {
		p = mariadbProfiles[seed/uint64(len(profiles)-1)%uint64(len(mariadbProfiles))]
	}
	return p, flavor
}

// Generate returns the schedule for a seed, and the name of its profile. If profile or flavor is empty, the seed
// chooses it.
func Generate(seed uint64, profile string, flavor Flavor) (Schedule, string) {
	p, flavor := choose(seed, profile, flavor)
	if profile == zoneLossProfile || profile == "" && seed%53 == 0 {
		return zoneLoss(seed, flavor), zoneLossProfile
	}
	if profile == overloadProfile || profile == "" && seed%61 == 0 {
		return overload(seed, flavor), overloadProfile
	}
	if profile == absenceProfile || profile == "" && seed%59 == 0 {
		return absences(seed, flavor), absenceProfile
	}
	if profile == cloneProfile || profile == "" && seed%67 == 0 {
		return clonedHost(seed, flavor), cloneProfile
	}
	h := fnv.New64a()
	h.Write([]byte(p.name))
	g := &generator{rng: rand.New(rand.NewPCG(seed, h.Sum64())), s: &Schedule{Seed: seed, Flavor: flavor, Acks: -1}}
	n := p.nodes[g.rng.IntN(len(p.nodes))]
	g.s.Nodes = []raftfsm.NodeID{"a", "b", "c", "d"}[:n]
	g.members = n
	if n == 2 || g.chance(10) {
		g.s.Witness = []raftfsm.NodeID{"w"}
	}
	if p.mix["astray"]+p.mix["relay"] > 0 { // two data hosts may be down
		g.s.Witness = []raftfsm.NodeID{"v", "w"}
	}
	if p.name == "log" {
		g.s.Witness = []raftfsm.NodeID{"w"}
	}
	g.s.Keeps = len(g.s.Witness) == 1 && (p.name == "log" || seed%2 == 1)
	g.s.Agents = p.mix["handover"] > 0 || seed%5 >= 2
	g.s.Watched, g.s.Steady = p.mix["bypass"] > 0, p.name == "steady"
	if p.mix["leave"] > 0 && g.chance(50) {
		g.s.Spare = []raftfsm.NodeID{"e"}
	}
	g.s.Strict, g.s.Early = g.chance(20), g.chance(25) && !g.s.Steady
	g.s.RebuildsBroken = p.mix["applierError"] > 0
	g.s.For = g.span(8000, 35000)
	if p.mix["relay"] > 0 { // the episode starts once the cluster is complete
		g.s.For = g.span(28000, 40000)
	}
	for t := int64(0); t < g.s.For; t += g.span(1, 2*p.write) {
		g.write(t, string(g.node()))
	}
	total := 0
	for _, k := range episodeOrder {
		total += p.mix[k]
	}
	for g.t = g.span(1, 1500); total > 0 && g.t < g.s.For; g.t += g.span(min(50, p.gap), p.gap) {
		pick := g.rng.IntN(total)
		for _, k := range episodeOrder {
			pick -= p.mix[k]
			if pick < 0 {
				episodes[k](g)
				break
			}
		}
	}
	if seed%11 >= 9 && !g.s.Steady {
		g.placeInZones()
	}
	g.s.sort()
	return *g.s, p.name
}

func (g *generator) span(lo, hi int64) int64 { return lo + g.rng.Int64N(hi-lo+1) }

func (g *generator) chance(percent int) bool { return g.rng.IntN(100) < percent }

func (g *generator) of(words ...string) string { return words[g.rng.IntN(len(words))] }

func (g *generator) node() raftfsm.NodeID { return g.s.Nodes[g.rng.IntN(len(g.s.Nodes))] }

// any returns a random member, usually one with a mysqld.
func (g *generator) any() string {
	if len(g.s.Witness) > 0 && g.chance(15) {
		return "w"
	}
	return string(g.node())
}

func (g *generator) replica() string { return fmt.Sprintf("R%d", g.rng.IntN(g.members-1)) }

func (g *generator) at(t int64, format string, args ...any) {
	if t < g.s.For {
		g.s.Entries = append(g.s.Entries, Entry{At: t, Do: fmt.Sprintf(format, args...)})
	}
}

// on adds an entry that waits for an event, starting at t.
func (g *generator) on(t int64, event string, n int, delay int64, format string, args ...any) {
	if t < g.s.For {
		g.s.Entries = append(g.s.Entries, Entry{At: t, On: event, N: n, Delay: delay, Do: fmt.Sprintf(format, args...)})
	}
}

func (g *generator) write(t int64, at string) {
	g.writes++
	if g.chance(2) {
		g.at(t, "write T%d at %s lasting", g.writes, at)
		return
	}
	g.at(t, "write T%d at %s", g.writes, at)
}

// burst writes n rows on the primary within a few milliseconds.
func (g *generator) burst(t int64, n int) {
	for range n {
		g.write(t, "P")
		t += g.span(0, 4)
	}
}

// host kills a host and restarts it later.
func (g *generator) host(t int64, who string) {
	g.at(t, "kill host %s", who)
	g.at(t+g.span(50, 9000), "start %s", who)
}

// step returns a random event among the cluster's own actions.
func (g *generator) step() string {
	return g.of("commit:revoke", "commit:promote", "commit:promote", "commit:settle", "commit:acks", "commit:intent",
		"sent:seal", "sent:promote", "sent:follow", "sent:barrier", "sent:set_acks", "sent:prepare",
		"token:seal", "token:promote", "token:barrier", "token:follow", "token:set_acks", "token:exclude", "token:lock_out", "token:start", "token:prepare",
		"done:seal", "done:promote", "done:barrier", "done:follow", "done:set_acks", "done:prepare",
		"answer:seal", "answer:promote",
		"answer:barrier", "answer:prepare", "answer:exclude", "answer:lock_out", "ok", "ack", "commit:rebuild", "commit:request")
}

// hit returns a random instantaneous fault for a node.
func (g *generator) hit(who string) string {
	return g.of("kill mysqld "+who, "kill agent "+who, "kill host "+who, "kill mysqld "+who, "drop "+who, "isolate "+who,
		"freeze agent "+who, "lead "+string(g.node()), "lead "+string(g.node()))
}

// episodeOrder fixes the iteration order, so that a seed always chooses the same episodes.
var episodeOrder = []string{"mysqld", "killP", "agent", "host", "cut", "lag", "slow", "lead", "drop", "trap", "again", "freeze", "step",
	"double", "narrow", "deaf", "away", "leave", "acks", "switchover", "failover", "policy", "tail", "back", "allow", "ghost", "reinit", "sleeper",
	"stale", "rebuild", "astray", "applierError", "relay", memoryProfile, "unlogged", "own",
	"shutdown", "exit", "maintain", "alone", "witnessDown", "purged", "overtaken", "unapplied", "unmounted", "damaged", "stalled",
	"unserved", "dismissed", "handover",
	"throttle", "bypass", "blocked", "restarted", "backlog", "chained", "standing", "recopied", "interrupted", "removed", "refilled"}

var episodes = map[string]func(g *generator){
	memoryProfile: (*generator).memory,
	"unmounted":   (*generator).unmounted,
	"damaged":     (*generator).damaged,
	"removed":     (*generator).removed,
	"refilled":    (*generator).refilled,
	"stalled":     (*generator).stalled,
	"unserved":    (*generator).unserved,
	"handover":    (*generator).handOver,
	"dismissed":   (*generator).dismissed,
	"throttle":    (*generator).throttle,
	"exit":        (*generator).exit,
	"bypass":      (*generator).bypass,
	"blocked":     (*generator).blocked,
	"restarted":   (*generator).restarted,
	"backlog":     (*generator).backlog,
	"standing":    (*generator).standing,
	"chained":     (*generator).chained,
	"interrupted": (*generator).interrupted,
	"recopied":    (*generator).recopied,
	"mysqld": func(g *generator) {
		g.at(g.t, "kill mysqld %s", g.of("P", string(g.node()), g.replica()))
	},
	"killP": func(g *generator) {
		if g.chance(50) {
			g.at(g.t, "kill mysqld P")
		} else {
			g.host(g.t, "P")
		}
		g.at(g.t+9500, "start F")
	},
	"agent": func(g *generator) {
		who := g.any()
		g.at(g.t, "kill agent %s", who)
		g.at(g.t+g.span(50, 9000), "start %s", who)
	},
	"host": func(g *generator) { g.host(g.t, g.any()) },
	"cut": func(g *generator) {
		who := g.any()
		switch g.rng.IntN(4) {
		case 0:
			g.at(g.t, "isolate %s", who)
		case 1:
			g.at(g.t, "oneway %s %s", who, g.any())
		case 2:
			g.at(g.t, "cut %s %s", who, g.any())
		default:
			g.at(g.t, "cut P %s", g.replica())
			who = ""
		}
		g.at(g.t+g.span(50, 9000), "heal %s", who)
	},
	"lag": func(g *generator) {
		who := g.of(g.replica(), string(g.node()))
		g.at(g.t, "lag %s", who)
		g.at(g.t+g.span(50, 9000), "catchup %s", g.of(who, who, "a"))
	},
	"slow": func(g *generator) {
		who := g.node()
		g.at(g.t, "slow %s %d", who, g.span(20, 400))
		g.at(g.t+g.span(500, 9000), "slow %s 0", who)
	},
	"lead": func(g *generator) { g.at(g.t, "lead %s", g.any()) },
	"drop": func(g *generator) { g.at(g.t, "drop %s", g.replica()) },
	"trap": func(g *generator) {
		for range 1 + g.rng.IntN(3) {
			who := g.of("any", "P", g.replica())
			switch g.rng.IntN(6) {
			case 0, 1:
				g.at(g.t, "trap order any %s %s %d", who, g.of("lose", "late", "late", "again"), g.span(5, 4000))
			case 2:
				g.at(g.t, "trap answer any %s %s %d", who, g.of("lose", "late"), g.span(5, 4000))
			case 3:
				g.at(g.t, "trap %s any %s %s %d for %d", g.of("report", "grant"), who, g.of("lose", "late"), g.span(5, 3000), g.span(50, 3000))
			case 4:
				g.at(g.t, "trap ack any %s late %d for %d", who, g.span(5, 1500), g.span(50, 2000))
			default:
				g.at(g.t, "trap ack any %s lose", who)
			}
		}
	},
	"again": func(g *generator) { // orders are duplicated, or arrive very late, after others of the same epoch
		op := g.of("any", "set_acks", "follow", "exclude", "lock_out", "accounts", "barrier", "promote", "start", "seal")
		g.at(g.t, "trap order %s any %s %d", op, g.of("again", "again", "late"), g.span(100, 8000))
	},
	"freeze": func(g *generator) {
		what, who := g.of("agent", "agent", "mysqld", "host"), g.of("P", "L", string(g.node()), g.replica())
		if who == "L" {
			what = "agent"
		}
		if g.chance(40) {
			g.burst(g.t-5, 3)
		}
		g.at(g.t, "freeze %s %s", what, who)
		end := g.t + g.span(30, 9000)
		for _, id := range g.s.Nodes {
			g.at(end, "thaw %s %s", what, id)
		}
	},
	"step": func(g *generator) {
		who := g.of("it", "P", "L", "F", string(g.node()))
		do := g.hit(who)
		g.on(g.t, g.step(), 1+g.rng.IntN(3), g.span(0, 8), "%s", do)
		end := g.t + g.span(1000, 9000)
		for _, id := range g.s.Nodes {
			g.at(end, "thaw agent %s", id)
			g.at(end, "start %s", id)
		}
		g.at(end, "heal")
	},
	"double": func(g *generator) { // a second failover starts before the first is settled
		g.burst(g.t-3, 2)
		if g.chance(50) {
			g.at(g.t, "kill mysqld P")
		} else {
			g.at(g.t, "kill host P")
		}
		g.on(g.t, g.of("commit:promote", "token:promote", "done:promote", "commit:settle", "commit:revoke"), 1, g.span(0, 60),
			"kill %s P", g.of("mysqld", "host", "agent", "host"))
		g.at(g.t+g.span(200, 9000), "start %s", g.node())
		g.at(g.t+g.span(2000, 9000), "start F")
		g.at(g.t+9000, "start P")
	},
	"narrow": func(g *generator) { // one acker alone holds the last rows
		r := g.replica()
		end := g.t + g.span(10, 2500)
		for i := range g.members - 1 {
			if o := fmt.Sprintf("R%d", i); o != r {
				g.at(g.t, "lag %s", o)
			}
		}
		g.burst(g.t+5, 3)
		switch g.rng.IntN(4) {
		case 0:
			g.at(g.t+g.span(8, 40), "kill host P")
		case 1:
			g.at(g.t+g.span(8, 40), "kill mysqld P")
		case 2:
			g.at(g.t+g.span(8, 40), "isolate P")
			g.at(g.t+g.span(3000, 9000), "heal")
		default:
			g.at(g.t+g.span(8, 40), "freeze host P")
			g.at(g.t+g.span(2000, 9000), "thaw host F")
		}
		if g.chance(30) {
			g.at(g.t+g.span(8, 60), "kill %s %s", g.of("agent", "mysqld", "host"), r)
		}
		for _, id := range g.s.Nodes {
			g.at(end, "catchup %s", id)
			g.at(g.t+9000, "start %s", id)
		}
	},
	"unapplied": func(g *generator) { // the only acker loses power before it has applied the last rows, and so does the primary
		r := g.replica()
		g.at(g.t, "slow %s 400", r)
		for i := range g.members - 1 {
			if o := fmt.Sprintf("R%d", i); o != r {
				g.at(g.t, "lag %s", o)
			}
		}
		g.burst(g.t+5, 4)
		off := g.t + g.span(15, 60)
		g.at(off, "kill host %s", r)
		g.at(off, "kill host P")
		for _, id := range g.s.Nodes {
			g.at(off+g.span(5, 400), "slow %s 0", id)
			g.at(off+g.span(5, 400), "catchup %s", id)
		}
		g.on(off, "commit:promote", 1, g.span(0, 3000), "start F")
		for _, id := range g.s.Nodes {
			g.at(off+9000, "start %s", id)
		}
	},
	"deaf": func(g *generator) { // an acker keeps acknowledging without its agent
		who := g.node()
		g.at(g.t, "kill agent %s", who)
		if g.chance(50) {
			o := g.node()
			g.at(g.t+g.span(0, 5000), "lag %s", o)
			g.at(g.t+g.span(5000, 9000), "catchup %s", o)
		}
		g.on(g.t+2000, g.of("commit:intent", "commit:acks", "done:lock_out"),
			1, g.span(0, 300), "%s", g.of("kill mysqld P", "kill host P", "drop "+string(who), "lead "+string(g.node())))
		if g.chance(50) {
			g.at(g.t+g.span(5500, 9000), "kill %s P", g.of("mysqld", "host"))
		}
		g.at(g.t+g.span(5000, 12000), "start %s", who)
		g.at(g.t+12000, "start F")
	},
	"unlogged": func(g *generator) { // server settings keep barriers out of the binary log
		end := g.t + g.span(1000, 12000)
		for _, id := range g.s.Nodes {
			g.at(g.t, "unlogged %s", id)
			g.at(end, "logged %s", id)
		}
	},
	"away": func(g *generator) { // ackers leave and return, so k falls and rises
		n := 1 + g.rng.IntN(g.members-1)
		for i := range n {
			who := fmt.Sprintf("R%d", i)
			t := g.t + g.span(0, 300)
			back := t + g.span(1200, 7000)
			switch g.rng.IntN(3) {
			case 0:
				g.at(t, "cut P %s", who)
				g.at(back, "heal")
			case 1:
				g.at(t, "kill host %s", who)
			default:
				g.at(t, "kill agent %s", who)
				g.at(t, "kill mysqld %s", who)
			}
			for _, id := range g.s.Nodes {
				g.at(back, "start %s", id)
			}
		}
		if g.chance(60) {
			o := g.replica()
			g.at(g.t+g.span(0, 6000), "lag %s", o)
			g.at(g.t+g.span(4000, 9000), "catchup %s", o)
		}
		g.on(g.t, g.of("commit:acks", "commit:intent", "done:set_acks", "sent:barrier"), 1+g.rng.IntN(4), g.span(0, 400), "%s",
			g.of("kill mysqld P", "kill host P", "lead "+string(g.node()), "kill agent P"))
		g.at(g.t+12000, "start F")
		g.at(g.t+12000, "start P")
	},
	"leave": func(g *generator) {
		who := string(g.node())
		if len(g.s.Spare) > 0 && g.chance(60) {
			who = string(g.s.Spare[0])
			g.at(g.t, "join %s", who)
			if g.chance(50) {
				return
			}
		} else if len(g.s.Nodes) < 4 {
			return
		}
		g.at(g.t+g.span(1000, 4000), "leave %s", who)
		if g.chance(50) {
			g.on(g.t, g.of("commit:intent", "commit:acks", "commit:remove_member", "done:exclude"), 1, g.span(0, 300), "kill %s P", g.of("mysqld", "host"))
		}
		g.at(g.t+g.span(6000, 12000), "join %s", who)
		g.at(g.t+12000, "start F")
	},
	"maintain": func(g *generator) {
		who := string(g.node())
		g.at(g.t, "maintain %s", who)
		if g.chance(60) { // typical maintenance work
			g.at(g.t+g.span(500, 3000), "kill %s %s", g.of("mysqld", "host", "agent"), who)
		}
		g.at(g.t+g.span(4000, 12000), "start %s", who)
		if g.chance(70) {
			g.at(g.t+g.span(3000, 14000), "maintain %s off", who)
		}
		if g.chance(50) {
			g.at(g.t+g.span(200, 9000), "kill %s P", g.of("mysqld", "host"))
		}
		g.at(g.t+12000, "start F")
	},
	"acks": func(g *generator) {
		g.at(g.t, "acks %d", g.span(0, 2))
		g.at(g.t+g.span(2000, 9000), "acks -1")
	},
	"policy": func(g *generator) { g.at(g.t, "policy %s", g.of("strict", "available")) },
	"switchover": func(g *generator) {
		g.at(g.t, "switchover %s", g.of(g.replica(), string(g.node())))
		if g.chance(50) {
			g.on(g.t, g.of("commit:request", "commit:revoke", "commit:promote", "done:seal", "token:seal", "done:promote", "sent:follow", "commit:resume"),
				1, g.span(0, 30),
				"%s", g.hit(g.of("it", "P", "L", "F", g.replica())))
			end := g.t + g.span(1000, 9000)
			for _, id := range g.s.Nodes {
				g.at(end, "thaw agent %s", id)
				g.at(end, "start %s", id)
			}
			g.at(end, "heal")
		}
	},
	"failover": func(g *generator) { g.at(g.t, "failover %s", g.of("any", g.replica())) },
	"tail": func(g *generator) { // the primary dies with commits that no replica, or too few, have
		t := g.t
		deaf := ""
		if g.chance(40) { // a replica that has them stays unreachable until much later
			deaf = string(g.node())
			g.at(t, "kill agent %s", deaf)
			t += 20
		}
		for _, id := range g.s.Nodes {
			if string(id) != deaf {
				g.at(t, "lag %s", id)
			}
		}
		g.burst(t+2, 1+g.rng.IntN(4))
		if g.chance(30) {
			g.write(t+4, "P")
			last := &g.s.Entries[len(g.s.Entries)-1]
			last.Do = fmt.Sprintf("write T%d at P lasting", g.writes)
		}
		dead := t + g.span(8, 60)
		g.at(dead, "kill %s P", g.of("mysqld", "host"))
		for _, id := range g.s.Nodes {
			g.at(dead+2, "catchup %s", id)
		}
		switch g.rng.IntN(3) {
		case 0:
			g.on(dead, g.of("commit:revoke", "commit:promote", "commit:settle", "done:seal"), 1, g.span(0, 300), "start F")
		default:
			g.at(dead+g.span(100, 5000), "start F")
		}
		g.at(dead+5000, "start F")
		if g.chance(60) { // later it becomes the primary again
			g.at(dead+g.span(4000, 7000), "switchover F")
		}
		if deaf != "" {
			g.at(dead+g.span(500, 14000), "start %s", deaf)
		}
	},
	"back": func(g *generator) { // a crashed primary returns in each phase
		g.burst(g.t-4, 3)
		g.at(g.t, "kill %s P", g.of("host", "mysqld"))
		g.on(g.t, g.of("commit:revoke", "sent:seal", "done:seal", "commit:promote", "done:promote", "commit:settle", "sent:start", "token:start"),
			1, g.span(0, 500),
			"%s", g.of("start F", "start P", "kill mysqld P", "start F"))
		g.at(g.t+6000, "start F")
		g.at(g.t+6000, "start P")
	},
	"ghost": func(g *generator) { // a member without an agent is removed while its server keeps replicating
		who := string(g.node())
		g.at(g.t, "kill agent %s", who)
		g.at(g.t+g.span(50, 2000), "kill mysqld P")
		g.at(g.t+g.span(1000, 4000), "leave %s", who)
		g.at(g.t+g.span(4000, 7000), "switchover F")
		g.at(g.t+g.span(6000, 14000), "start %s", who)
	},
	"reinit": func(g *generator) {
		who := g.replica()
		if g.chance(50) {
			g.at(g.t-20, "lag %s", who)
			g.burst(g.t-10, 2)
			g.at(g.t+500, "catchup %s", who)
		}
		g.at(g.t, "reinit %s", who)
		g.at(g.t+g.span(0, 4000), "kill %s P", g.of("mysqld", "host"))
		g.at(g.t+9000, "start F")
		g.at(g.t+9000, "start P")
	},
	"stale": func(g *generator) { // the last grants are delayed for a long time
		g.at(g.t, "trap grant any P late %d for 2000", g.span(1000, 4000))
		g.at(g.t+g.span(500, 2000), "%s P", g.of("mute", "mute", "isolate"))
		g.at(g.t+g.span(6000, 9500), "heal")
	},
	"sleeper": func(g *generator) { // the candidate freezes with the order to promote in its socket
		g.at(g.t, "kill %s P", g.of("mysqld", "host"))
		g.on(g.t, "sent:promote", 1, 0, "freeze agent it")
		g.on(g.t, "sent:promote", 1, 0, "trap order seal it lose 0 for 9000")
		g.on(g.t, "sent:promote", 1, g.span(200, 9000), "thaw agent it")
		g.at(g.t+g.span(1000, 9000), "start F")
	},
	"astray": func(g *generator) { // an async primary disappears with rows of the previous epoch, and their loss is accepted
		g.at(g.t, "kill host %s", g.replica())
		g.burst(g.t+g.span(0, 1500), 2) // another replica acknowledges these
		dead := g.t + g.span(2500, 5000)
		for _, id := range g.s.Nodes {
			g.at(dead, "lag %s", id)
			g.at(dead+20, "catchup %s", id)
		}
		g.burst(dead+2, 2) // no replica acknowledges these
		g.on(dead+18, "commit:promote", 1, g.span(0, 500), "isolate P")
		g.at(dead+19, "kill host P")
		back := dead + g.span(2500, 6000)
		for _, id := range g.s.Nodes {
			g.at(back, "start %s", id)
		}
		back += g.span(500, 5000)
		g.at(back, "failover any allow")
		g.on(back, "commit:settle", 1, 0, "reinit F") // its disk is lost too
	},
	"relay": func(g *generator) { // the only acker of the last rows has them in its relay log, and their loss is accepted
		who := g.replica()
		t := g.t + 5000
		g.at(t, "break %s", who)
		for i := range g.members - 1 {
			if o := fmt.Sprintf("R%d", i); o != who {
				g.at(t, "lag %s", o)
			}
		}
		g.burst(t+5, 3)
		dead := t + g.span(20, 60)
		g.at(dead, "kill host %s", who)
		g.at(dead, "kill host P")
		for _, id := range g.s.Nodes {
			g.at(dead+5, "catchup %s", id)
			g.at(dead+5, "mend %s", id)
		}
		g.at(dead+g.span(2500, 4000), "failover any allow")
		g.on(dead+2500, "commit:settle", 1, 0, "reinit F") // its disk is lost too
		back := dead + g.span(9500, 14000)                 // after the last lease
		for _, id := range g.s.Nodes {
			g.at(back, "start %s", id)
		}
		if g.chance(40) { // an operator rebuilds a node, possibly that acker
			g.at(back+g.span(1500, 4000), "rebuild %s", g.node())
		}
		g.t = back // no further faults until then
	},
	"applierError": func(g *generator) { // an applier stops with an error, until that goes away or the node is rebuilt
		who := g.of(g.replica(), string(g.node()))
		g.at(g.t, "break %s", who)
		if g.chance(30) {
			g.at(g.t+g.span(0, 3000), "mend %s", who)
		}
		if g.chance(50) {
			g.on(g.t, g.of("commit:rebuild", "sent:swap", "token:swap", "commit:intent"), 1, g.span(0, 1500), "%s", g.hit(g.of("it", "P", "L", who)))
			g.at(g.t+g.span(2500, 9000), "start %s", who)
			g.at(g.t+g.span(2500, 9000), "heal")
		}
	},
	"rebuild": func(g *generator) { // a requested rebuild, often canceled or hit by a fault at one of its steps
		who := g.of(g.replica(), string(g.node()))
		g.at(g.t, "rebuild %s %s", who, g.of("", "", "P", string(g.node())))
		if g.chance(40) {
			g.at(g.t+g.span(0, 4000), "cancel %s", who)
		}
		if g.chance(30) {
			g.on(g.t, "commit:rebuild", 1, g.span(0, 3000), "cancel it")
		}
		if g.chance(60) {
			g.on(g.t,
				g.of("commit:rebuild_wish", "commit:rebuild", "token:rebuild",
					"sent:swap", "token:swap", "done:swap", "commit:rebuild_end", "commit:rebuild_cancel", "commit:intent"),
				1, g.span(0, 1500), "%s", g.hit(g.of("it", "P", "L", who, g.replica())))
			end := g.t + g.span(1500, 9000)
			for _, id := range g.s.Nodes {
				g.at(end, "thaw agent %s", id)
				g.at(end, "start %s", id)
			}
			g.at(end, "heal")
		}
		if g.chance(20) {
			g.at(g.t, "trap order %s any %s %d", g.of("swap", "rebuild", "end_rebuild"), g.of("late", "again", "lose"), g.span(100, 5000))
		}
		if g.chance(20) { // canceled just before the swap
			g.on(g.t, "commit:rebuild", 1, 0, "trap order swap it late %d", g.span(50, 2000))
			g.on(g.t, "commit:rebuild", 1, 0, "trap order end_rebuild it late %d", g.span(50, 4000))
			g.on(g.t, "sent:swap", 1, g.span(0, 50), "cancel it")
		}
		if g.chance(20) {
			g.on(g.t, g.of("commit:rebuild", "token:swap"), 1, g.span(0, 2500), "switchover %s", g.replica())
		}
	},
	"own": func(g *generator) { // replicas write transactions of their own, most of which change no row
		for range 1 + g.rng.IntN(3) {
			who := g.of(g.replica(), string(g.node()))
			g.at(g.t+g.span(0, 300), "flush %s", who)
			if g.chance(15) {
				g.writes++
				g.at(g.t+g.span(0, 300), "stray W%d %s", g.writes, who)
			}
		}
		if g.chance(40) {
			g.at(g.t+g.span(0, 1000), "kill %s P", g.of("mysqld", "mysqld", "host"))
			g.at(g.t+9000, "start P")
			g.at(g.t+9000, "start F")
		}
	},
	"shutdown": func(g *generator) { // one, some or all servers are shut down, the primary first or last
		t := g.t
		for i := range g.rng.IntN(len(g.s.Nodes)) {
			g.at(t, "shutdown R%d", i+1)
			t += g.span(0, 200)
		}
		g.at(t+g.span(0, 1200)*int64(g.rng.IntN(2)), "shutdown P")
	},
	"alone": func(g *generator) { // the witness alone has the last rows
		for i := range g.members - 1 {
			g.at(g.t, "lag R%d", i)
		}
		g.burst(g.t+5, 1+g.rng.IntN(4))
		dead := g.t + g.span(10, 400)
		g.at(dead, "kill %s P", g.of("mysqld", "host", "host"))
		switch g.rng.IntN(4) {
		case 0:
			g.on(dead, g.of("token:seal", "done:seal", "token:prepare", "commit:promote"), 1, g.span(0, 300), "kill %s w", g.of("agent", "host"))
		case 1:
			g.on(dead, g.of("token:prepare", "done:prepare", "commit:promote"), 1, g.span(0, 300), "kill %s R0", g.of("mysqld", "agent", "host"))
		}
		for _, id := range append(slices.Clone(g.s.Nodes), "w") {
			g.at(dead+g.span(1, 3000), "catchup %s", id)
			g.at(dead+g.span(500, 9000), "start %s", id)
		}
	},
	"purged": func(g *generator) { // the primary has purged its binary logs when the witness returns
		g.at(g.t, "kill %s w", g.of("agent", "host"))
		r := g.replica()
		if g.chance(70) {
			g.at(g.t+g.span(0, 3000), "lag %s", r)
		}
		purge := g.t + g.span(1000, 5000)
		g.at(purge, "purge P")
		g.at(purge+g.span(10, 1000), "start w")
		if g.chance(60) {
			g.at(purge+g.span(500, 4000), "kill %s P", g.of("mysqld", "host"))
		}
		for _, id := range g.s.Nodes {
			g.at(purge+g.span(1000, 9000), "catchup %s", id)
			g.at(purge+g.span(2000, 9000), "start %s", id)
		}
	},
	"overtaken": func(g *generator) { // the primary changes and changes back before the witness learns of it
		g.at(g.t, "trap order any w late %d for 3000", g.span(3000, 12000))
		g.at(g.t+20, "switchover R0")
		g.on(g.t+20, "commit:settle", 1, g.span(0, 600), "kill mysqld P")
		for range 5 {
			g.burst(g.t+g.span(1000, 9000), 3)
		}
		if g.chance(50) {
			g.at(g.t+g.span(3000, 9000), "kill host P")
			g.at(g.t+10000, "start F")
			g.at(g.t+10000, "start P")
		}
	},
	"witnessDown": func(g *generator) { // the witness is down or frozen
		end := g.t + g.span(50, 9000)
		if g.chance(20) {
			g.at(g.t, "kill host %s", g.replica())
			g.at(g.t+g.span(1000, 5000), "full w")
			for _, id := range g.s.Nodes {
				g.at(end+3000, "start %s", id)
			}
			return
		}
		switch g.rng.IntN(3) {
		case 0:
			g.at(g.t, "freeze agent w")
			g.at(end, "thaw agent w")
		case 1:
			g.at(g.t, "cut P w")
			g.at(end, "heal w")
		default:
			g.at(g.t, "kill %s w", g.of("agent", "host"))
			g.at(end, "start w")
		}
		if g.chance(40) {
			g.at(g.t+g.span(0, 9000), "kill %s P", g.of("mysqld", "host"))
			g.at(g.t+9000, "start F")
			g.at(g.t+9000, "start P")
		}
	},
	"allow": func(g *generator) { // an operator accepts data loss
		g.at(g.t, "kill host P")
		r := g.replica()
		g.at(g.t+g.span(0, 50), "kill host %s", r)
		g.at(g.t+g.span(500, 2500), "failover any allow")
		for _, id := range g.s.Nodes {
			g.at(g.t+g.span(9000, 14000), "start %s", id)
		}
	},
}
