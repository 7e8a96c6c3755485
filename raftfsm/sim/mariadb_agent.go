package sim

import (
	"slices"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// This file models the rules by which an agent keeps MariaDB from losing rows. Each has a mutant.

// These durations are in milliseconds.
const (
	killConnTimeout = 1000  // rpl_semi_sync_slave_kill_conn_timeout
	disconnectAfter = 200   // how long clients may keep a server from becoming read-only
	refetchAfter    = 200   // how long a repoint applies transactions that the new source can send again
	drainTimeout    = 50000 // how long a repoint waits for the applier
)

// beforeStart leaves the server in its default role, in which recovery commits the whole binary log.
func (f *mariadb) beforeStart() {
	if m := f.m; m.w.Mutant("acker-truncates") && m.w.agents[m.node].role == roleReplica {
		_ = f.recoverAsReplica() // if it is refused, the server starts as usual
	}
}

// truncate lets the server truncate its own log, which may also remove transactions that are in keep.
func (f *mariadb) truncate(keep gtid.Set) error {
	m := f.m
	if keep.Contains(m.loggedS) {
		return nil
	}
	tail := m.binlog[slices.IndexFunc(m.binlog, func(t *Txn) bool { return !keep.Contains(t.set) }):]
	if !keep.Contains(m.atStart) || slices.ContainsFunc(tail, (*Txn).irreversible) {
		return errUnsafeTruncation
	}
	if !m.w.Mutant("cut-without-new-uuid") {
		m.uuid = f.newUUID()
	}
	if m.w.chance(5) { // the agent is interrupted, and the server starts as usual
		return errUnsafeTruncation
	}
	return f.recoverAsReplica()
}

func (f *mariadb) copied(donor *Mysqld, old string) {
	m := f.m
	if latest := m.executed.Latest(); len(latest) > 0 {
		f.copiedAt = m.rows[latest[0].String()]
	}
	switch {
	case m.w.Mutant("copy-keeps-own-id"):
		m.uuid = old
	case m.w.Mutant("copy-has-donors-id"):
		m.uuid = donor.uuid
	}
}

// unblockReadOnly disconnects the clients if the SET does not return soon.
func (f *mariadb) unblockReadOnly() {
	m := f.m
	a := m.w.agents[m.node]
	run, mrun := a.run, m.run
	m.w.after(disconnectAfter, func() {
		if a.run == run && m.run == mrun && m.usable() && m.setting != nil {
			f.killWaiters(!m.w.Mutant("hard-kill"))
		}
	})
}

// stopReceiver takes a second if the source is silent, because a semi-synchronous replica first tries to kill its
// session there. It is quick if only the agent acknowledges.
func (f *mariadb) stopReceiver(t *task, then func()) {
	m, w := f.m, f.m.w
	src := w.mysqld(m.channel)
	if !m.io || !f.semiSync() || !src.hung && w.linked(m.node, src.node) && (src.up || w.agents[src.node].up) {
		then()
		return
	}
	end, run := w.now+killConnTimeout, m.run
	t.wait(2*killConnTimeout, func() bool { return w.now >= end }, func() {
		if !m.usable() || m.run != run {
			t.fail(coded.CodeFailed, "mysqld died")
			return
		}
		then()
	}, nil)
}

// restartReceiver leaves the receiver stopped if the applier is stopped too.
func (f *mariadb) restartReceiver() {
	m := f.m
	m.stopIO()
	if f.applying() || m.w.Mutant("receiver-restarts-alone") {
		m.startIO()
	}
}

// applyRelayLog names a position in the relay log if both threads are stopped.
func (f *mariadb) applyRelayLog() {
	m := f.m
	if !m.io && !f.applying() && len(m.relay) > 0 && !m.w.Mutant("relay-log-not-applied") {
		f.byFile = true
	}
	f.startingThread()
	m.sql = true
}

// repoint restarts only the receiver if the source stays the same and the applier runs. Otherwise it applies the
// relay log first, and fails if that is impossible.
func (f *mariadb) repoint(t *task, source raftfsm.NodeID, ack bool, then func()) {
	m := f.m
	if m.lostLog() && m.channel != "" && m.channel != source && !t.order.Keep.IsEmpty() {
		t.fail(coded.CodeLogLost, "it cannot be sealed, and so cannot skip its backlog")
		return
	}
	sameSource := m.channel == source && !f.byFile
	if sameSource && m.io && m.flagAtStart == ack && !f.applying() { // the receiver must keep running
		m.flag = ack
		f.applyRelayLog()
		then()
		return
	}
	start := func() {
		m.flag = ack
		f.startingThread()
		m.sql = true
		m.startIO()
		then()
	}
	f.stopReceiver(t, func() {
		m.stopIO()
		m.flag = false
		t.later(func() {
			if sameSource && m.usable() && f.applying() {
				start()
				return
			}
			f.drain(t, source, func() {
				f.changeMaster(source)
				start()
			})
		})
	})
}

// drain empties the relay log before the server replicates from source. It applies the log, unless that takes long
// and the order says that a new source has all of it.
func (f *mariadb) drain(t *task, source raftfsm.NodeID, then func()) {
	m, run := f.m, f.m.run
	died := func() bool { return !m.usable() || m.run != run }
	discardAt := m.w.now + 2*drainTimeout
	_, received := m.nodePosition()
	switch {
	case m.channel == source:
	case m.w.Mutant("repoint-without-draining"):
		discardAt = m.w.now
	case !t.order.Keep.IsEmpty() && t.order.Keep.Union(m.executed).Contains(received):
		discardAt = m.w.now + refetchAfter
	}
	if !died() && discardAt > m.w.now {
		f.applyRelayLog()
	}
	refetches := discardAt <= m.w.now+refetchAfter
	t.wait(drainTimeout, func() bool { return died() || m.w.now >= discardAt || len(m.relay) == 0 || m.applierFails() }, func() {
		switch {
		case died():
			t.fail(coded.CodeFailed, "mysqld died")
		case len(m.relay) > 0 && !refetches && !m.w.Mutant("stopped-applier-is-drained"):
			t.fail(coded.CodeFailed, "the relay log cannot be applied: "+f.applierError())
		default:
			then()
		}
	}, t.failed("not drained"))
}

func (f *mariadb) fetchFrom(t *task, source raftfsm.NodeID, then func()) {
	f.repoint(t, source, false, then)
}
