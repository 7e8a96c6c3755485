package sim

import "ha/raftfsm"

// Rows that predate the founder's binary log have no GTID. A member that replays all logs gets the same GTID
// set as the others, but not these rows. Only a clone has them.

// checkOlder checks S2 for those rows: no member acknowledges or becomes the primary without them.
func (w *World) checkOlder(m *Mysqld, does string) {
	if w.older && !m.older {
		w.violate("S2: %s %s without the rows that are in no log", m.node, does)
	}
}

// noSchemas reports whether only no-op transactions were written.
func (m *Mysqld) noSchemas() bool {
	for _, t := range m.rows {
		if t.Body != noOpBody {
			return false
		}
	}
	return len(m.bare) == 0
}

// checkPromoted checks that a new primary has the rows that predate the binary log.
func (w *World) checkPromoted(c raftfsm.Command) {
	m := w.mysqld(w.machine.State.Primary)
	if c.Lossy && !m.older { // an operator accepted the loss
		w.older = false
	}
	w.checkOlder(m, "is the primary")
}
