// This file has what can happen to the model's clusters and to their store.

package plan_test

import (
	"slices"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/history"
	"ha/mysqlctl/gtid"
)

func (w *world) step() {
	events := []struct {
		weight int
		happen func(*era)
	}{
		{22, w.write}, {12, w.flush}, {8, w.storeSome}, {13, w.backup}, {4, w.idle}, {4, w.switchOver}, {5, w.moveArchiver}, {4, w.failover},
		{1, w.reset}, {2, w.load}, {6, w.restore}, {1, w.addStranger}, {6, w.prune}, {3, w.duplicate}, {3, w.harmBackup}, {5, w.harmLog}, {1, w.loseArchive},
	}
	n := w.IntN(100)
	for _, event := range events {
		if n -= event.weight; n < 0 {
			w.pass(time.Second)
			event.happen(pick(w, w.live))
			return
		}
	}
}

// upgrade runs a cluster with an earlier release, and then with this one.
func (w *world) upgrade() {
	e := w.bootstrap(true)
	for range 1 + w.IntN(3) {
		w.backup(e)
		w.write(e)
		w.flush(e)
	}
	e.legacy, e.writers, e.settled = false, nil, len(e.rows)
	w.note("upgrade")
	w.addArchiver(e)
	e.writers[0].next = len(w.objects[w.Backups[len(w.Backups)-1].Where].rows)
	w.record(e, 0)
	w.flush(e)
}

func (w *world) addStranger(*era) {
	w.note("unrelated cluster")
	w.backup(w.bootstrap(false))
}

func (w *world) storeSome(e *era) { w.store(e, pick(w, e.writers), 1+w.IntN(3)) }

func (w *world) idle(*era) {
	w.pass(keep)
	w.note("idle period")
	for _, e := range w.live {
		w.flush(e)
	}
}

func (w *world) backup(e *era) {
	k := plan.Backup{Where: w.name("backup"), Cluster: e.Cluster, Line: e.label(), Began: w.pass(time.Second)}
	if w.IntN(3) == 0 {
		w.write(e)
	}
	n := len(e.rows)
	if n > e.settled && w.IntN(3) == 0 {
		n = max(e.settled, n-1-w.IntN(4))
		w.note("lagging donor")
	}
	k.Set, k.Copied, k.Stored = e.setAt(n), w.pass(time.Second), w.pass(time.Second)
	k.Began, k.Copied, k.Stored = k.Began.Add(w.skew.donor), k.Copied.Add(w.skew.donor), k.Stored.Add(w.skew.donor)
	w.Backups, w.objects[k.Where] = append(w.Backups, k), object{era: e, rows: e.rows[:n], stored: w.now}
	w.note("backup", e.ID, k.Where, k.Set, k.Began, k.Copied)
}

func (w *world) moveArchiver(e *era) {
	if e.writers = e.writers[len(e.writers)-w.IntN(2):]; len(e.writers) > 0 {
		w.note("overlapping archivers")
	} else {
		w.note("moved archiver")
	}
	w.addArchiver(e)
}

func (w *world) failover(e *era) {
	next, n := *e, max(e.settled, len(e.rows)-w.IntN(5))
	if n < len(e.rows) {
		w.note("lossy failover")
	}
	next.parent, next.rows, next.line = e, e.rows[:n], e.line.Forked(w.name("f"), history.Failover, w.now.UnixMilli(), e.setAt(n))
	w.end(e)
	w.begin(&next)
}

func (w *world) reset(e *era) {
	if !w.lossy {
		w.flush(e)
	}
	w.note("reset")
	w.end(e)
	line := e.line.Forked(w.name("r"), history.Reset, w.now.UnixMilli(), gtid.Set{})
	w.write(w.begin(&era{line: line, parent: e, rows: e.rows, base: len(e.rows), settled: len(e.rows) + 1, restores: e.restores}))
}

func (w *world) load(e *era) {
	x, from := w.index(pick(w, e.writers).where), w.now.Add(time.Second).Truncate(time.Second)
	w.now = from.Add(time.Second) // the record begins early, because a load is noticed late
	e.rows = append(e.rows, &row{at: w.pass(time.Millisecond), after: e.setAt(len(e.rows)), era: e})
	x.Unlogged, e.settled = append(x.Unlogged, archive.Span{From: from, To: w.pass(time.Second)}), len(e.rows)
	w.note("unlogged load", e.ID, x.Where, from)
}

