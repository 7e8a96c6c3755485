package sim

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"ha/raftfsm"
)

// holds reports whether the server has the row with this content in its engine, or will have after crash
// recovery.
func (m *Mysqld) holds(r *Row) bool {
	t := m.rows[r.t.key]
	if t == nil && !m.up {
		t = m.logged[r.t.key]
	}
	return t != nil && t.Body == r.Body || m.bare[r.t]
}

// checkAcknowledged checks S1: a server that is not the primary may return OK only for a row that the primary
// holds.
func (w *World) checkAcknowledged(r *Row, m *Mysqld) {
	s := &w.machine.State
	if r.t == nil { // committed immediately; Write checks it afterwards
		return
	}
	w.happened("ok", "", r.Node)
	w.checkDelay(r)
	w.checkSpread(r)
	if w.trace != nil {
		w.tracef("  OK %s from %s", r.Body, r.Node)
	}
	if s.Primary != m.node && !w.mysqld(s.Primary).holds(r) {
		w.violate("S1: %s acknowledged %s while %s is the primary in epoch %d and does not hold it", m.node, r.Body, s.Primary, s.Epoch)
	}
	w.checkHeld(r)
}

// checkOpened checks that a server is not opened for an epoch that has ended and has no lease (R8).
func (w *World) checkOpened(a *Agent, epoch uint64) {
	if s := &w.machine.State; s.Epoch > epoch && w.now > a.proven {
		w.violate("S6: %s was opened for epoch %d, %d ms after epoch %d had begun", a.id, epoch, w.now-w.promotedAt, s.Epoch)
	} else if s.Epoch == epoch {
		for _, r := range w.rows {
			if r.OK && !a.md.holds(r) {
				w.violate("S2: %s was acknowledged by %s and is not on %s, opened in epoch %d", r.Body, r.Node, a.id, epoch)
			}
		}
	}
}

// checkServing checks S6: a server with a live agent accepts no writes after its lease has expired.
func (w *World) checkServing(m *Mysqld) {
	a := w.agents[m.node]
	since := max(a.proven, a.upSince, w.agentOf(m.node).thawed, w.mysqldOf(m.node).thawed)
	if a.up && !w.agentOf(m.node).frozen && !a.handsOff() && w.now-since > 1500 {
		w.violate("S6: %s accepts writes %d ms after its lease", m.node, w.now-a.proven)
	}
}

// checkApplied checks each committed command.
func (w *World) checkApplied(before *raftfsm.State, c raftfsm.Command, r raftfsm.Result) {
	s := &w.machine.State
	if s.Epoch < before.Epoch {
		w.violate("S3: epoch went back from %d to %d", before.Epoch, s.Epoch)
	}
	if s.Epoch == before.Epoch && s.Primary != before.Primary {
		w.violate("S3: two primaries in epoch %d", s.Epoch)
	}
	if r.Dropped != "" {
		return
	}
	w.checkSteady(before)
	w.checkBypasses(before, c)
	if m, ok := s.Member(s.Primary); ok && m.Follower {
		w.violate("S2: %s is a follower and became the primary", m.ID)
	}
	if c.Kind == raftfsm.CmdAcks {
		for _, r := range w.rows {
			if r.OK {
				w.checkHeld(r)
			}
		}
	}
	if c.Kind != raftfsm.CmdPromote {
		return
	}
	w.promotedAt = w.now
	w.checkPromoted(c)
	m := w.mysqld(s.Primary)
	if c.Lossy { // an operator accepted the loss
		for _, r := range w.rows {
			if r.OK && !m.holds(r) {
				r.OK = false
				r.Gone = true
				r.Kept = true
			}
		}
	}
	for _, r := range w.rows {
		if r.OK && !m.holds(r) && !c.Floor.Contains(r.t.set) { // otherwise it is checked when the primary opens
			w.violate("S2: %s was acknowledged by %s and is not on %s, promoted in epoch %d", r.Body, r.Node, m.node, s.Epoch)
		}
	}
	if !c.Floor.Contains(before.Floor) && !c.Lossy && !w.actualLossOnly {
		w.violate("S2: the floor fell")
	}
	w.checkContents()
}

