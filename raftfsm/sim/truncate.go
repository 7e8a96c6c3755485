package sim

import (
	"errors"
	"slices"

	"ha/mysqlctl/gtid"
)

var errUnsafeTruncation = errors.New("unsafe to truncate the binary log")

// truncateTail models R9: it removes the transactions that keep lacks from the last binary log, and gives the
// server a new server_uuid. Whatever the engine has committed of them stays.
func (m *Mysqld) truncateTail(keep gtid.Set) error {
	at := slices.IndexFunc(m.binlog, func(t *Txn) bool { return !keep.Contains(t.set) })
	switch {
	case at < 0:
		return nil
	case m.up || m.starting || at < m.lastFile || !m.inUse:
		return errUnsafeTruncation
	}
	for _, t := range m.binlog[at:] {
		if keep.Contains(t.set) || t.irreversible() && (t.Body == noOpBody || !m.w.Mutant("cut-lasting")) {
			return errUnsafeTruncation
		}
	}
	m.cutAt(at)
	if !m.w.Mutant("cut-without-new-uuid") {
		m.uuid = m.w.newUUID(m.node)
	}
	m.free = 1
	return nil
}

// irreversible reports whether recovery cannot roll the transaction back.
func (t *Txn) irreversible() bool { return t.Body == noOpBody || t.nonTransactional }

// cutAt removes the end of the binary log, and checks that it was not the last copy of any row.
func (m *Mysqld) cutAt(at int) {
	m.w.tracef("  %d transactions are truncated from the binlog of %s", len(m.binlog)-at, m.node)
	for _, r := range m.w.rows {
		if slices.Contains(m.binlog[at:], r.t) && m.rows[r.t.key] == nil {
			m.w.checkLastCopy(m, r)
		}
	}
	for _, t := range m.binlog[at:] {
		delete(m.logged, t.key)
		m.loggedS = m.loggedS.Minus(t.set)
	}
	m.binlog = slices.Clone(m.binlog[:at])
}
