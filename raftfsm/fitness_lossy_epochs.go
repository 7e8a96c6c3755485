// This file decides whether a former primary may hold the only copy of confirmed commits.

package raftfsm

import (
	"slices"

	"ha/mysqlctl/gtid"
)

// lossySince reports whether a server was the primary before, and whether commits that it confirmed to clients may
// be missing on the current primary. That is possible if its epoch was asynchronous, or if that epoch or a later
// one ended with data loss.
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

// lossyEpoch reports whether a former primary may hold the only copy of commits that it confirmed to clients.
func (d *judge) lossyEpoch(uuid string) bool {
	_, lossy := d.lossySince(uuid)
	return lossy
}

// mayBeAcknowledged reports whether any of these errant transactions may have been confirmed to a client, because
// it originated on a former primary whose commits may have been lost.
func (d *judge) mayBeAcknowledged(errant gtid.Set) bool {
	return slices.ContainsFunc(errant.UUIDs(), d.lossyEpoch)
}

// MayBeAcknowledged reports whether any of these errant transactions originated on a former primary whose confirmed
// commits may have been lost.
func MayBeAcknowledged(s *State, v *View, errant gtid.Set) bool {
	return newJudge(s, v).mayBeAcknowledged(errant)
}

// hadLoss reports whether an earlier failover may have lost rows, which then exist only on the members it left out.
func (d *judge) hadLoss() bool {
	return d.s.LossForgotten || slices.ContainsFunc(d.s.History, func(r EpochRecord) bool { return r.Lossy })
}
