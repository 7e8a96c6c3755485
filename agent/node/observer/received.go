package observer

import (
	"ha/mysqlctl"
	"ha/mysqlctl/gtid"
)

// OnceReceived returns what mysqld has received in an epoch while it was acknowledging, if pos lacks any of that.
// incomplete means that it may have acknowledged and lost more.
func (o *Observer) OnceReceived(epoch uint64, pos mysqlctl.Position) (set gtid.Set, incomplete bool) {
	o.mu.Lock()
	changes := o.run + o.changes
	o.mu.Unlock()
	return o.cfg.Received.Lost(epoch, changes, pos)
}
