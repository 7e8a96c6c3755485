package observer

import (
	"ha/mysqlctl"
)

// ForgetApplierError stops reporting the applier's last error, once the agent has removed its cause.
func (o *Observer) ForgetApplierError() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.applierErr = applierError{}
	if o.status.Replica != nil {
		c := *o.status.Replica
		c.SQLError = mysqlctl.ReplicaError{}
		o.status.Replica = &c
	}
}
