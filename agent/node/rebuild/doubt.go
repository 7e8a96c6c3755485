// This file keeps a doubt about a node's data alive through its rebuild.
//
// Only a comparison or a copy of the primary ends a doubt. Whatever may have made one replica differ, such as a statement
// or a write without the binary log, may have done the same to the replica that it is rebuilt from.

package rebuild

import (
	"ha/mysqlctl/datadir"
	"ha/raftfsm"
)

// noteDoubt remembers whether the old data are in doubt, here or in the cluster's state, and returns that. Call it before
// they are replaced or removed. The doubt outlives a rebuild that fails, which may have removed the mark.
func (rb *Rebuilder) noteDoubt() bool {
	_, marked := datadir.ReadUnverified(rb.place.DataDir)
	hasGap := rb.cfg.HasGap != nil && rb.cfg.HasGap()
	rb.mu.Lock()
	defer rb.mu.Unlock()
	rb.doubted = rb.doubted || marked || hasGap
	return rb.doubted
}

// noteConflict remembers whether the applier has stopped at rows or tables that differ. Call it while mysqld still runs.
func (rb *Rebuilder) noteConflict() {
	report := rb.cfg.LastReport()
	rb.mu.Lock()
	defer rb.mu.Unlock()
	rb.conflicted = rb.conflicted || raftfsm.ApplierFoundDifference(&report)
}

// passDoubt marks a replica's copy as unverified if the old data are in doubt.
func (rb *Rebuilder) passDoubt() error {
	doubted := rb.noteDoubt()
	rb.mu.Lock()
	fromPrimary := rb.fromPrimary
	rb.mu.Unlock()
	if !doubted || fromPrimary {
		return nil
	}
	const why = "its old data were in doubt, and the replica that it was rebuilt from may have the same rows"
	_, err := datadir.MarkUnverified(rb.place.WorkDir(".new"), datadir.Copied, why)
	return err
}

// markOldData marks old data that differ from the primary's, as the applier or the cluster's state says. They may be the
// only correct ones. With the mark they are reported, and outlive later rebuilds.
func (rb *Rebuilder) markOldData(keep bool) error {
	rb.mu.Lock()
	conflicted := rb.conflicted
	rb.mu.Unlock()
	switch {
	case conflicted:
		return datadir.Distrust(rb.place.DataDir, "replication stopped at rows or tables that differ, so they may have rows that the primary lacks")
	case keep && rb.noteDoubt():
		return datadir.Distrust(rb.place.DataDir, "they may have rows that the primary lacks")
	}
	return nil
}

// forgetDoubt is called once the copy is in use.
func (rb *Rebuilder) forgetDoubt() {
	rb.mu.Lock()
	defer rb.mu.Unlock()
	rb.doubted = false
	rb.conflicted = false
}
