package sim

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"ha/raftfsm"
)

// Sim plays one schedule.
type Sim struct {
	World *World
	s     *Schedule
	idle  bool // the clients are idle
	// unfired are the entries whose events did not happen.
	unfired []Entry
}

// NewSim prepares the simulation of a schedule.
func NewSim(s *Schedule) *Sim {
	sim := &Sim{World: New(s.Seed), s: s}
	sim.World.flavor = cmp.Or(s.Flavor, MySQL)
	if s.Seed%8 == 3 && !s.Keeps && s.Flavor != MariaDB && len(s.Zones.Hosts) == 0 {
		sim.World.level = 0 // bootstrapped by the first release, and upgraded since
	}
	sim.World.watched, sim.World.zones = s.Watched, s.Zones
	for _, m := range s.Mutants {
		sim.World.mutants[m] = true
	}
	return sim
}

// Play runs the schedule, with the checks at every step. It then heals all faults, and the cluster must
// become healthy and then idle. The error is the first violation, or says what stayed unhealthy.
func (s *Sim) Play(safetyOnly bool) error {
	w := s.World
	p := raftfsm.DefaultPolicy()
	if s.s.Strict {
		p.Availability = raftfsm.Strict
	}
	if !s.s.Agents {
		p.AcksBy = "" // as in a cluster from before that default
	}
	if s.s.RebuildsBroken {
		p.RebuildBroken = time.Second
	}
	p.Acks = s.s.Acks
	p.PrimaryZones = s.s.Zones.Preferred
	p.SpreadZones = w.level == raftfsm.LevelCurrent
	for _, id := range slices.Concat(s.s.Nodes, s.s.Spare) {
		w.AddNode(id, false)
		if s.s.Agents {
			w.mysqld(id).agentLog = &agentLog{}
		}
	}
	for _, id := range s.s.Witness {
		w.AddNode(id, true)
		if s.s.Keeps {
			w.keepLog(id)
		}
	}
	if s.s.Seed%8 == 5 && len(s.s.Nodes) > 2 && !s.s.Zones.Spread {
		w.follower = s.s.Nodes[len(s.s.Nodes)-1]
	}
	if s.s.Seed%8 == 3 && len(s.s.Nodes) > 2 {
		w.noPromote = s.s.Nodes[1]
	}
	w.Bootstrap(s.s.Nodes[0], p)
	for i, id := range slices.Concat(s.s.Nodes[1:], s.s.Witness) {
		w.after(w.jitter(100, 1500)*int64(1+i%2), func() { w.Join(id) })
	}
	s.clients()
	if !s.s.Early {
		for all := len(s.s.Nodes) + len(s.s.Witness); len(w.machine.State.Members) < all && w.now < 10000; {
			w.Run(100)
		}
		if err := s.settle("at first", 60000); err != nil {
			return err
		}
	}
	if s.s.Zones.Spread {
		w.Run(2000) // members that joined early may still have to leave the ack set
	}
	s.idle = true // the schedule does the writing
	w.tracef("--- begin")
	w.begin(s.s)
	w.steady, w.spread = s.s.Steady, s.s.Zones.Spread
	w.Run(s.s.For)
	w.steady, w.spread = false, false
	if w.violation != nil {
		return w.violation
	}
	w.tracef("--- heal")
	for _, t := range w.triggers {
		s.unfired = append(s.unfired, t.e)
	}
	s.heal()
	s.idle = false
	s.clients()
	if err := s.settle("after healing", 180000); err != nil {
		return err
	}
	for _, m := range w.machine.State.DataMembers() {
		if lost := w.lacking(w.mysqld(m.ID)); len(lost) > 0 {
			return fmt.Errorf("%w: S2: %s lacks acknowledged rows %v after healing", errUnsafe, m.ID, lost)
		}
	}
	for _, m := range w.machine.State.DataMembers() {
		w.checkOlder(w.mysqld(m.ID), "follows")
	}
	if id := w.differsSilently(); id != "" {
		w.violate("S5: %s differs from the primary in rows that bypassed the binary log", id)
	}
	w.checkContents()
	w.checkEffects()
	if w.violation != nil || safetyOnly {
		return w.violation
	}
	switch s.s.Seed % 3 {
	case 0:
		return s.quiet()
	case 1:
		return s.upgrade()
	}
	return nil
}

func (s *Sim) heal() {
	w := s.World
	w.Heal()
	w.healed = true
	w.triggers = nil
	w.traps = nil
	for _, m := range slices.Clone(w.machine.State.Members) {
		if m.Maintained() {
			w.Maintain(m.ID, false)
		}
	}
	for _, id := range w.order {
		w.thaw(w.agentOf(id))
		w.StartAgent(id)
		if m := w.mysqld(id); m != nil {
			m.thaw()
			m.lagging = false
			m.broken = false
			m.applyTime = 0
			m.unlogged = false
			m.unmounted = false
			m.stalledAt = 0
			m.unserved = false
			if m.agentLog != nil {
				m.agentLog.pause = 0
			}
		}
	}
	if p := w.machine.State.Policy; p.Acks != s.s.Acks {
		p.Acks = s.s.Acks
		w.append(raftfsm.Command{Kind: raftfsm.CmdPolicy, On: w.machine.State.Version, Policy: &p})
	}
}

