// This file keeps a doubt about a node's data alive through its rebuild.
//
// Only a comparison or a copy of the primary ends a doubt. Whatever may have made one replica differ, such as a statement
// or a write without the binary log, may have done the same to the replica that it is rebuilt from.

package rebuild

import (
	"time"

	"ha/mysqlctl/datadir"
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

// isMarked reports whether the data directory has either of the marks that ask for a comparison.
func (rb *Rebuilder) isMarked() bool {
	_, unverified := datadir.ReadUnverified(rb.place.DataDir)
	_, suspected := datadir.ReadSuspicion(rb.place.DataDir)
	return unverified || suspected
}

// ObserveMarks is called with the server's UUID after each poll. It remembers that the data are marked until the same
// server is seen without a mark, because an operator who empties the directory removes the marks too.
func (rb *Rebuilder) ObserveMarks(uuid string) {
	marked := rb.isMarked()
	rb.mu.Lock()
	defer rb.mu.Unlock()
	switch {
	case marked:
		rb.markedServer = uuid
	case uuid == rb.markedServer:
		rb.markedServer = ""
	}
}

// NoteReplay records that an empty server is about to be filled from the binary logs, which may lack rows.
func (rb *Rebuilder) NoteReplay() error {
	return datadir.Suspect(rb.place.DataDir, "it was filled from the binary logs, and not from a copy", time.Now())
}

// passDoubt marks a replica's copy as unverified if the old data are in doubt.
func (rb *Rebuilder) passDoubt() error {
	doubted := rb.noteDoubt() || rb.isMarked()
	rb.mu.Lock()
	doubted = doubted || rb.markedServer != ""
	fromPrimary := rb.fromPrimary
	rb.mu.Unlock()
	if !doubted || fromPrimary {
		return nil
	}
	const why = "its old data were in doubt, and the replica that it was rebuilt from may have the same rows"
	_, err := datadir.MarkUnverified(rb.place.WorkDir(".new"), datadir.Copied, why)
	return err
}

// markOldData marks old data that are both in doubt and to be kept, as are those that differ from the primary's. They may be
// the only correct ones, but only the cluster's state says so. With the mark they are reported, and outlive later rebuilds.
func (rb *Rebuilder) markOldData(keep bool) error {
	if !keep || !rb.noteDoubt() {
		return nil
	}
	return datadir.Distrust(rb.place.DataDir, "they may have rows that the primary lacks")
}

// forgetDoubt is called once the copy is in use.
func (rb *Rebuilder) forgetDoubt() {
	rb.mu.Lock()
	defer rb.mu.Unlock()
	rb.doubted = false
	rb.markedServer = ""
}