// restore begins a cluster with restored data, and records its origin as backup/origin.go does.
func (w *world) restore(e *era) {
	if !w.lossy {
		w.flush(e)
	}
	req, kind := w.request(e)
	got, err := w.checkRestore(e, req)
	if err != nil {
		return
	}
	h := history.First(w.name("c"))
	h.Cause, h.Began, h.RestoredTo = history.Restore, w.pass(3*time.Second), got.restoredTo(req)
	if got.Unlogged == nil {
		h.Fork = got.set
	}
	if got.stop != nil {
		h.RestoredBefore = req.Until.Transaction()
	}
	w.note("restore to "+kind, e.ID, req.Until, got.Backup.Where, got.Short)
	switch w.IntN(3) {
	case 0:
		h.Beside = true
		w.note("copy beside the original")
	case 1:
		w.end(e)
		w.note("copy after a loss")
	default:
		h.Replaces = append(slices.Clone(e.Replaces), e.Cluster)
		w.end(e)
		w.note("replacement")
	}
	parent, n := w.era(got.Line.Current().ID), len(got.rows)
	w.begin(&era{line: got.Line.With(h), parent: parent, rows: got.rows, base: n, baseSet: got.set, settled: n, restores: parent.restores + 1})
}

func (w *world) duplicate(*era) {
	switch x, kind := w.index(pick(w, w.Archives).Where), w.IntN(3); {
	case kind == 0 && len(w.Backups) > 0:
		k, where := pick(w, w.Backups), w.name("backup")
		w.note("duplicated backup", k.Where, where)
		w.objects[where], k.Where = w.objects[k.Where], where
		w.Backups = append(w.Backups, k)
	case kind == 1 && len(x.Logs) > 0:
		i := w.IntN(len(x.Logs))
		w.note("duplicated log", x.Where, x.Logs[i].Name)
		x.Logs = slices.Insert(x.Logs, i, x.Logs[i])
	default:
		twin := *x
		twin.Where, twin.Logs, twin.Unlogged = w.name("archive"), slices.Clone(x.Logs), slices.Clone(x.Unlogged)
		w.note("duplicated archive", x.Where, twin.Where)
		w.objects[twin.Where] = w.objects[x.Where]
		w.Archives = slices.Insert(w.Archives, w.IntN(len(w.Archives)), twin)
	}
}

func (w *world) harmBackup(*era) {
	if !w.lossy || len(w.Backups) == 0 {
		return
	}
	i := w.IntN(len(w.Backups))
	switch k := &w.Backups[i]; w.IntN(3) {
	case 0:
		w.note("lost backup", k.Where)
		w.Backups = slices.Delete(w.Backups, i, i+1)
	case 1:
		w.note("damaged backup", k.Where)
		k.Damage = "bad checksum"
	default:
		w.note("damaged manifest", k.Where)
		k.Damage, k.Line, k.Set, k.Copied = "bad manifest", nil, gtid.Set{}, k.Began
	}
}

func (w *world) harmLog(*era) {
	x := w.index(pick(w, w.Archives).Where)
	if !w.lossy || len(x.Logs) == 0 {
		return
	}
	i := w.IntN(len(x.Logs))
	switch log := &x.Logs[i]; w.IntN(3) {
	case 0:
		w.note("lost log", x.Where, log.Name)
		x.Logs = slices.Delete(x.Logs, i, i+1)
	case 1:
		w.note("damaged log", x.Where, log.Name)
		log.Damage = "bad checksum"
	default:
		w.note("log with only a name", x.Where, log.Name)
		*log = archive.Log{Name: log.Name, Damage: "unreadable", Missing: w.IntN(2) == 0}
	}
}

// loseArchive spares the records of unlogged loads, because nothing else tells of them.
func (w *world) loseArchive(*era) {
	if i := w.IntN(len(w.Archives)); w.lossy && !w.inUse(w.Archives[i].Where) && len(w.Archives[i].Unlogged) == 0 {
		w.note("lost archive", w.Archives[i].Where)
		w.Archives = slices.Delete(w.Archives, i, i+1)
	}
}

func (w *world) inUse(where string) bool {
	return slices.ContainsFunc(w.objects[where].era.writers, func(a *archiver) bool { return a.where == where })
}
