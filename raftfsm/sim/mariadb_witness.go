package sim

import (
	"slices"

	"ha/raftfsm"
)

// mariadbWitness is the flavorModel of a witness that keeps MariaDB's log. As with MySQL, it has a UUID that is no
// server_id, and no relay log. Only the protocol differs.
type mariadbWitness struct{ mysql }

// resumeAt asks for what follows the log's last GTID, which the source must have executed.
func (f mariadbWitness) resumeAt(src *Mysqld) (next int, ok bool) {
	latest := f.m.executed.Latest()
	if len(latest) == 0 {
		return 0, true
	}
	executed, _ := src.flavor.position()
	return src.indexAfter(latest[0].Number), executed.Has(latest[0].Parts())
}

func (mariadbWitness) receive(t *Txn) bool {
	t.sent = true
	return true
}

func (mariadbWitness) describe(r *raftfsm.Report) { r.Flavor, r.Examined = raftfsm.Flavor{}, nil }

// indexAfter returns where in the binary log the transactions after a sequence number begin.
func (m *Mysqld) indexAfter(number uint64) int {
	for at, t := range slices.Backward(m.binlog) {
		if t.number() <= number {
			return at + 1
		}
	}
	return 0
}

// serveAfter returns where a witness begins to send to a MariaDB replica whose last transaction is pos. It refuses only
// a replica that has another transaction under a number in its log.
func (m *Mysqld) serveAfter(pos *Txn) (next int, ok bool) {
	next = m.indexAfter(pos.number())
	return next, m.executed.Contains(pos.set) || next == len(m.binlog) && (next == 0 || m.binlog[next-1].number() < pos.number())
}
