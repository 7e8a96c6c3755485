// This file has a copy compared if the cause of its rebuild may apply to the donor too.

package rebuild

import "ha/mysqlctl/datadir"

// copyDoubt says whether a copy may have the wrong rows that it is to replace. Whatever made one replica differ from the
// primary, such as a statement or a write without the binary log, may have done the same to the others.
type copyDoubt struct {
	fromReplica bool // the donor is not the primary
	differed    bool // the old data were found to differ, or were such a copy themselves
}

// noteOldMark reads the mark of the old data, before they are replaced or removed.
func (rb *Rebuilder) noteOldMark() copyDoubt {
	mark, _ := datadir.ReadUnverified(rb.place.DataDir)
	rb.mu.Lock()
	defer rb.mu.Unlock()
	if mark.Difference != "" || mark.Has(datadir.Copied) {
		rb.doubt.differed = true
	}
	return rb.doubt
}

// passDoubt marks the copy as unverified, if it is in doubt.
func (rb *Rebuilder) passDoubt() error {
	if doubt := rb.noteOldMark(); !doubt.differed || !doubt.fromReplica {
		return nil
	}
	const why = "its old data differed from the primary's, and the replica that it was rebuilt from may differ too"
	_, err := datadir.MarkUnverified(rb.place.WorkDir(".new"), datadir.Copied, why)
	return err
}
