package sim

import "ha/raftfsm"

// Rows that are older than the founder's binary log are in no GTID: who replays all logs has
// the same set as the others, and not these rows. Only copies have them.

// checkOlder is S2 for them: nobody acknowledges or reigns without them.
func (w *World) checkOlder(m *Mysqld, does string) {
	if w.older && !m.older {
		w.violate("S2: %s %s without the rows that are in no log", m.node, does)
	}
}

// noSchemas says that nothing was written but what changes no row.
func (m *Mysqld) noSchemas() bool {
	for _, t := range m.rows {
		if t.Body != voidBody {
			return false
		}
	}
	return len(m.bare) == 0
}

// checkReign looks at who was promoted.
func (w *World) checkReign(c raftfsm.Command) {
	m := w.mysqld(w.machine.State.Primary)
	if c.Lossy && !m.older { // a person accepted that
		w.older = false
	}
	w.checkOlder(m, "reigns")
}
