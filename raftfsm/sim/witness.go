package sim

import (
	"slices"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// witnessLog turns a Mysqld into the log of a witness. It receives and serves transactions, but has no rows.
// It holds its binary log, and the GTID set that precedes it.
type witnessLog struct {
	quarantined []*Txn // received transactions that the next primary lacked; retained but not served
	full        bool   // the log has reached its size limit
	removed     bool   // its files are gone, and the agent has not noticed yet
	late        int    // transactions that are acknowledged but not synced, in a mutant
}

// keepLog makes a witness keep the log.
func (w *World) keepLog(id raftfsm.NodeID) {
	a := w.agents[id]
	a.md = newMysqld(w, id)
	a.md.witness = &witnessLog{}
	if w.flavor == MariaDB {
		a.md.wipe() // a witness has another model and identity than a server
	}
	a.md.start()
	w.as(w.mysqldOf(id), func() { w.pump(a.md) })
}

// store stores a transaction before it is acknowledged.
func (m *Mysqld) store(t *Txn) {
	m.witness.quarantined = slices.DeleteFunc(m.witness.quarantined, func(o *Txn) bool { return o == t }) // this epoch has it after all
	m.log(t)
	m.executed = m.executed.Union(t.set)
	m.received = m.executed
	m.witness.late = min(m.witness.late+1, 3)
}

// loseUnsynced drops what was not synced when the host loses power.
func (m *Mysqld) loseUnsynced(host bool) {
	if host && (m.w.Mutant("acks-before-the-sync") || m.stalled() && !m.witnessStalls()) {
		m.truncate(len(m.binlog) - min(m.witness.late, len(m.binlog)))
	}
	m.witness.late = 0
}

// truncate keeps the first n transactions of the log, and returns the others.
func (m *Mysqld) truncate(n int) []*Txn {
	cut := slices.Clone(m.binlog[n:])
	for _, t := range cut {
		delete(m.logged, t.key)
	}
	m.loggedS = gtid.Set{}
	for _, t := range m.binlog[:n] { // Minus would also remove the transactions that a domain GTID stands for
		m.loggedS = m.loggedS.Union(t.set)
	}
	m.executed = m.purged.Union(m.loggedS)
	m.binlog, m.received = m.binlog[:n:n], m.executed
	return cut
}

// quarantine removes the end of the log that does not belong to this epoch: transactions that are neither in
// the floor nor written by its primary. An order of an earlier epoch must not do that, because commits may
// depend on what was received since.
func (t *task) quarantine(floor gtid.Set, primary string, then func()) {
	m := t.a.md
	if m.epochLength(floor, primary) == len(m.binlog) && !t.order.Discard {
		then()
		return
	}
	if t.a.w.Mutant("puts-aside-unasked") {
		m.hide(m.epochLength(floor, primary))
		then()
		return
	}
	t.a.report(func(g raftfsm.Grant, ok bool) {
		switch {
		case t.dead:
		case !ok || g.Epoch != t.order.Token.Epoch:
			t.fail(coded.CodeNoGrant, "the epoch is not confirmed to be current")
		default:
			m.hide(m.epochLength(floor, primary))
			then()
		}
	})
	t.a.w.after(2000, func() {
		if !t.dead {
			t.fail(coded.CodeNoGrant, "no answer to the report")
		}
	})
}

// epochLength returns how many transactions of the log remain after a quarantine.
func (m *Mysqld) epochLength(floor gtid.Set, primary string) int {
	n := len(m.binlog)
	for n > 0 && !floor.Contains(m.binlog[n-1].set) && m.binlog[n-1].set.Only(primary).IsEmpty() {
		n--
	}
	return n
}

// startNewLog replaces the log with an empty one under a new UUID. Like agentlog.Log.Reset, it disconnects the readers.
func (m *Mysqld) startNewLog() {
	for _, d := range slices.Clone(m.dumps) {
		m.killDump(d.uuid)
	}
	m.witness.quarantined = append(m.witness.quarantined, m.truncate(0)...)
	m.uuid = m.w.newUUID(m.node)
	m.executed = gtid.Set{}
	m.received = gtid.Set{}
	m.purged = gtid.Set{}
}

// hide quarantines all but the first n transactions.
func (m *Mysqld) hide(n int) {
	if m.w.Mutant("serves-what-was-put-aside") {
		m.witness.quarantined = append(m.witness.quarantined, m.binlog[n:]...)
		return
	}
	m.witness.quarantined = append(m.witness.quarantined, m.truncate(n)...)
}

// restartsLog starts a new log if the source has purged the next transaction, or if there is no log yet. The
// new log begins with the transactions that some host lacks. The result is true if the witness has to
// reconnect.
func (m *Mysqld) restartsLog(src *Mysqld) bool {
	full := m.witness.full && !m.flag
	if !m.executed.IsEmpty() && m.executed.Contains(src.purged) && !full {
		return false
	}
	held := m.w.heldByAll()
	fromEnd := full || m.w.flavor == MariaDB && !held.Contains(src.purged) // MariaDB does not say where its logs begin
	if m.flag && (fromEnd || !m.executed.IsEmpty()) {                      // it has to leave the ack set first
		return true
	}
	if !m.executed.IsEmpty() {
		m.startNewLog()
	}
	executed, _ := src.flavor.position() // on MariaDB, with the commits that wait
	m.executed = held.Intersect(executed).Union(src.purged)
	if fromEnd {
		m.executed, m.witness.full = executed, false
	}
	m.received, m.purged = m.executed, m.executed
	return !m.executed.IsEmpty()
}

// heldByAll returns what all data members have according to their checkpoints.
func (w *World) heldByAll() (all gtid.Set) {
	s := &w.machine.State
	for i, m := range s.DataMembers() {
		if has := s.Checkpoint(m.ID); i == 0 {
			all = has
		} else {
			all = all.Intersect(has)
		}
	}
	return all
}

// purgeLog removes the transactions that all hosts have.
func (m *Mysqld) purgeLog() {
	if !m.usable() || len(m.binlog) == 0 || !m.w.chance(5) {
		return
	}
	held := m.w.heldByAll()
	if p := m.w.mysqld(m.w.machine.State.Primary); p != nil && m.w.Mutant("purges-what-a-host-lacks") {
		held = p.executed
	}
	n := 0
	for n < len(m.binlog) && held.Contains(m.binlog[n].set) {
		t := m.binlog[n]
		n++
		m.purged = m.purged.Union(t.set)
		delete(m.logged, t.key)
		m.loggedS = m.loggedS.Minus(t.set)
		for _, r := range m.w.rows {
			if r.t == t && r.OK {
				m.w.checkPurged(m, r)
			}
		}
	}
	m.binlog = slices.Clone(m.binlog[n:])
	for _, d := range m.dumps {
		d.next = max(d.next-n, 0)
	}
}

// checkPurged checks that a row that the witness purges is on every host whose data match the state.
// An outdated host needs no log: it is rebuilt.
func (w *World) checkPurged(witness *Mysqld, r *Row) {
	s := &w.machine.State
	for _, m := range s.DataMembers() {
		_, leased := s.Rebuild(m.ID)
		if d := w.mysqld(m.ID); d.uuid == m.ServerUUID && !leased && !s.Outdated(m.ID) && !d.has(r) && d.numbering == r.t.numbering && !w.actualLossOnly {
			w.violate("S2: %s purges %s, which %s lacks", witness.node, r.Body, m.ID)
		}
	}
}

// checkServed checks that a witness serves neither the end of a log to a replica that lacks its middle, nor
// quarantined transactions.
func (m *Mysqld) checkServed(by *Mysqld, t *Txn) {
	if !m.position().Contains(by.purged) {
		m.w.violate("S5: %s gets %s of %s, and lacks what came before", m.node, t.key, by.node)
	}
	if slices.Contains(by.witness.quarantined, t) {
		m.w.violate("S5: %s gets %s of %s, which was quarantined", m.node, t.key, by.node)
	}
}

// positionHas reports whether the server's position would include the row.
func (m *Mysqld) positionHas(r *Row) bool {
	if m.witness != nil {
		return m.executed.Contains(r.t.set)
	}
	return m.has(r)
}

// unhealthyWitness describes a witness that does not keep the log as it should, or returns "".
func (w *World) unhealthyWitness(p *Mysqld) string {
	s := &w.machine.State
	for _, m := range s.LogMembers() {
		if !m.Witness || w.zoneSpare(m.ID) {
			continue
		}
		d := w.mysqld(m.ID)
		acker := s.IsAcker(m.ID)
		if !acker && !s.NoPlaceFor(m.ID) || d.link == nil || d.linkTo != p || d.link.ack != acker || !d.executed.Contains(p.executed) {
			return string(m.ID) + " does not keep the log: " + d.ioErr + " " + w.lastWhy
		}
	}
	return ""
}

// runOnWitness carries out an order on a witness.
func (t *task) runOnWitness() {
	a, m, o := t.a, t.a.md, t.order
	if m.stallNoticed() {
		m.stopIO()
		t.fail(coded.CodeFailed, "its disk does not answer")
		return
	}
	m.noticeRemoval()
	switch o.Op {
	case raftfsm.OpSeal:
		m.stopIO()
		t.later(func() {
			t.quarantine(o.Keep, o.UUID, func() {
				t.position(true)
				t.ok()
			})
		})
	case raftfsm.OpFollow:
		if o.Ack && o.UUID != m.uuid {
			t.fail(coded.CodeFailed, "this log did not enter the ack set")
			return
		}
		m.stopIO()
		t.later(func() {
			t.quarantine(o.Keep, o.Source.UUID, func() {
				if o.Discard {
					m.startNewLog()
				}
				m.channel = o.Source.Node
				m.source = ""
				m.flag = o.Ack
				m.startIO()
				a.role = roleReplica
				t.ok()
			})
		})
	case raftfsm.OpExclude:
		m.stopIO()
		m.flag = false
		m.startIO()
		t.ok()
	default:
		t.fail(coded.CodeFailed, "a witness has no mysqld")
	}
}

// fetchLogEnd makes a candidate fetch the end of the log from a witness or replica, if the order asks for
// that.
func (t *task) fetchLogEnd(then func()) {
	m, o := t.a.md, t.order
	t.ensureUp(func() {
		m.skipLeftovers(o.Skip)
		if o.Source == nil {
			then()
			return
		}
		m.fetchAgentLog()
		m.flavor.fetchFrom(t, o.Source.Node, func() { t.awaitLogEnd(then) })
	})
}

// awaitLogEnd stops the receiver once the candidate has what the order asks for.
func (t *task) awaitLogEnd(then func()) {
	m, o := t.a.md, t.order
	t.wait(5000, func() bool { return !m.usable() || m.position().Contains(o.Await) || !m.io }, func() {
		m.stopIO()
		if !m.usable() || !m.position().Contains(o.Await) {
			t.fail(coded.CodeFailed, "not completed: "+m.ioErr)
			return
		}
		then()
	}, func() {
		m.stopIO()
		if t.a.w.Mutant("unserved-log-is-skipped") {
			then()
			return
		}
		t.fail(coded.CodeFailed, "not completed in time: "+m.ioErr)
	})
}
