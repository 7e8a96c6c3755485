// This file owns the mark of a data directory whose rows may differ from the primary's although the GTID sets are equal.

package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/internal/fsutil"
	"ha/internal/statefile"
)

// Kind is the kind of a reason for the mark. Decisions depend on it, and never on a reason's text.
type Kind string

// The kinds of reasons.
const (
	Other         Kind = "other"
	Skipped       Kind = "skipped"        // an operator has made the replica skip transactions
	PartlyApplied Kind = "partly_applied" // the applier was cut off in a change that it cannot roll back
	Unrecorded    Kind = "unrecorded"     // a change may have been applied without its GTID
	Copied        Kind = "copied"         // the data replace some that were in doubt, and come from a replica
	Truncating    Kind = "truncating"     // mysqld is truncating its binary log, or was interrupted in that
)

// Reason is one reason for the mark.
type Reason struct {
	Kind Kind   `json:"kind"`
	Text string `json:"text"`
}

// Unverified is the contents of the mark. A later reason never replaces an earlier one.
type Unverified struct {
	Format  int      `json:"format"`
	Reasons []Reason `json:"reasons"`
	// Difference is what a comparison has found, and Open is why the last one has settled nothing.
	Difference string `json:"difference,omitempty"`
	Open       string `json:"open,omitempty"`
	// Written is when the mark was last written. It is zero if there is none.
	Written time.Time `json:"-"`
}

const (
	unverifiedFormat = 2 // format 1 is a sentence
	reasonsOfAKind   = 3 // keeps the status readable
	reasonSeparator  = "; "
	openSeparator    = "; still open: "
)

// changing is held while a mark is read and written again.
var changing sync.Mutex

// ReadUnverified returns the mark of dir. A mark that cannot be read counts, with the error as its reason.
func ReadUnverified(dir string) (u Unverified, marked bool) {
	file := statefile.Unverified.In(dir)
	info, statErr := os.Stat(file.String()) // first, so that the contents are at least as new
	text, marked := file.Mark()
	if !marked {
		return Unverified{}, false
	}
	if json.Unmarshal([]byte(text), &u) != nil || u.Format != unverifiedFormat {
		u = parseSentence(text)
	}
	if statErr == nil {
		u.Written = info.ModTime()
	}
	return u, true
}

// parseSentence reads format 1, and whatever else is in the file. It knows the wording of the releases up to 0.4.0.
func parseSentence(text string) (u Unverified) {
	text, u.Open, _ = strings.Cut(cmp.Or(text, "the reason was not saved"), openSeparator)
	for part := range strings.SplitSeq(text, reasonSeparator) {
		kind := Other
		switch {
		case strings.HasPrefix(part, "it may have skipped transactions, because someone has "):
			kind = Skipped
		case strings.Contains(part, "it may have applied only a part of a change to a nontransactional table"):
			kind = PartlyApplied
		case strings.Contains(part, "it may have applied a change without recording its GTID"):
			kind = Unrecorded
		}
		u.Reasons = append(u.Reasons, Reason{kind, part})
	}
	return u
}

// Texts returns the texts of the reasons of one kind.
func (u Unverified) Texts(kind Kind) (texts []string) {
	for _, r := range u.Reasons {
		if r.Kind == kind {
			texts = append(texts, r.Text)
		}
	}
	return texts
}

// Has reports whether there is a reason of a kind.
func (u Unverified) Has(kind Kind) bool { return len(u.Texts(kind)) > 0 }

// String explains the mark to an operator. A difference that was found says more than the reasons to look for one.
func (u Unverified) String() string {
	var texts []string
	for _, r := range u.Reasons {
		texts = append(texts, r.Text)
	}
	text := cmp.Or(u.Difference, strings.Join(texts, reasonSeparator))
	if u.Open != "" {
		text += openSeparator + u.Open
	}
	return text
}

// MarkUnverified makes the agent compare the data in dir with the primary's before it trusts them. It reports whether the
// reason is a new one. The mark is written in any case, because a running comparison does not cover this call. It survives
// a power loss if the error is nil.
func MarkUnverified(dir string, kind Kind, why string) (added bool, err error) {
	changing.Lock()
	defer changing.Unlock()
	u, _ := ReadUnverified(dir)
	known := u.Texts(kind)
	added = len(known) < reasonsOfAKind && !slices.Contains(known, why)
	if added {
		u.Reasons = append(u.Reasons, Reason{kind, why})
	}
	return added, u.write(dir)
}

// Distrust is like [MarkUnverified] for a reason of the kind Other.
func Distrust(dir, why string) error {
	_, err := MarkUnverified(dir, Other, why)
	return err
}

// NoteDifference marks the data as unverified because a comparison has found a difference.
func NoteDifference(dir, difference string) error {
	changing.Lock()
	defer changing.Unlock()
	u, _ := ReadUnverified(dir)
	u.Difference = difference
	u.Open = ""
	return u.write(dir)
}

// NoteOpen adds to an existing mark why the last comparison has not settled it.
func NoteOpen(dir, why string) error {
	changing.Lock()
	defer changing.Unlock()
	u, marked := ReadUnverified(dir)
	if !marked {
		return nil
	}
	u.Open = why
	return u.write(dir)
}

// Withdraw takes the reasons of one kind back. It removes the mark if nothing else is left in it.
func Withdraw(dir string, kind Kind) error {
	changing.Lock()
	defer changing.Unlock()
	u, _ := ReadUnverified(dir)
	if !u.Has(kind) {
		return nil
	}
	u.Reasons = slices.DeleteFunc(u.Reasons, func(r Reason) bool { return r.Kind == kind })
	if len(u.Reasons) > 0 || u.Difference != "" {
		return u.write(dir)
	}
	return removeMark(dir)
}

// ErrMarkedAgain means that the mark was written after the caller had read it.
var ErrMarkedAgain = errors.New("the data were marked as unverified again meanwhile")

// Trust removes the mark, if that is still the one which the caller read before it examined the data.
func Trust(dir string, seen Unverified) error {
	changing.Lock()
	defer changing.Unlock()
	if now, marked := ReadUnverified(dir); marked && !now.Written.Equal(seen.Written) {
		return ErrMarkedAgain
	}
	return removeMark(dir)
}

func removeMark(dir string) error {
	if err := os.Remove(statefile.Unverified.In(dir).String()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (u Unverified) write(dir string) error {
	u.Format = unverifiedFormat
	file := statefile.Unverified.In(dir)
	err := file.WriteJSON(u)
	if err == nil {
		return nil
	}
	if !fsutil.Exists(file.String()) {
		_ = file.Write(nil) // a full disk usually has room for a mark without a reason
	}
	return fmt.Errorf("mark the data as unverified: %w", err)
}

// DropDamaged removes a state file that could not be read because of cause. It first marks the data as unverified, so
// that a comparison finds whatever the file had recorded.
func DropDamaged(dir string, file statefile.File, cause error) error {
	if err := Distrust(dir, cause.Error()); err != nil {
		return err
	}
	return os.Remove(file.In(dir).String())
}
