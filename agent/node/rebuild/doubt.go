// This file keeps a doubt about a node's data alive through its rebuild.
//
// Only a comparison or a copy of the primary ends a doubt. Whatever may have made one replica differ, such as a statement
// or a write without the binary log, may have done the same to the replica that it is rebuilt from.

package rebuild

import (
	"os"
	"time"

	"ha/internal/statefile"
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

// ObserveMarks is called with the server's UUID after each poll. An operator who empties the data directory removes its
// marks too, so the agent's own directory records them until [Rebuilder.NoteVerified] is called.
func (rb *Rebuilder) ObserveMarks(uuid string) {
	rb.recording.Lock()
	defer rb.recording.Unlock()
	record := rb.doubtedData()
	server, _ := record.Mark()
	recorded := server == uuid || server == deletedServer // the poll may have begun before the deletion
	if recorded || !rb.isMarked() {
		return
	}
	if err := record.Write([]byte(uuid + "\n")); err != nil {
		rb.log.Debug("cannot record that the data are in doubt", "err", err) // the next poll tries again
	}
}

// NoteVerified ends the record of [Rebuilder.ObserveMarks]. Call it after the marks of data that were found right are removed.
func (rb *Rebuilder) NoteVerified() {
	rb.recording.Lock()
	defer rb.recording.Unlock()
	record := rb.doubtedData()
	if server, _ := record.Mark(); server != deletedServer && !rb.isMarked() {
		_ = os.Remove(record.String()) // otherwise the next copy is compared too
	}
}

// deletedServer takes the place of the UUID in statefile.DoubtedData once a rebuild has deleted the data.
const deletedServer = "deleted"

// keepDoubt records a doubt about data that a rebuild is about to delete, so that only a copy ends it.
func (rb *Rebuilder) keepDoubt() {
	rb.recording.Lock()
	defer rb.recording.Unlock()
	if !rb.inDoubt() {
		return
	}
	if err := rb.doubtedData().Write([]byte(deletedServer + "\n")); err != nil {
		rb.log.Warn("cannot record that the data were in doubt: run `ha verify --data` after the rebuild", "err", err)
	}
}

// inDoubt reports whether anything speaks against the node's data, or against earlier ones that no copy has replaced.
func (rb *Rebuilder) inDoubt() bool {
	return rb.noteDoubt() || rb.isMarked() || rb.doubtedData().Marked()
}

func (rb *Rebuilder) doubtedData() statefile.Path { return statefile.DoubtedData.In(rb.cfg.AgentDir) }

// NoteReplay records that an empty server is about to be filled from the binary logs, which may lack rows.
func (rb *Rebuilder) NoteReplay() error {
	return datadir.Suspect(rb.place.DataDir, "it was filled from the binary logs, and not from a copy", time.Now())
}

// passDoubt marks a replica's copy as unverified if the old data are in doubt.
func (rb *Rebuilder) passDoubt() error {
	doubted := rb.inDoubt()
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
	_ = os.Remove(rb.doubtedData().String()) // otherwise the next copy is compared too
	rb.mu.Lock()
	defer rb.mu.Unlock()
	rb.doubted = false
}
