package observer

import (
	"ha/mysqlctl/flavor"
	"ha/raftfsm"
)

// classifyErrors adds to a report the cause of its startup error and of its I/O thread's error.
func classifyErrors(r *raftfsm.Report) {
	if e := r.StartError; e != nil {
		cause, subject := flavor.StartCause(e.Text)
		e.Class = raftfsm.ErrorClass(cause)
		e.Subject = subject
	}
	c := r.Replica
	if c == nil {
		return
	}
	if c.IOErrno != 0 || c.IOError != "" {
		cause, detail := flavor.ReceiveCause(flavor.ReplicaError{Number: c.IOErrno, Text: c.IOError})
		c.IOClass, c.IODetail = raftfsm.ErrorClass(cause), raftfsm.ErrorClass(detail)
	}
}

// applierErrorClass returns the cause of an SQL thread's error, or "" if it has none.
func applierErrorClass(e flavor.ReplicaError) raftfsm.ErrorClass {
	if e.Text == "" {
		return ""
	}
	return raftfsm.ErrorClass(flavor.ApplyCause(e))
}
