package sim

import (
	"slices"

	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// mariadb is the flavorModel of MariaDB. This file models the server, and mariadb_agent.go the agent.
//
// All servers draw their GTID numbers from one sequence. A transaction's set represents the transaction and
// for all earlier ones with the same server_id.
type mariadb struct {
	m *Mysqld

	// On disk.
	copiedAt *Txn // the last transaction of the copy from which these data came, or nil
	byFile   bool // MASTER_USE_GTID=no: the applier can be started without losing the relay log

	// In memory.
	ioPos *Txn // Gtid_IO_Pos, or nil if it is empty
}

func (f *mariadb) newUUID() string {
	w, node := f.m.w, f.m.node
	w.uuids++
	uuid := gtid.ServerIDUUID(uint32(node[0]-'a'+1)*1000 + uint32(w.uuids)) // in traces, a is 1xxx and b is 2xxx
	w.name(uuid, node)
	return uuid
}

func (f *mariadb) serverID() uint32 {
	id, _ := gtid.ServerIDOf(f.m.uuid)
	return id
}

// last returns the transaction that gtid_binlog_pos names, or nil.
func (f *mariadb) last() *Txn {
	if log := f.m.binlog; len(log) > 0 {
		return log[len(log)-1]
	}
	return f.copiedAt
}

// number returns the transaction's number in the shared sequence, or 0 for nil.
func (t *Txn) number() uint64 {
	if t == nil {
		return 0
	}
	return t.id.Number
}

func (f *mariadb) nextID() gtid.DomainGTID {
	return gtid.DomainGTID{ServerID: f.serverID(), Number: f.last().number() + 1}
}

func (f *mariadb) nextGTID() string { return f.nextID().String() }

func (f *mariadb) logging(t *Txn) {
	if t.number() == 0 { // this server writes it
		t.id, t.after = f.nextID(), f.last()
		f.checkOneHistory(t)
	}
	f.checkOrder(t)
}

func (f *mariadb) exited(powerLoss bool) {
	if powerLoss && f.m.w.chance(50) {
		f.loseUnsynced()
	}
	f.ioPos = nil
	f.recount()
}

// loseUnsynced drops the last commits that wait and that no replica has received. The server shows their GTIDs
// before it syncs the binary log, and sends them only afterwards.
func (f *mariadb) loseUnsynced() {
	m := f.m
	for _, x := range slices.Backward(m.waiters) {
		if x.t.sent || x.t.irreversible() {
			return
		}
		m.cutAt(x.at - 1)
		delete(m.w.lastWritten, m.uuid)
	}
}

// recount computes the server's GTID sets again after transactions were removed, which Minus cannot do for
// sets that stand for earlier transactions too.
func (f *mariadb) recount() {
	m := f.m
	m.executed, m.loggedS = m.purged, gtid.Set{}
	for _, t := range slices.Backward(m.binlog) {
		if !m.loggedS.Has(t.id.Parts()) {
			m.loggedS = m.loggedS.Union(t.set)
		}
		if m.rows[t.key] != nil && !m.executed.Has(t.id.Parts()) {
			m.executed = m.executed.Union(t.set)
		}
	}
}

func (*mariadb) releasesAtShutdown() bool { return false }

func (*mariadb) fillsGaps() bool { return false }

func (*mariadb) waitFor(int) int { return 1 }

// semiSync reports whether the server's own receiver acknowledges.
func (f *mariadb) semiSync() bool { return f.m.flagAtStart && f.m.mysqldAcks() }

// applying reports whether the applier runs.
func (f *mariadb) applying() bool { return f.m.sql && f.applierError() == "" }

// startingThread throws the relay log away if both threads are stopped, as any START SLAVE does in GTID mode.
func (f *mariadb) startingThread() {
	if m := f.m; !m.io && !f.applying() && !f.byFile {
		m.discard()
		f.ioPos = f.last() // even if the source then refuses this position
	}
}

// changeMaster is STOP SLAVE and CHANGE MASTER in GTID mode, which throws the relay log away.
func (f *mariadb) changeMaster(source raftfsm.NodeID) {
	m := f.m
	m.stopIO()
	m.sql, f.byFile = false, false
	m.discard()
	m.change(source)
}

// resumeAt looks only for the replica's last GTID, and does not compare contents.
func (f *mariadb) resumeAt(src *Mysqld) (next int, ok bool) {
	pos := f.ioPos
	if pos == nil {
		return 0, true
	}
	if src.witness != nil {
		return src.serveAfter(pos)
	}
	for at, t := range slices.Backward(src.binlog) {
		if t.id == pos.id {
			return at + 1, true
		}
	}
	return 0, src.rows[pos.key] != nil // it came with a copy
}

// receive skips the transactions that have the replica's own server_id. A semi-synchronous replica
// skips only those whose numbers it has passed.
func (f *mariadb) receive(t *Txn) bool {
	f.ioPos, t.sent = t, true
	return t.id.ServerID != f.serverID() || f.semiSync() && t.number() > f.last().number()
}

// applierError models gtid_strict_mode: a number that the replica has used itself stops the applier. The
// receiver still acknowledges.
func (f *mariadb) applierError() string {
	if m := f.m; m.sql && len(m.relay) > 0 && m.relay[0].number() <= f.last().number() {
		return "1950 out-of-order sequence number"
	}
	return f.m.injectedError()
}

// position includes the commits that wait. Received holds only what is not executed. The server shows only the last
// GTID that it has received, and none after a restart, so the agent reads the relay log of a stopped receiver.
func (f *mariadb) position() (executed, received gtid.Set) {
	m := f.m
	if len(m.relay) > 0 && f.ioPos != nil {
		received = f.ioPos.set
	}
	if !m.io && !m.w.Mutant("relay-log-not-read") {
		for _, t := range slices.Backward(m.relay) {
			if !received.Has(t.id.Parts()) {
				received = received.Union(t.set)
			}
		}
	}
	if len(m.waiters) > 0 {
		return m.executed.Union(m.loggedS), received
	}
	return m.executed, received
}

func (f *mariadb) describe(r *raftfsm.Report) {
	r.Version, r.Examined = "10.11.19-MariaDB", nil
	if f.m.setting != nil && f.m.commitsWait() { // read_only changes only when the SET returns
		r.ReadOnly, r.SuperReadOnly = false, false
	}
}

// killQuery completes a commit without an acknowledgement. The server answers OK, but no promise covers that row, so
// the checks treat it as unanswered.
func (f *mariadb) killQuery() {
	if m := f.m; m.usable() && m.commitsWait() {
		m.commitInEngine(m.waiters[0].t)
		m.waiters = m.waiters[1:]
		m.unacked++
		m.release()
	}
}

// killWaiters kills the sessions whose commits wait. Their clients get an error. KILL SOFT leaves the commits
// waiting, and KILL commits them without an acknowledgement.
func (f *mariadb) killWaiters(soft bool) {
	m := f.m
	killed := slices.Clone(m.waiters)
	for i := range m.waiters {
		m.waiters[i].done = nil
	}
	if !soft {
		m.waiters = nil
	}
	for _, x := range killed {
		if !soft {
			m.commitInEngine(x.t)
		}
		x.answer(false)
	}
	m.release()
}

// recoverAsReplica is crash recovery with --init-rpl-role=SLAVE. It truncates the transactions that the engine
// had not made durable, whether or not they were acknowledged.
func (f *mariadb) recoverAsReplica() error {
	m := f.m
	at := len(m.binlog)
	for at > m.lastFile && m.rows[m.binlog[at-1].key] == nil {
		at--
	}
	if !m.inUse || slices.ContainsFunc(m.binlog[at:], (*Txn).irreversible) {
		return errUnsafeTruncation
	}
	m.cutAt(at)
	f.recount()
	return nil
}

// checkOneHistory checks that a server writes under a server_id only if it has all earlier transactions of that
// server_id. Otherwise one GTID can get two contents, and positions claim transactions that a server lacks.
func (f *mariadb) checkOneHistory(t *Txn) {
	m, w := f.m, f.m.w
	if prev := w.lastWritten[m.uuid]; prev != nil && !w.actualLossOnly && m.logged[prev.key] != prev && m.rows[prev.key] != prev {
		w.violate("S5, latent: %s writes %s, and lacks %s (%s) of the same server_id", m.node, t.key, prev.key, prev.Body)
	}
	w.lastWritten[m.uuid] = t
}

// checkOrder checks that a transaction is applied to the same contents on which it was written.
func (f *mariadb) checkOrder(t *Txn) {
	if last := f.last(); last != t.after {
		f.m.w.violate("S5: %s applies %s after %s, but it was written after %s", f.m.node, t, last, t.after)
	}
}