// checkContents checks that no GTID has two different contents.
func (w *World) checkContents() {
	type numbered struct {
		numbering int
		key       string
	}
	all := map[numbered]*Txn{}
	for _, id := range w.order {
		m := w.mysqld(id)
		if m == nil {
			continue
		}
		for k, t := range m.rows {
			if o := all[numbered{t.numbering, k}]; o != nil && o.Body != t.Body {
				w.violate("S5: %s is %q and %q", k, o.Body, t.Body)
			}
			all[numbered{t.numbering, k}] = t
		}
	}
}

// checkLastCopy checks S7: a row that is about to be discarded is not the last copy.
func (w *World) checkLastCopy(m *Mysqld, r *Row) {
	if !r.OK && !r.Kept {
		return
	}
	for _, id := range w.order {
		if o := w.mysqld(id); o != nil && o != m && o.has(r) {
			return
		}
	}
	if w.inOldData(r, m) {
		return
	}
	w.violate("S7: the data of %s were the last copy of %s", m.node, r.Body)
}

// has reports whether the row is anywhere on the server's disk, including its logs.
func (m *Mysqld) has(r *Row) bool {
	same := func(t *Txn) bool { return t != nil && t.Body == r.Body }
	if same(m.rows[r.t.key]) || same(m.logged[r.t.key]) || m.bare[r.t] || slices.Contains(m.agentTxns(), r.t) {
		return true
	}
	if m.witness != nil && slices.ContainsFunc(m.witness.quarantined, same) {
		return true
	}
	if m.agentLog != nil && slices.Contains(m.agentLog.skipped, r.t) {
		return true
	}
	return m.received.Contains(r.t.set) && slices.ContainsFunc(m.relay, func(t *Txn) bool { return t.key == r.t.key && same(t) })
}

// checkEffects checks that every non-transactional change is on the same servers as its transaction.
func (w *World) checkEffects() {
	for _, m := range w.machine.State.DataMembers() {
		d := w.mysqld(m.ID)
		for k, t := range d.effects {
			if o := d.rows[k]; o == nil || o.Body != t.Body {
				w.violate("S5: the effect of %s (%q) is on %s without its record", k, t.Body, m.ID)
			}
		}
	}
}

// checkHeld checks S2 before a loss occurs: no subset of A that suffices to close the epoch may lack an
// acknowledged row that is not in the floor. An acker whose data were replaced since it entered A cannot help
// to close the epoch.
func (w *World) checkHeld(r *Row) {
	s := &w.machine.State
	if s.K == 0 || w.actualLossOnly || w.rng == nil || s.Floor.Contains(r.t.set) || r.t.numbering != w.mysqld(s.Primary).numbering {
		return
	}
	lack := 0
	for _, a := range s.Ackers {
		if m := w.mysqld(a.Node); m.uuid == a.ServerUUID && !m.lostLog() && !m.removedLog() && !s.Outdated(a.Node) &&
			(m.witness != nil || m.numbering == r.t.numbering) && !m.positionHas(r) {
			lack++
		}
	}
	if lack > len(s.Ackers)-s.K {
		w.violate("S2, latent: %s was acknowledged by %s, and %d of A=%s lack it, k is %d", r.Body, r.Node, lack, ackText(s.Ackers), s.K)
	}
}

// lacking returns the acknowledged rows that a server does not hold.
func (w *World) lacking(m *Mysqld) []string {
	var out []string
	for _, r := range w.rows {
		if r.OK && !m.holds(r) {
			out = append(out, r.Body)
		}
	}
	return out
}

