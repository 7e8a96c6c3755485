// This file records the final position of a primary that its agent has stopped cleanly (R12).

package raftfsm

import "ha/mysqlctl/gtid"

// levelFinal is the first feature level at which the state can hold a primary's final position.
const levelFinal = 4

// FinalPosition is the position of a primary that has become read-only with no commit waiting, and has given up its lease.
type FinalPosition struct {
	Epoch    uint64   `json:"epoch"`
	Executed gtid.Set `json:"executed"`
}

// AwaitsFinal reports whether the state could record the final position of the epoch's primary, and has not yet. It
// cannot while an order may still make that server writable: during its promotion, or if a switchover is given up.
func (s *State) AwaitsFinal(epoch uint64) bool {
	return s.At(levelFinal) && epoch == s.Epoch && s.Final == nil && s.Request == nil &&
		(s.Phase == PhaseSettled || s.Phase == PhaseRevoke)
}

// recordFinal commits the final position in the primary's report, and reports whether it did.
func (d *decider) recordFinal() bool {
	r := d.v.Node(d.s.Primary).Report
	if r == nil || r.Final == nil || !d.s.AwaitsFinal(r.Final.Epoch) {
		return false
	}
	if d.s.Phase == PhaseRevoke {
		d.commit(Command{Kind: CmdFinal, Epoch: d.s.Epoch, Floor: r.Final.Executed})
		return true
	}
	if d.s.Policy.Paused {
		return false
	}
	d.revoke(fenced(d.name(d.s.Primary)))
	return true
}

// setFinal stores a final position. The epoch is being closed, so its primary gets no further lease, and the promotion
// that ends the epoch withdraws the record.
func (s mutation) setFinal(c Command) string {
	if s.Phase != PhaseRevoke || !s.AwaitsFinal(c.Epoch) {
		return "the epoch is not being closed by a failover"
	}
	s.Final = &c.Floor
	return ""
}
