// This file finds the times that name no single place in the logs.
//
// Where the times go back, either the earlier transactions were dated ahead or the later ones behind, and the logs
// cannot tell which. The step that began or ended the error looks like a pause of at least the same size. Every time
// from such a pause before the setback to such a pause after it is therefore in doubt.

package plan

import (
	"fmt"
	"slices"
	"time"

	"ha/backup/archive"
	"ha/internal/coded"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

const (
	// horizon is how far from a setback its other step is sought, in multiples of its size: a day for an hour.
	horizon = 24
	// resumeShare says how closely the times must resume after a setback to explain it: within a tenth of its size.
	resumeShare = 10
)

// doubt is a period that cannot be restored by time. It excludes both of its ends.
type doubt struct {
	archive.Span
	before, after mark // the two sides of the setback
	// ahead, if set, says that the times never caught up again. It is the earliest time that may have been ahead.
	ahead time.Time
}

func (t *timeline) findDoubts() {
	var kept []mark // the marks so far, without those that are known to be misdated
	for i := 0; i < len(t.marks); i++ {
		next := t.marks[i]
		if next.Mixed {
			around := archive.Span{From: earlier(t.marks[max(i-1, 0)].To, next.From), To: t.passes(i+1, next.To)}
			t.doubts = append(t.doubts, doubt{Span: around, before: next, after: next})
		}
		if len(kept) == 0 || !t.goesBack(kept[len(kept)-1], next) {
			kept = append(kept, next)
			continue
		}
		d := doubt{before: kept[len(kept)-1], after: next}
		high := d.before.To
		size := high.Sub(next.From)
		began, ended := t.stepBefore(kept, size), t.stepAfter(i, size)
		d.From, d.To = next.From.Add(-size), t.passes(i, high)
		if ended > 0 {
			d.To = t.passes(ended, high)
		} else if next.clock != ownClock {
			d.ahead = kept[began].From
		}
		switch {
		case began > 0:
			d.From = earlier(kept[began-1].To, next.From)
			for len(kept) > began && kept[len(kept)-1].From.After(next.From) {
				kept = kept[:len(kept)-1]
			}
			kept = append(kept, next)
		case ended > 0 && t.marks[ended].From.Sub(high).Abs() <= size/resumeShare: // only the marks between are misdated
			d.From = high
			i = ended - 1
		default:
			kept = append(kept, next)
		}
		t.doubts = append(t.doubts, d)
	}
}

func (t *timeline) goesBack(from, to mark) bool {
	if to.clock != "" {
		return Future(from.To, to.From)
	}
	return from.To.Sub(to.From) > t.disorder
}

// mayBeStep reports whether the pause between two marks is long enough to be the other step of a setback.
func (t *timeline) mayBeStep(from, to mark, size time.Duration) bool {
	return to.clock != ownClock && to.From.Sub(from.To) >= max(size-t.disorder, size/2)
}

// stepBefore returns the first of the marks that may be dated ahead by size, or 0 if no pause is long enough.
func (t *timeline) stepBefore(marks []mark, size time.Duration) (first int) {
	end := marks[len(marks)-1].To
	for i := len(marks) - 1; i > 0 && end.Sub(marks[i].From)/horizon <= size; i-- {
		if t.mayBeStep(marks[i-1], marks[i], size) {
			first = i
		}
	}
	return first
}

// stepAfter returns the mark at which a clock that fell behind by size may have been corrected, or 0.
func (t *timeline) stepAfter(fell int, size time.Duration) int {
	for i := fell + 1; i < len(t.marks) && t.marks[i-1].To.Sub(t.marks[fell].From)/horizon <= size; i++ {
		if t.mayBeStep(t.marks[i-1], t.marks[i], size) {
			return i
		}
	}
	return 0
}

// passes returns the first whole second after the marks from the given one on have reached a time.
func (t *timeline) passes(first int, at time.Time) time.Time {
	for _, m := range t.marks[first:] {
		if m.clock != ownClock && !m.To.Before(at) {
			at = later(at, m.From)
			break
		}
	}
	return at.Truncate(time.Second).Add(time.Second)
}

// settledBy reports whether a backup shows that the earlier times were ahead: it has those transactions, and is dated
// before them.
func (d *doubt) settledBy(k *Backup) bool {
	return k.Copied.Before(d.ahead) && within(d.before.Last, k.Set)
}

// spanFrom returns the times that are in doubt for a restore that begins with a backup.
func (d *doubt) spanFrom(k *Backup) archive.Span {
	switch {
	case d.settledBy(k):
		return archive.Span{From: d.ahead, To: d.To}
	case within(d.before.Last, k.Set): // its own date may be from the clock that was behind
		return archive.Span{To: d.To}
	}
	return d.Span
}

// doubtAt returns why a time cannot be restored from a backup, or nil.
func (t *timeline) doubtAt(k *Backup, at time.Time) *doubt {
	for i, d := range t.doubts {
		if s := d.spanFrom(k); at.After(s.From) && at.Before(s.To) {
			return &t.doubts[i]
		}
	}
	return nil
}

// misdated returns the periods whose dates a backup's transactions are known to carry wrongly.
func (t *timeline) misdated(k *Backup) (out binlog.Misdated) {
	for _, d := range t.doubts {
		if d.settledBy(k) {
			out = append(out, binlog.Run{From: d.ahead, To: d.before.To})
		}
	}
	return out
}

// certain returns the parts of a backup's span that are not in doubt.
func (t *timeline) certain(k *Backup, whole archive.Span) (parts []archive.Span) {
	holes := make([]archive.Span, len(t.doubts))
	for i, d := range t.doubts {
		holes[i] = d.spanFrom(k)
	}
	slices.SortFunc(holes, func(a, b archive.Span) int { return a.From.Compare(b.From) })
	for _, hole := range holes {
		if hole.From.Before(whole.To) {
			parts = append(parts, archive.Span{From: whole.From, To: hole.From})
			whole.From = later(whole.From, hole.To)
		}
	}
	return slices.DeleteFunc(append(parts, whole), func(s archive.Span) bool { return s.From.After(s.To) })
}

func (d *doubt) String() string {
	high, low := stamp(d.before.To), stamp(d.after.From)
	switch {
	case d.before.clock != "":
		return fmt.Sprintf("%s showed %s, but %s shows %s", d.before.clock, high, d.after.clock, low)
	case d.after.clock != "":
		return fmt.Sprintf("the logs have a commit dated %s, but %s later showed %s", high, d.after.clock, low)
	case d.after.Mixed || d.after.First.IsEmpty():
		return fmt.Sprintf("the commit times in the logs go backwards between %s and %s", low, high)
	}
	return fmt.Sprintf("the commit times in the logs go backwards from %s to %s at %s", high, low, nameOf(d.after.First))
}

func nameOf(transaction gtid.Set) string { return binlog.Until{GTID: transaction}.Transaction() }

// UnclearTime is the cause of the refusal of a time that names no single place in the logs.
type UnclearTime struct {
	// Backup and Later are as in a [Plan].
	Backup Backup
	Later  []Step

	text string
}

func (e *UnclearTime) Error() string { return e.text }

const gtidHint = "give --until the GTID of the first transaction to leave out; `ha binlog search` lists them in their true order"

func (t *timeline) refuse(d *doubt, k *Backup, at time.Time) *coded.Error {
	text := fmt.Sprintf("cannot tell which transactions were committed before %s: %s (a clock was wrong, "+
		"or a session set its own timestamp)", stamp(at), d)
	return coded.Refused(coded.CodeClock, "%w", &UnclearTime{*k, t.since(k), text}).WithHint(gtidHint)
}

// Misdated says why the coming moments of a history cannot be restored by time until a new backup is taken, or returns "".
func Misdated(c *Contents, id string) string {
	t := newTree(c)
	r := routeOf(t.line(t.find(id)))
	times, why := r.timeline(c.Now), ""
	for _, k := range r.starts() {
		switch d := times.doubtAt(k.Backup, c.Now); {
		case Future(k.Copied, c.Now):
			why = k.Where + " is dated in the future"
		case d != nil && Future(d.ahead, c.Now):
			why = d.String()
		default:
			return ""
		}
	}
	return why
}