// Unhealthy returns why the cluster is not healthy, or "" if it is.
func (w *World) Unhealthy() string {
	s := &w.machine.State
	p := w.mysqld(s.Primary)
	switch {
	case w.leader == nil:
		return "no coordinator"
	case s.Phase != raftfsm.PhaseSettled:
		return fmt.Sprintf("phase is %q: %s", s.Phase, w.lastWhy)
	case p == nil || !p.usable() || p.sro || len(p.waiters) > 0:
		return "the primary is not open or commits wait"
	case w.leader.observations.Slowdown() > 0:
		return "the hosts are slow"
	case s.Intent != nil || s.Request != nil:
		return "an intent or a request is under way"
	case s.K != s.KPolicy():
		return fmt.Sprintf("k is %d, not %d: %s", s.K, s.KPolicy(), w.lastWhy)
	case p.sourceOn && p.k != s.K || p.sourceOn != (s.K > 0):
		return "the primary enforces a different k"
	case s.Flavor.OneAck && len(s.Ackers) > 2:
		return "there are more than two ackers: " + w.lastWhy
	case len(s.Rebuilds) > 0 || len(s.RebuildRequests) > 0:
		return "a rebuild is under way or requested: " + w.lastWhy
	}
	for _, m := range s.LogMembers() {
		if m.ID != s.Primary && (s.Outdated(m.ID) || w.hasGap(m.ID) || w.mysqld(m.ID).unverified) {
			return fmt.Sprintf("%s has to be rebuilt: %s", m.ID, w.lastWhy)
		}
	}
	if x := w.agents[s.Primary].watcher; x != nil && (x.found != nil || len(x.unseen) > 0) {
		return "a break has not been recorded, or its load has not ended"
	}
	if why := cmp.Or(w.unhealthyWitness(p), w.unspread()); why != "" {
		return why
	}
	for _, m := range s.DataMembers() {
		d := w.mysqld(m.ID)
		if m.Leaving {
			if m.ID == s.Primary {
				continue
			}
			return fmt.Sprintf("%s has not left: %s", m.ID, w.lastWhy)
		}
		if m.ID == s.Primary {
			continue
		}
		if d.link == nil || d.linkTo != p || !d.executed.Equal(p.executed) {
			return fmt.Sprintf("%s does not follow: %s %s", m.ID, d.ioErr, w.lastWhy)
		}
		if left := d.agentOnly(); len(left) > 0 && !p.applied(left[0]) {
			return fmt.Sprintf("the agent of %s holds %s, which the primary lacks: %s", m.ID, left[0], w.lastWhy)
		}
		if m.Follower {
			if d.link.ack {
				return fmt.Sprintf("%s acknowledges, and is a follower", m.ID)
			}
			continue
		}
		switch spare := s.Flavor.OneAck && len(s.Ackers) == 2 && !s.IsAcker(m.ID) || w.zoneSpare(m.ID); {
		case spare && d.link.ack:
			return fmt.Sprintf("%s acknowledges, and is a spare", m.ID)
		case !spare && (!s.IsAcker(m.ID) || !d.link.ack):
			return fmt.Sprintf("%s does not acknowledge: %s", m.ID, w.lastWhy)
		}
		for _, o := range s.DataMembers() {
			if open, there := d.accounts[o.ID]; there && !open {
				return fmt.Sprintf("the account of %s is still locked on %s", o.ID, m.ID)
			}
		}
	}
	return ""
}

// Describe returns the state and each server, one per line.
func (w *World) Describe() string {
	s := &w.machine.State
	var b strings.Builder
	fmt.Fprintf(&b, "epoch %d %s, primary %s, A=%s k=%d, floor %s, %s\n", s.Epoch, s.Phase, s.Primary, ackText(s.Ackers), s.K, s.Floor, s.Policy.Availability)
	for _, id := range w.order {
		a, m := w.agents[id], w.mysqld(id)
		fmt.Fprintf(&b, "%s:", id)
		if !a.up {
			b.WriteString(" agent dead,")
		}
		switch {
		case m == nil:
			b.WriteString(" witness")
		case m.starting:
			b.WriteString(" mysqld starting")
		case !m.up:
			fmt.Fprintf(&b, " mysqld down, binlog %s", m.loggedS.Union(m.executed))
		default:
			b.WriteString(" executed " + m.executed.String())
			if !m.executed.Contains(m.received) {
				b.WriteString(", received " + m.received.String())
			}
			if len(m.waiters) > 0 {
				fmt.Fprintf(&b, ", %d commits wait", len(m.waiters))
			}
			if !m.sro {
				b.WriteString(", writable")
			}
			if m.sourceOn {
				fmt.Fprintf(&b, ", waits for %d", m.k)
			}
			if m.channel != "" {
				fmt.Fprintf(&b, ", from %s", m.channel)
				switch {
				case !m.io:
					b.WriteString(" (stopped)")
				case m.link == nil:
					fmt.Fprintf(&b, " (%s)", m.ioErr)
				case m.link.ack:
					b.WriteString(" acknowledging")
				}
			}
		}
		b.WriteString("\n")
	}
	return w.text(b.String())
}
