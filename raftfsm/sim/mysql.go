package sim

import (
	"fmt"

	"ha/internal/coded"
	"ha/mysqlctl/gtid"
	"ha/raftfsm"
)

// mysql is the flavorModel of MySQL.
type mysql struct{ m *Mysqld }

func (f mysql) newUUID() string { return f.m.w.newUUID(f.m.node) }

// nextGTID returns the lowest unused number of the server's UUID.
func (f mysql) nextGTID() string {
	for m := f.m; ; m.free++ {
		if key := fmt.Sprintf("%s:%d", m.uuid, m.free); m.logged[key] == nil && m.rows[key] == nil {
			return key
		}
	}
}

func (mysql) logging(*Txn) {}

func (mysql) exited(bool) {}

// killQuery does nothing, because the commit keeps waiting.
func (mysql) killQuery() {}

func (mysql) releasesAtShutdown() bool { return true }

func (mysql) fillsGaps() bool { return true }

func (mysql) waitFor(k int) int { return k }

func (mysql) startingThread() {}

// resumeAt returns the start of the log, because the source skips each transaction that the replica has.
func (f mysql) resumeAt(src *Mysqld) (next int, ok bool) {
	return 0, src.loggedS.Union(src.executed).Contains(f.m.position().Only(src.uuid))
}

func (f mysql) receive(t *Txn) bool { return f.m.rows[t.key] == nil && !f.m.received.Contains(t.set) }

func (f mysql) applierError() string { return f.m.injectedError() }

func (f mysql) position() (executed, received gtid.Set) { return f.m.executed, f.m.received }

func (mysql) describe(r *raftfsm.Report) { r.Version = "9.7.4" }

func (mysql) beforeStart() {}

func (f mysql) truncate(keep gtid.Set) error { return f.m.truncateTail(keep) }

func (mysql) copied(*Mysqld, string) {}

// unblockReadOnly does nothing, because killing a session does not end its wait for an acknowledgement.
func (mysql) unblockReadOnly() {}

func (mysql) stopReceiver(_ *task, then func()) { then() }

func (f mysql) restartReceiver() {
	f.m.stopIO()
	f.m.startIO()
}

func (f mysql) applyRelayLog() { f.m.sql = true }

// repoint keeps the applier running, so that CHANGE REPLICATION SOURCE keeps the relay log.
func (f mysql) repoint(t *task, source raftfsm.NodeID, ack bool, then func()) {
	m := f.m
	if m.channel == "" {
		m.relay, m.received = nil, gtid.Set{}
		m.channel, m.source = source, ""
	} else {
		m.stopIO()
		m.flag, m.sql = false, !m.w.Mutant("both-threads-stopped")
	}
	t.later(func() {
		if !m.usable() {
			t.fail(coded.CodeFailed, "mysqld died")
			return
		}
		m.stopIO()
		m.flag = ack
		if m.channel != source {
			m.change(source)
		}
		m.sql = true
		m.startIO()
		then()
	})
}

func (f mysql) fetchFrom(_ *task, source raftfsm.NodeID, then func()) {
	m := f.m
	m.stopIO()
	m.flag, m.sql = false, true
	m.change(source)
	m.startIO()
	then()
}
