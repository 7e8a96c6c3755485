// This file plays random histories, and compares the planner's answers with the model.

package plan_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
)

var (
	firstSeed = flag.Uint64("model.seed", 1, "the first seed")
	runs      = flag.Uint64("model.runs", defaultRuns, "the number of seeds; with 1, a failure lists the events")
)

const (
	defaultRuns = 200
	steps       = 60
	keep        = 30 * time.Second
)

var epoch = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// mustCover is what the runs of each flavour must include.
var mustCover = []string{
	"upgrade", "unrelated cluster", "idle period", "lagging donor", "overlapping archivers", "moved archiver", "lossy failover", "reset", "unlogged load",
	"restore to a time", "restore to a GTID", "restore to the end", "copy beside the original", "copy after a loss", "replacement",
	"duplicated backup", "duplicated log", "duplicated archive", "lost backup", "damaged backup", "damaged manifest", "lost log", "damaged log",
	"log with only a name", "lost archive", "pruned backup", "pruned logs", "pruned archive", "log cut at a fork", "several stages", "fallback",
	"unlabelled backup and logs", "listed moment", "required moment", "refused choice",
}

//ha:run none=test
//ha:run none=release idle -model.runs=5000
func TestModel(t *testing.T) {
	playSeeds(t, mustCover, func(w *world, _ uint64) { w.play() })
}

func playSeeds(t *testing.T, mustCover []string, play func(w *world, seed uint64)) {
	covered := [2]map[string]int{{}, {}}
	for seed := *firstSeed; seed < *firstSeed+*runs; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := &world{Rand: rand.New(rand.NewPCG(seed, 0)), mariaDB: seed%2 == 1, lossy: seed%4 > 1, now: epoch, objects: map[string]object{}, covered: covered[seed%2]}
			w.fail = func(format string, args ...any) {
				if *runs == 1 {
					t.Log(strings.Join(w.trace, "\n"))
				}
				t.Fatalf("-model.seed=%d -model.runs=1, after %d events: %s", seed, len(w.trace), fmt.Sprintf(format, args...))
			}
			play(w, seed)
		})
	}
	for _, kind := range mustCover {
		if *runs >= defaultRuns && !t.Failed() && min(covered[0][kind], covered[1][kind]) < 5 {
			t.Errorf("%q occurred only %d times with MySQL and %d times with MariaDB", kind, covered[0][kind], covered[1][kind])
		}
	}
}

func (w *world) play() {
	if w.IntN(4) == 0 {
		w.upgrade()
	} else {
		w.backup(w.bootstrap(false))
	}
	for i := range steps {
		w.step()
		for _, e := range []*era{pick(w, w.eras), pick(w, w.live)} {
			req, _ := w.request(e)
			_, _ = w.checkRestore(e, req) // checkListed finds the wrong refusals
		}
		if i%10 == 9 {
			w.checkListed()
			w.checkComplete(pick(w, w.live))
			w.checkChoice()
		}
	}
	w.checkBounded()
}

func (w *world) between(from, to time.Time) time.Time {
	return from.Add(time.Duration(w.Int64N(int64(to.Sub(from)) + 1)))
}

func (w *world) request(e *era) (req plan.Request, kind string) {
	req = plan.Request{History: e.ID, Fallback: w.lossy && w.IntN(4) == 0}
	switch r, n := pick(w, e.rows[len(e.rows)/2:]), w.IntN(3); {
	case n == 0:
		req.Until.Time = w.between(r.at, w.now)
		return req, "a time"
	case n == 1 && !r.unlogged() && e.continues(r.era) && !e.undid(r):
		req.Until.GTID = r.id
		return req, "a GTID"
	}
	return req, "the end"
}

// continues reports whether logs can lead from a to e.
func (e *era) continues(a *era) bool { return e == a || !e.Fork.IsEmpty() && e.parent.continues(a) }

// undid reports whether a restore stopped at a transaction with r's GTID, which then goes on naming that transaction.
func (e *era) undid(r *row) bool {
	return e != nil && (e.RestoredBefore == binlog.Until{GTID: r.id}.Transaction() || e.parent.undid(r))
}

// checkRestore checks that a request, unless it is refused, gives the model's rows or says what they lack.
func (w *world) checkRestore(e *era, req plan.Request) (*restored, error) {
	got, err := w.execute(req)
	if err != nil {
		return nil, err
	}
	want, least := w.expected(e, req)
	have := got.rows
	if got.Short != "" || got.Unlogged != nil {
		if w.covered["fallback"]++; !req.Fallback {
			w.fail("%+v falls back: %s", req, got.Short)
		}
	}
	if got.Short != "" && got.stop == nil {
		least = 0
	}
	if got.Unlogged != nil {
		logged := func(all rows) rows { return slices.DeleteFunc(slices.Clone(all), (*row).unlogged) }
		have, want, least = logged(have), logged(want), len(logged(want[:least]))
	}
	if n := have.shared(want); n < len(have) || n < least {
		w.fail("wrong rows: %+v from %s gives %d, of which %d are right; want %d to %d", req, got.Backup.Where, len(have), n, least, len(want))
	}
	if got.Short == "" && got.Unlogged == nil && slices.ContainsFunc(want[len(have):], (*row).unlogged) {
		w.fail("unlogged rows are missing: %+v from %s", req, got.Backup.Where)
	}
	if len(got.Stages) > 1 {
		w.covered["several stages"]++
	}
	if first := got.Stages[0]; len(got.Backup.Line) == 0 && len(first) > 0 && len(w.index(first[0].Archive).Line) == 0 {
		w.covered["unlabelled backup and logs"]++
	}
	return got, nil
}

