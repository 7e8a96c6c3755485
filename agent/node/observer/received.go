// This file remembers what an acker has received, so that a failover notices a relay log that was discarded by hand.

package observer

import (
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// receivedSoFar remembers what mysqld has received in this epoch while it was acknowledging. An operator can make
// mysqld discard its relay log, with RESET REPLICA or on MariaDB with STOP SLAVE and START SLAVE. The server then
// has no trace of the transactions that it has acknowledged.
type receivedSoFar struct {
	epoch  uint64
	server string
	source string // the UUID of the source to which mysqld has been connected in this epoch
	set    gtid.Set
}

// add records the result of a poll. A new epoch starts again, because its floor has all that was acknowledged before.
func (r *receivedSoFar) add(epoch uint64, st mysqlctl.Status) {
	if r.epoch != epoch || r.server != st.ServerUUID {
		*r = receivedSoFar{epoch: epoch, server: st.ServerUUID}
	}
	if c := st.Replica; c != nil && c.IOState == "Yes" {
		r.source = c.SourceUUID
	}
	if r.source != "" && st.ReplicaAckWanted && !st.Executed.Contains(st.Received) {
		r.set = r.set.Union(st.Received.Only(r.source))
	}
}

// lostBy returns the remembered transactions if a server at pos lacks any of them.
func (r *receivedSoFar) lostBy(epoch uint64, pos mysqlctl.Position) gtid.Set {
	if r.epoch != epoch || r.server != pos.ServerUUID || pos.All().Contains(r.set) {
		return gtid.Set{}
	}
	return r.set
}

// OnceReceived returns what mysqld has received in an epoch while it was acknowledging, if pos lacks any of that.
// Otherwise it returns the empty set.
func (o *Observer) OnceReceived(epoch uint64, pos mysqlctl.Position) gtid.Set {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.received.lostBy(epoch, pos)
}
