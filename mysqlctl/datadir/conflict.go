// This file records that a server's applier has met data that may differ from its source's. The record stays with the
// data, because neither a restart nor a skipped transaction shows that the other rows are equal.

package datadir

import (
	"fmt"
	"time"

	"ha/internal/statefile"
)

// NoteConflict records the number of an applier error, unless an earlier one is recorded.
func NoteConflict(dir string, number int, at time.Time) error {
	file := statefile.Conflict.In(dir)
	if file.Marked() {
		return nil
	}
	return file.Write(fmt.Appendf(nil, "error %d at %s\n", number, at.UTC().Format(time.RFC3339)))
}

// ReadConflict describes the recorded error, and reports whether there is one.
func ReadConflict(dir string) (string, bool) { return statefile.Conflict.In(dir).Mark() }
