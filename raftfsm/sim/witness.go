package sim

import (
	"slices"

	"ha/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// logOnly makes a Mysqld that of a witness that keeps the log: it receives and serves, and
// has no rows. What it holds is its binary log, and what came before that.
type logOnly struct {
	aside []*Txn // what it received and the next primary lacked; it is kept, and not served
	full  bool   // it has grown to its limit
	late  int    // how much of it is acknowledged and not synced, with a rule switched off
}

// keepLog makes a witness one that does.
func (w *World) keepLog(id raftfsm.NodeID) {
	a := w.agents[id]
	a.md = newMysqld(w, id)
	a.md.keeps = &logOnly{}
	a.md.start()
	w.as(w.mysqldOf(id), func() { w.pump(a.md) })
}

// take stores a transaction, before it is acknowledged.
func (m *Mysqld) take(t *Txn) {
	m.keeps.aside = slices.DeleteFunc(m.keeps.aside, func(o *Txn) bool { return o == t }) // this reign has it after all
	m.log(t)
	m.executed = m.executed.Union(t.set)
	m.received = m.executed
	m.keeps.late = min(m.keeps.late+1, 3)
}

// loseUnsynced: a host that loses power keeps what was synced.
func (m *Mysqld) loseUnsynced(host bool) {
	if host && (m.w.Mutant("acks-before-the-sync") || m.stalled() && !m.witnessStalls()) {
		m.truncate(len(m.binlog) - min(m.keeps.late, len(m.binlog)))
	}
	m.keeps.late = 0
}

// truncate leaves the first n transactions of the log.
func (m *Mysqld) truncate(n int) []*Txn {
	cut := slices.Clone(m.binlog[n:])
	for _, t := range cut {
		delete(m.logged, t.key)
		m.loggedS = m.loggedS.Minus(t.set)
		m.executed = m.executed.Minus(t.set)
	}
	m.binlog, m.received = m.binlog[:n:n], m.executed
	return cut
}

// putAside takes the end of the log away that is not of this reign: neither the floor has
// it, nor did its primary write it. An order of an earlier reign must not do so: somebody may
// rest on what was received since.
func (t *task) putAside(floor gtid.Set, primary string, then func()) {
	m := t.a.md
	if m.ofReign(floor, primary) == len(m.binlog) && !t.order.Discard {
		then()
		return
	}
	if t.a.w.Mutant("puts-aside-unasked") {
		m.hide(m.ofReign(floor, primary))
		then()
		return
	}
	t.a.report(func(g raftfsm.Grant, ok bool) {
		switch {
		case t.dead:
		case !ok || g.Epoch != t.order.Token.Epoch:
			t.fail(coded.CodeNoGrant, "nobody says that this epoch lasts")
		default:
			m.hide(m.ofReign(floor, primary))
			then()
		}
	})
	t.a.w.after(2000, func() {
		if !t.dead {
			t.fail(coded.CodeNoGrant, "no answer to the report")
		}
	})
}

// ofReign is how much of the log is left then.
func (m *Mysqld) ofReign(floor gtid.Set, primary string) int {
	n := len(m.binlog)
	for n > 0 && !floor.Contains(m.binlog[n-1].set) && m.binlog[n-1].set.Only(primary).IsEmpty() {
		n--
	}
	return n
}

// beginAnew makes it another log.
func (m *Mysqld) beginAnew() {
	m.keeps.aside = append(m.keeps.aside, m.truncate(0)...)
	m.uuid = m.w.newUUID(m.node)
	m.executed, m.received, m.purged = gtid.Set{}, gtid.Set{}, gtid.Set{}
}

// hide puts all but the first n transactions aside.
func (m *Mysqld) hide(n int) {
	if m.w.Mutant("serves-what-was-put-aside") {
		m.keeps.aside = append(m.keeps.aside, m.binlog[n:]...)
		return
	}
	m.keeps.aside = append(m.keeps.aside, m.truncate(n)...)
}

// beginsAnew says that the source does not have what comes next in the log any more, or
// that there is none yet. The log begins then with what not all hosts have.
func (m *Mysqld) beginsAnew(src *Mysqld) bool {
	full := m.keeps.full && !m.flag
	if !m.executed.IsEmpty() && m.executed.Contains(src.purged) && !full {
		return false
	}
	if !m.executed.IsEmpty() {
		m.beginAnew()
	}
	m.executed = m.w.heldByAll().Union(src.purged)
	if full {
		m.executed, m.keeps.full = src.executed, false
	}
	m.received, m.purged = m.executed, m.executed
	return !m.executed.IsEmpty()
}

// heldByAll is what all hosts with a mysqld have, as far as the state says.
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

// purgeLog removes what all hosts have.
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

// checkPurged: what the witness gives up is on each host whose data are as the state says.
func (w *World) checkPurged(keeper *Mysqld, r *Row) {
	s := &w.machine.State
	for _, m := range s.DataMembers() {
		_, leased := s.Rebuild(m.ID)
		if d := w.mysqld(m.ID); d.uuid == m.ServerUUID && !leased && !d.has(r) && d.numbering == r.t.numbering && !w.blunt {
			w.violate("S2: %s purges %s, which %s lacks", keeper.node, r.Body, m.ID)
		}
	}
}

// checkServed: a witness gives nobody the end of a log whose middle he lacks, nor what was
// put aside.
func (m *Mysqld) checkServed(by *Mysqld, t *Txn) {
	if !m.position().Contains(by.purged) {
		m.w.violate("S5: %s gets %s of %s, and lacks what came before", m.node, t.key, by.node)
	}
	if slices.Contains(by.keeps.aside, t) {
		m.w.violate("S5: %s gets %s of %s, which was put aside", m.node, t.key, by.node)
	}
}

// tells says that the server's position would have the row.
func (m *Mysqld) tells(r *Row) bool {
	if m.keeps != nil {
		return m.executed.Contains(r.t.set)
	}
	return m.has(r)
}

// logsKept says which witness does not keep the log as it should.
func (w *World) logsKept(p *Mysqld) string {
	s := &w.machine.State
	for _, m := range s.LogMembers() {
		if !m.Witness {
			continue
		}
		d := w.mysqld(m.ID)
		if _, acker := s.Acker(m.ID); !acker || d.link == nil || d.linkTo != p || !d.link.ack || !d.executed.Contains(p.executed) {
			return string(m.ID) + " does not keep the log: " + d.ioErr + " " + w.lastWhy
		}
	}
	return ""
}

// onLog is what a witness does with an order.
func (t *task) onLog() {
	a, m, o := t.a, t.a.md, t.order
	if m.stallNoticed() {
		m.stopIO()
		t.fail(coded.CodeFailed, "its disk does not answer")
		return
	}
	switch o.Op {
	case raftfsm.OpSeal:
		m.stopIO()
		t.later(func() {
			t.putAside(o.Keep, o.UUID, func() {
				t.position(true)
				t.ok()
			})
		})
	case raftfsm.OpFollow:
		if o.Ack && o.UUID != m.uuid {
			t.fail(coded.CodeFailed, "the log is another one than that which may acknowledge")
			return
		}
		m.stopIO()
		t.later(func() {
			t.putAside(o.Keep, o.Source.UUID, func() {
				if o.Discard {
					m.beginAnew()
				}
				m.channel, m.source, m.flag = o.Source.Node, "", o.Ack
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

// complete has a candidate get the end of the log from a witness, if that is asked for.
func (t *task) complete(then func()) {
	m, o := t.a.md, t.order
	t.ensureUp(func() {
		if o.Source == nil {
			then()
			return
		}
		m.stopIO()
		m.flag, m.sql = false, true
		m.change(o.Source.Node)
		m.startIO()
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
	})
}