func (s *Sim) settle(when string, timeout int64) error {
	w := s.World
	why := ""
	operator := w.now + timeout/2
	for end := w.now + timeout; w.now < end; {
		w.Run(200)
		if w.violation != nil {
			return w.violation
		}
		if why = w.Unhealthy(); why == "" {
			return nil
		}
		if w.now > operator {
			w.operate()
		}
	}
	return fmt.Errorf("L1: unhealthy %s: %s\n%s", when, why, w.Describe())
}

// operate does what the cluster leaves to an operator.
func (w *World) operate() {
	st := &w.machine.State
	for _, m := range st.Members {
		if m.RebuildsFailed >= 3 {
			m.RebuildsFailed = 0
			w.append(raftfsm.Command{Kind: raftfsm.CmdMember, Member: &m})
		}
	}
	if p := st.Policy; p.Availability == raftfsm.Strict {
		// Under strict availability an operator decides what happens when no acker is available.
		p.Availability = raftfsm.Available
		w.append(raftfsm.Command{Kind: raftfsm.CmdPolicy, On: st.Version, Policy: &p})
	}
	if p := st.Policy; w.acks != 0 && len(st.Rebuilds) > 0 {
		p.Acks, w.acks = w.acks, 0
		w.append(raftfsm.Command{Kind: raftfsm.CmdPolicy, On: st.Version, Policy: &p})
		return
	}
	// A diverged node may hold the last copy of acknowledged rows. The operator saves them and rebuilds the
	// node. An acker that is needed has to leave the ack set first.
	if st.Phase != raftfsm.PhaseSettled || len(st.Rebuilds) > 0 {
		return
	}
	for _, m := range st.DataMembers() {
		if m.ID == st.Primary || m.ID != w.manual && m.ID != w.needsOperator() {
			continue
		}
		if _, acker := st.Acker(m.ID); acker {
			if p := st.Policy; p.Acks != 0 {
				w.acks, p.Acks = p.Acks, 0
				w.append(raftfsm.Command{Kind: raftfsm.CmdPolicy, On: st.Version, Policy: &p})
			}
		} else {
			for _, r := range w.rows {
				r.Kept = false
			}
			w.givenUp = nil
			w.Rebuild(m.ID, st.Primary)
			return
		}
	}
}

// upgrade checks L3: an agent that is down for less than its lease does not affect clients.
func (s *Sim) upgrade() error {
	w := s.World
	if w.delayedUntil > w.now { // a late seal would be a second fault: it can stop the only acker
		w.Run(w.delayedUntil - w.now)
		if err := s.settle("after the last delayed message", 30000); err != nil {
			return err
		}
	}
	id := w.machine.State.Primary
	if w.chance(50) {
		id = w.order[w.rng.IntN(len(w.order))]
	}
	w.Run(1000) // the agent may just have been down: let it renew its lease
	epoch, from := w.machine.State.Epoch, len(w.rows)
	w.KillAgent(id)
	w.Run(w.jitter(50, 3000))
	w.StartAgent(id)
	w.Run(3000)
	if w.violation != nil {
		return w.violation
	}
	if w.machine.State.Epoch != epoch {
		return fmt.Errorf("L3: the agent of %s was down briefly, and a new epoch began: %s", id, w.machine.State.Why)
	}
	for _, r := range w.rows[from:] {
		if r.Gone {
			return fmt.Errorf("L3: the agent of %s was down briefly, and the client of %s got an error", id, r.Body)
		}
	}
	if err := s.settle("after an agent restart", 30000); err != nil {
		return err
	}
	return nil
}

// quiet checks L4: a healthy idle cluster decides nothing.
func (s *Sim) quiet() error {
	w := s.World
	s.idle = true
	w.Run(11000) // a last checkpoint is due
	for end := w.now + 30000; !w.machine.State.At(raftfsm.LevelCurrent) && w.now < end; {
		w.Run(1000) // the level is raised once
	}
	commits, orders, term := w.commits, w.orders, w.term
	span := int64(6000)
	if s.s.Seed%30 == 0 {
		span = 40000
	}
	w.Run(span)
	switch {
	case w.violation != nil:
		return w.violation
	case w.commits != commits || w.orders != orders:
		return fmt.Errorf("L4: an idle cluster made %d commits and %d orders: %s", w.commits-commits, w.orders-orders, w.lastWhy)
	case w.term != term:
		return errors.New("L4: an idle cluster changed its coordinator")
	case w.Unhealthy() != "":
		return fmt.Errorf("L4: an idle cluster became unhealthy: %s", w.Unhealthy())
	}
	return nil
}

// clients writes to every server that accepts writes, while no schedule is running.
func (s *Sim) clients() {
	w := s.World
	o := w.process("clients")
	n := 0
	var next func()
	next = func() {
		if s.idle {
			return
		}
		id := w.order[w.rng.IntN(len(w.order))]
		if m := w.mysqld(id); m != nil && len(m.waiters) < 6 {
			n++
			w.Write(id, fmt.Sprintf("C%d at %d", n, w.now))
		}
		w.after(w.jitter(5, 60), next)
	}
	w.schedule(o, 10, next)
}
