// This file records why a replica's rows may differ from its source's. Unlike unverified data, such data are still used
// if no others can be. The record stays with the data until a comparison finds them equal.

package datadir

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"time"

	"ha/internal/statefile"
)

// Suspicion is the record of a reason to compare the data.
type Suspicion struct {
	Why  string    // the first reason, such as "its replication had stopped"
	seen time.Time // when a reason was last seen
}

// Before reports whether all reasons were seen before t.
func (s Suspicion) Before(t time.Time) bool { return s.seen.Before(t) }

// Suspect records a reason. The text of an earlier one is kept.
func Suspect(dir, why string, at time.Time) error {
	changing.Lock()
	defer changing.Unlock()
	file := statefile.Suspect.In(dir)
	if !file.Marked() {
		err := file.Write([]byte(why + "\n"))
		if err != nil && file.Write(nil) != nil { // a full disk usually has room for an empty file
			return err
		}
	}
	return os.Chtimes(file.String(), at, at)
}

// ReadSuspicion returns the record, and reports whether there is one.
func ReadSuspicion(dir string) (s Suspicion, found bool) {
	file := statefile.Suspect.In(dir)
	why, found := file.Mark()
	if !found {
		return Suspicion{}, false
	}
	s.Why = cmp.Or(why, "the reason was not saved")
	if info, err := os.Stat(file.String()); err == nil {
		s.seen = info.ModTime()
	}
	return s, true
}

// ForgetSuspicion removes the record, unless a reason was seen after the caller had read it and examined the data.
func ForgetSuspicion(dir string, examined Suspicion) error {
	changing.Lock()
	defer changing.Unlock()
	if now, found := ReadSuspicion(dir); found && !now.seen.Equal(examined.seen) {
		return ErrMarkedAgain
	}
	if err := os.Remove(statefile.Suspect.In(dir).String()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
