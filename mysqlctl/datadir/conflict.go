// This file records that a server's applier has met data that may differ from its source's. The record stays with the
// data until a comparison finds them equal, because neither a restart nor a skipped transaction shows that.

package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"ha/internal/statefile"
)

// Conflict is the record of an applier error that may have come from differing data.
type Conflict struct {
	Text string    // the first error
	seen time.Time // when an error was last seen
}

// NoteConflict records an applier error. The text of an earlier one is kept.
func NoteConflict(dir string, number int, at time.Time) error {
	changing.Lock()
	defer changing.Unlock()
	file := statefile.Conflict.In(dir)
	if !file.Marked() {
		err := file.Write(fmt.Appendf(nil, "error %d at %s\n", number, at.UTC().Format(time.RFC3339)))
		if err != nil && file.Write(nil) != nil { // a full disk usually has room for an empty file
			return err
		}
	}
	return os.Chtimes(file.String(), at, at)
}

// ReadConflict returns the recorded error, and reports whether there is one.
func ReadConflict(dir string) (c Conflict, found bool) {
	file := statefile.Conflict.In(dir)
	text, found := file.Mark()
	if !found {
		return Conflict{}, false
	}
	c.Text = cmp.Or(text, "the error was not saved")
	if info, err := os.Stat(file.String()); err == nil {
		c.seen = info.ModTime()
	}
	return c, true
}

// ForgetConflict removes the record, unless an error was seen after the caller had read it and examined the data.
func ForgetConflict(dir string, examined Conflict) error {
	changing.Lock()
	defer changing.Unlock()
	if now, found := ReadConflict(dir); found && !now.seen.Equal(examined.seen) {
		return ErrMarkedAgain
	}
	if err := os.Remove(statefile.Conflict.In(dir).String()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