// expected returns the rows that a request asks for, and how many of them it must give.
func (w *world) expected(e *era, req plan.Request) (want rows, least int) {
	if at := req.Until.Time; !at.IsZero() {
		if e = e.asOf(at); e == nil {
			w.fail("%+v restores a time that was undone", req)
			return nil, 0
		}
		if want = e.rows.before(at); w.mariaDB { // its logs cannot tell the transactions of one second apart
			at = at.Truncate(time.Second)
		}
		return want, len(want.before(at))
	}
	for i, r := range slices.Backward(e.rows) {
		if !r.unlogged() && r.id.Equal(req.Until.GTID) {
			return e.rows[:i], i
		}
	}
	return e.rows, w.evidence(e)
}

// evidence returns how many of an era's rows the store shows to have existed.
func (w *world) evidence(e *era) (n int) {
	shows := func(name string, readable bool) {
		if o := w.objects[name]; readable && e.descendsFrom(o.era) {
			n = max(n, o.rows.shared(e.rows))
		}
	}
	for i, r := range e.rows {
		if r.era != e && !r.unlogged() {
			n = i + 1
		}
	}
	shows(e.Cluster, true)
	for _, k := range w.Clusters {
		for _, h := range k.Line {
			if h.Parent == e.ID && !h.Fork.IsEmpty() {
				n = max(n, w.era(h.ID).rows.shared(e.rows))
			}
		}
	}
	for _, k := range w.Backups {
		shows(k.Where, !k.Set.IsEmpty())
	}
	for _, x := range w.Archives {
		shows(x.Where, true)
		for _, log := range x.Logs {
			shows(log.Name, !log.After.IsEmpty())
		}
	}
	return n
}

func (w *world) checkListed() {
	for _, h := range plan.Histories(&w.Contents, pick(w, w.live).ID) {
		for _, s := range h.Ranges {
			for _, at := range []time.Time{s.From, w.between(s.From, s.To), s.To} {
				req := plan.Request{History: h.ID}
				req.Until.Time = at
				if _, err := w.checkRestore(w.era(h.ID), req); err != nil {
					w.fail("listed but refused: %s of %s: %v", at, h.ID, err)
				}
				w.covered["listed moment"]++
			}
		}
	}
}

func (w *world) ranges(e *era) plan.Ranges {
	for _, h := range plan.Histories(&w.Contents, e.ID) {
		if h.ID == e.ID {
			return h.Ranges
		}
	}
	return nil
}

func covers(ranges plan.Ranges, from, to time.Time) bool {
	return slices.ContainsFunc(ranges, func(s archive.Span) bool { return !s.From.After(from) && !s.To.Before(to) })
}

// checkComplete checks that, without losses, each moment after a backup is listed, and is the recovery point in its turn.
func (w *world) checkComplete(e *era) {
	if w.lossy {
		return
	}
	w.flush(e)
	ranges := w.ranges(e)
	for range 20 {
		if at := w.between(epoch, w.now); w.restorable(e, at) {
			if w.covered["required moment"]++; !covers(ranges, at, at) {
				w.fail("not listed: %s of %s, only %s", at, e.ID, ranges)
			}
		}
	}
	if at, why := plan.RecoveryPoint(&w.Contents, e.ID); w.restorable(e, w.now) && (why != "" || !at.Equal(w.now)) {
		w.fail("the recovery point of %s is %s: %s", e.ID, at, why)
	}
}

// restorable reports whether a backup and logged rows lead to a moment. Ranges begin at whole seconds.
func (w *world) restorable(e *era, at time.Time) bool {
	then, second := e.asOf(at), at.Add(-time.Second)
	if then == nil || then != e.asOf(second) || at.Before(w.prunedTo) {
		return false
	}
	want := then.rows.before(at.Add(2 * time.Second))
	return slices.ContainsFunc(w.Backups, func(k plan.Backup) bool {
		o := w.objects[k.Where]
		return k.Copied.Before(second) && then.continues(o.era) && then.asOf(k.Began).descendsFrom(o.era) &&
			o.rows.shared(want) == len(o.rows) && !slices.ContainsFunc(want[len(o.rows):], (*row).unlogged)
	})
}

// checkChoice checks a request that names no history.
func (w *world) checkChoice() {
	p, err := plan.Restore(&w.Contents, plan.Request{Fallback: true})
	if err != nil {
		if strings.Contains(err.Error(), "does not guess") {
			w.covered["refused choice"]++
		}
		return
	}
	for _, k := range w.Backups {
		if w.objects[k.Where].era.root() != w.objects[p.Backup.Where].era.root() && slices.Contains(w.live, w.objects[k.Where].era) {
			w.fail("%s was chosen over the unrelated %s", p.Backup.Where, k.Where)
		}
	}
	for _, e := range w.eras {
		if e.Cause == history.Restore && slices.Contains(e.Replaces, p.Cluster) {
			w.fail("%s was chosen although %s has replaced it", p.Cluster, e.Cluster)
		}
	}
}
