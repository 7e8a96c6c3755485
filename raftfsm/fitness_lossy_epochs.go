package raftfsm

import (
	"slices"

	"ha/mysqlctl/gtid"
)

// lossySince reports whether a server was the primary before, and whether rows of that epoch that the current
// primary lacks may have been acknowledged. They may if the epoch was async, or if it or any later epoch
// ended with data loss, which can also lose rows of earlier epochs.
func (d *judge) lossySince(uuid string) (wasPrimary, lossy bool) {
	for _, r := range slices.Backward(d.s.History) {
		if r.Epoch == d.s.Epoch {
			continue
		}
		lossy = lossy || r.Lossy
		if r.UUID == uuid {
			return true, lossy || r.Async
		}
	}
	// The server's epoch may have been dropped from the history.
	return false, len(d.s.History) == maxHistory && (lossy || d.s.LossForgotten)
}

// lossyEpoch reports whether a server's last epoch as the primary may have acknowledged rows that no other
// member has.
func (d *judge) lossyEpoch(uuid string) bool {
	_, lossy := d.lossySince(uuid)
	return lossy
}

// mayBeAcknowledged reports whether any of these transactions come from a server whose last epoch as the
// primary may have acknowledged rows that no other member has.
func (d *judge) mayBeAcknowledged(errant gtid.Set) bool {
	return slices.ContainsFunc(errant.UUIDs(), d.lossyEpoch)
}

// hadLoss reports whether rows of an earlier epoch may exist only on members that were unreachable when it
// ended.
func (d *judge) hadLoss() bool {
	return d.s.LossForgotten || slices.ContainsFunc(d.s.History, func(r EpochRecord) bool { return r.Lossy })
}
