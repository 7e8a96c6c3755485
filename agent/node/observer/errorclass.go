package observer

import (
	"ha/mysqlctl/flavor"
	"ha/raftfsm"
)

// classifyErrors adds to a report the cause of each of its startup, I/O thread and SQL thread errors.
func classifyErrors(r *raftfsm.Report) {
	if e := r.StartError; e != nil {
		cause, subject := flavor.StartCause(e.Text)
		e.Class, e.Subject = raftfsm.ErrorClass(cause), subject
	}
	c := r.Replica
	if c == nil {
		return
	}
	if c.IOErrno != 0 || c.IOError != "" {
		cause, detail := flavor.ReceiveCause(flavor.ReplicaError{Number: c.IOErrno, Text: c.IOError})
		c.IOClass, c.IODetail = raftfsm.ErrorClass(cause), raftfsm.ErrorClass(detail)
	}
	if c.SQLError != "" {
		c.SQLClass = raftfsm.ErrorClass(flavor.ApplyCause(c.SQLError))
	}
}
