// This file models servers that are slow, but make progress.

package sim

import "ha/raftfsm"

const overloadProfile = "overload"

// slowdownKept is how many milliseconds an agent goes on reporting a slowdown that has ended.
const slowdownKept = 10000

// load is the overload of one host.
type load struct {
	delay, until int64
	orderEnded   int64
	// shown is the last poll that has been answered, and pending the one that is under way.
	shown, pending poll
}

type poll struct {
	report     *raftfsm.Report
	began, end int64
}

// overload returns a schedule in which all servers are slow. Either an operator asks for switchovers meanwhile, and
// nothing else may change, or there are real faults too.
func overload(seed uint64, flavor Flavor) Schedule {
	g := calm(seed, flavor, 40000)
	delay, faults := g.span(200, 900)*g.span(1, 4), g.chance(40)
	for _, id := range g.s.Nodes {
		if !faults || g.chance(70) {
			g.at(3000, "starve %s %d %d", id, delay, g.s.For-3000)
		}
	}
	if !faults {
		g.at(3000, "onlyslow")
	}
	for g.t = g.span(4000, 9000); g.t < g.s.For; g.t += g.span(2000, 12000) {
		switch {
		case faults:
			episodes[g.of("mysqld", "killP", "agent", "cut", "lead", "away", "switchover")](g)
		case g.chance(50):
			g.at(g.t, "switchover %s", g.replica())
		default:
			g.at(g.t, "drop %s", g.replica()) // as after replica_net_timeout
		}
	}
	g.s.sort()
	return *g.s
}

func (w *World) starve(id raftfsm.NodeID, delay, duration int64) {
	w.agents[id].load = load{delay: delay, until: w.now + duration}
}

// slowPoll replaces what r says about mysqld with the result of the last poll that a slow server has answered.
func (a *Agent) slowPoll(r *raftfsm.Report) {
	l, now := &a.load, a.w.now
	if l.delay == 0 || now > l.until+slowdownKept {
		return
	}
	if now < l.until && r.Mysqld == raftfsm.MysqldRunning {
		current := *r
		if l.pending.report == nil || l.pending.report.Run != r.Run {
			l.pending = poll{&current, now, now}
		}
		if now >= l.pending.end {
			l.shown, l.pending = l.pending, poll{&current, now, now + a.w.jitter(l.delay/4, l.delay)}
		}
		*r = *l.shown.report
		r.Seq = current.Seq
		r.Token = current.Token
		r.LeaseEpoch = current.LeaseEpoch
		r.LastIndex = current.LastIndex
		r.Rebuild = current.Rebuild
		r.Stale = l.shown.began < l.orderEnded
	} else {
		l.pending = poll{}
	}
	switch silent := now - l.pending.began; {
	case !a.w.Mutant("slow-is-hung"):
		r.Slowdown = min(int(l.delay/100), raftfsm.MaxSlowdown)
	case l.pending.report != nil && silent > 1000:
		r.Mysqld, r.HungFor = raftfsm.MysqldHung, ms(silent)
	}
}

// carryOutSlowly carries an order out after the delay of an overloaded server.
func (t *task) carryOutSlowly() {
	l, w := t.a.load, t.a.w
	if w.now >= l.until {
		t.carryOut()
		return
	}
	t.wait(w.jitter(l.delay/4, l.delay), func() bool { return false }, nil, t.carryOut)
}

// checkOverload checks that an overload alone causes no failover, removes no acker and does not lower k.
func (w *World) checkOverload(before *raftfsm.State) {
	s := &w.machine.State
	failover := s.Phase == raftfsm.PhaseRevoke && s.Request == nil
	removed := s.Epoch == before.Epoch && len(s.Ackers) < min(len(before.Ackers), 2) && !before.IsAcker(w.follower)
	if w.onlySlow && !w.healed && (failover || s.K < before.K || removed) {
		w.violate("overload: A=%s k=%d became A=%s k=%d, phase %s %s", ackText(before.Ackers), before.K, ackText(s.Ackers), s.K, s.Phase, s.Why)
	}
}
