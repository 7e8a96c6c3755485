// This file applies retention to the model's store, and checks what it deletes.

package plan_test

import (
	"slices"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
)

// prune checks that each history keeps the listed moments of the retention period.
func (w *world) prune(e *era) {
	for _, running := range w.live { // each writes its record far more often than the retention period
		w.record(running, len(w.objects[running.Cluster].rows))
	}
	chosen := pick(w, w.live).ID // is listed even if it has stored nothing yet
	before, events := plan.Histories(&w.Contents, chosen), len(w.trace)
	if w.deleteExpired(e); len(w.trace) == events {
		return
	}
	for _, h := range before {
		for _, s := range h.Ranges {
			from := slices.MaxFunc([]time.Time{s.From, w.prunedTo}, time.Time.Compare)
			if !from.After(s.To) && !covers(w.ranges(w.era(h.ID)), from, s.To) {
				w.fail("retention cut %s: it had %s, and has %s", h.ID, h.Ranges, w.ranges(w.era(h.ID)))
			}
		}
	}
}

// deleteExpired does what backup/prune.go does.
func (w *world) deleteExpired(e *era) {
	expired := plan.Expired(&w.Contents, e.ID, w.now, keep)
	w.prunedTo = w.now.Add(-keep)
	deletes := func(kind, where string, is bool) bool {
		if is {
			if w.note(kind, e.ID, where, expired.Logs[where]); !e.Owns(w.objects[where].era.Cluster) {
				w.fail("%s deletes the foreign %s", e.ID, where)
			}
		}
		return is
	}
	w.Backups = slices.DeleteFunc(w.Backups, func(k plan.Backup) bool {
		return deletes("pruned backup", k.Where, slices.Contains(expired.Backups, k.Where))
	})
	w.Archives = slices.DeleteFunc(w.Archives, func(x archive.Index) bool {
		return deletes("pruned archive", x.Where, slices.Contains(expired.Archives, x.Where) && !w.inUse(x.Where))
	})
	for i, x := range w.Archives {
		if n := min(expired.Logs[x.Where], len(x.Logs)-1); deletes("pruned logs", x.Where, n > 0) {
			w.Archives[i].Logs = x.Logs[n:]
		}
	}
}

// checkBounded checks that, after some quiet retention periods, the running clusters have nothing left from before them.
// Retention leaves damaged backups, and archives whose owner is in doubt, to the operator.
func (w *world) checkBounded() {
	began := w.now
	for range 4 {
		for _, e := range w.live {
			e.writers, e.settled = e.writers[:1], len(e.rows)
			w.write(e)
			w.backup(e)
			w.flush(e)
			w.record(e, len(e.rows))
		}
		for _, e := range w.live {
			w.deleteExpired(e)
		}
		w.now = w.now.Add(keep)
	}
	check := func(where string, at time.Time) {
		if at.Before(began.Truncate(time.Second)) && slices.ContainsFunc(w.live, func(e *era) bool { return e.Owns(w.objects[where].era.Cluster) }) {
			w.fail("never deleted: %s", where)
		}
	}
	for _, k := range w.Backups {
		if k.Damage == "" {
			check(k.Where, k.Stored)
		}
	}
	alone := !slices.ContainsFunc(w.eras[1:], func(e *era) bool { return e.parent == nil })
	for _, x := range w.Archives {
		switch {
		case len(x.Line) == 0 && (w.lossy || !alone):
		case len(x.Unlogged) > 0 && w.objects[x.Where].era.restores > 0 && len(x.Logs) < 2: // the original's backups lack the load
		case len(x.Logs) == 0:
			check(x.Where, x.Complete.Until)
		default:
			check(x.Where, x.Logs[0].Last)
		}
	}
}
