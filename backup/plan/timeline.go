// This file puts the commit times of a route into the order of the transactions, which GTIDs give and no clock changes.

package plan

import (
	"cmp"
	"slices"
	"time"

	"ha/backup/archive"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// ClockSlack is how far the clocks of two hosts may differ before one contradicts the other.
const ClockSlack = time.Minute

// Future reports whether a time is too far after now to be right. A zero now contradicts nothing.
func Future(at, now time.Time) bool { return !now.IsZero() && at.Sub(now) > ClockSlack }

// mark is a run of transactions, or the reading of another clock that was taken after all earlier marks.
type mark struct {
	binlog.Run
	clock string // whose reading it is; empty for transactions
}

const (
	archiveClock = "the clock of the archive's host"
	ownClock     = "this host's clock"
)

// timeline has the times of the legs in which a replay can stop at a time. The zero value trusts every time.
type timeline struct {
	logs     []Step // in order, without duplicates
	marks    []mark
	disorder time.Duration // see binlog.OrdinaryDisorder
	now      time.Time
	// end is the last time in the stores, or now if that is earlier. A later time is no proof that the logs reach it.
	end    time.Time
	doubts []doubt
}

func (r route) timeline(now time.Time) *timeline {
	t := &timeline{now: now, end: now}
	var seen gtid.Set
	for _, l := range r {
		if !l.restored {
			seen = t.addLeg(&l, seen)
		}
	}
	if len(t.marks) == 0 {
		return t
	}
	var complete time.Time
	for _, l := range r {
		for _, x := range l.archives {
			if !l.restored && within(seen, x.Complete.Set) {
				complete = later(complete, x.Complete.Until)
			}
		}
	}
	t.addReading(archiveClock, complete, seen)
	t.end = earlier(t.marks[len(t.marks)-1].To, now)
	t.addReading(ownClock, now, seen)
	t.disorder = binlog.OrdinaryDisorder(len(seen.State()) > 0)
	t.findDoubts()
	return t
}

func (t *timeline) addReading(clock string, at time.Time, after gtid.Set) {
	if !at.IsZero() {
		t.marks = append(t.marks, mark{binlog.Run{From: at, To: at, Last: after}, clock})
	}
}

// addLeg adds the transactions that are not in seen, and returns that set with them.
func (t *timeline) addLeg(l *leg, seen gtid.Set) gtid.Set {
	for _, step := range l.orderedLogs() {
		after := step.After
		if !l.includes(after) {
			step.Within, after = l.limit, after.Intersect(l.limit)
		}
		if within(after, seen) || step.Last.IsZero() {
			continue
		}
		t.logs = append(t.logs, step)
		overlaps := !step.Before.Contains(seen) && !within(seen.Intersect(after), step.Before)
		for _, run := range step.Times() {
			if seen.Contains(run.Last) || !l.includes(run.First) {
				continue
			}
			if overlaps && seen.Contains(run.First) && len(t.marks) > 0 { // another archive had its beginning
				run.From = earlier(t.marks[len(t.marks)-1].To, run.To)
			}
			t.marks = append(t.marks, mark{Run: run})
		}
		seen = seen.Union(after)
	}
	return seen
}

// orderedLogs returns the intact logs of all of a leg's archives, by where they begin.
func (l *leg) orderedLogs() (steps []Step) {
	position := map[*archive.Log]uint64{}
	for _, x := range l.archives {
		for i := range x.Logs {
			if log := &x.Logs[i]; log.Damage == "" && l.includes(log.Before) {
				steps = append(steps, Step{Archive: x.Where, Log: log})
				position[log] = log.Before.Count()
			}
		}
	}
	slices.SortStableFunc(steps, func(a, b Step) int { return cmp.Compare(position[a.Log], position[b.Log]) })
	return steps
}

// reachOf returns the latest time in a log that is not contradicted by the timeline's end.
func (t *timeline) reachOf(log *archive.Log) (at time.Time) {
	if !Future(log.Last, t.end) {
		at = log.Last
	}
	for _, run := range log.Runs {
		if !Future(run.To, t.end) {
			at = later(at, run.To)
		}
	}
	return at
}

// since returns the logs from the one with a backup's last transaction on.
func (t *timeline) since(k *Backup) []Step {
	first := 0
	for i, step := range t.logs {
		if within(step.After, k.Set) {
			first = i
		}
	}
	return t.logs[first:]
}
