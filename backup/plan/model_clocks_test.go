// This file plays histories in which a clock is wrong by an hour or a year for a while.

package plan_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"ha/backup/plan"
	"ha/mysqlctl/binlog"
)

const year = 365 * 24 * time.Hour

// skew is how far each clock is ahead.
type skew struct{ primary, donor, archiver time.Duration }

func TestModelOfClocks(t *testing.T) {
	mustCover := []string{"lossy failover", "overlapping archivers", "listed moment", "refused time", "restored time", "long error", "pruned logs"}
	var skews []skew
	for _, d := range []time.Duration{time.Hour, -time.Hour, year, -year} {
		skews = append(skews, skew{primary: d}, skew{donor: d}, skew{archiver: d}, skew{d, d, d})
	}
	for _, s := range skews {
		mustCover = append(mustCover, fmt.Sprint(s))
	}
	playSeeds(t, mustCover, func(w *world, seed uint64) {
		w.lossy = false
		w.playClocks(skews[seed/2%uint64(len(skews))])
	})
}

func (w *world) playClocks(wrong skew) {
	w.backup(w.bootstrap(false))
	w.work(4, time.Minute)
	w.skew = wrong
	w.note(fmt.Sprint(wrong))
	long := w.IntN(3) == 0
	if long {
		w.note("long error")
		w.work(16, 20*time.Minute)
	} else {
		w.work(1+w.IntN(3), 3*time.Minute)
	}
	if wrong.primary >= 0 && wrong.donor >= 0 { // a clock that is behind shows only later, in the order of the logs
		w.checkTimes()
	}
	w.skew = skew{}
	w.note("corrected")
	w.work(1+w.IntN(4), 3*time.Minute)
	w.checkTimes()
	w.checkRecovers()
	if !long || wrong.donor != -time.Hour { // a backup that is still dated after its predecessor looks right
		w.checkWindow()
	}
	w.checkExpires()
}

// work commits in each of n rounds, with pauses of up to the given time.
func (w *world) work(n int, pause time.Duration) {
	for range n {
		w.pass(pause)
		w.write(w.live[0])
		e := w.live[0]
		e.settled = len(e.rows) // so that each round leaves a trace
		w.write(e)
		w.pass(time.Second)
		pick(w, []func(*era){w.write, w.flush, w.storeSome, w.backup, w.backup, w.switchOver, w.moveArchiver, w.cleanFailover})(e)
	}
}

func (w *world) cleanFailover(e *era) {
	w.flush(e)
	w.failover(e)
}

// checkTimes checks that each time gives the rows that were truly committed before it, or is refused.
func (w *world) checkTimes() {
	e := w.live[0]
	w.flush(e)
	w.Now = w.now
	for range 12 {
		at := w.between(epoch, w.now)
		if _, err := w.checkRestore(e, plan.Request{History: e.ID, Until: binlog.Until{Time: at}}); err != nil {
			w.covered["refused time"]++
		} else {
			w.covered["restored time"]++
		}
	}
	for _, s := range w.ranges(e) {
		if plan.Future(s.To, w.now) {
			w.fail("the future is listed: %s", s.To)
		}
		if w.skew == (skew{}) && !w.datedBehind() {
			w.mustRestore(e, binlog.Until{Time: w.between(s.From, s.To)})
			w.covered["listed moment"]++
		}
	}
	if at, _ := plan.RecoveryPoint(&w.Contents, e.ID); plan.Future(at, w.now) {
		w.fail("the recovery point is in the future: %s", at)
	}
	w.mustRestore(e, binlog.Until{})
	w.mustRestore(e, binlog.Until{GTID: e.rows[len(e.rows)-1].id})
}

// datedBehind reports whether a backup has a row that is dated after it. Only a replay finds exactly where that row is.
func (w *world) datedBehind() bool {
	return slices.ContainsFunc(w.Backups, func(k plan.Backup) bool {
		has := w.objects[k.Where].rows
		return k.Copied.Before(has[len(has)-1].at)
	})
}

func (w *world) mustRestore(e *era, until binlog.Until) {
	if _, err := w.checkRestore(e, plan.Request{History: e.ID, Until: until}); err != nil {
		w.fail("%+v is refused: %v", until, err)
	}
}

// checkRecovers checks that times can be restored again, after a new backup if the planner asks for one.
func (w *world) checkRecovers() {
	e := w.live[0]
	for range 8 {
		w.now = w.now.Add(10 * time.Minute)
		w.write(e)
	}
	w.flush(e)
	w.Now, e.settled = w.now, len(e.rows)
	if plan.Misdated(&w.Contents, e.ID) != "" {
		w.backup(e)
	}
	w.now = w.now.Add(5 * time.Second)
	at := w.now
	w.write(e)
	w.flush(e)
	w.mustRestore(e, binlog.Until{Time: at})
}

// checkWindow checks that retention leaves a backup from before its period, wherever that begins.
func (w *world) checkWindow() {
	c := w.Contents
	c.Archives = nil // the backups' dates are then the only evidence
	for _, first := range c.Backups {
		since := w.objects[first.Where].stored
		expired := plan.Expired(&c, w.live[0].ID, w.now, w.now.Sub(since)).Backups
		kept := func(k plan.Backup) bool {
			return !w.objects[k.Where].stored.After(since) && !slices.Contains(expired, k.Where)
		}
		if !slices.ContainsFunc(c.Backups, kept) {
			w.fail("no backup from before %s is kept", since)
		}
	}
}

// checkExpires checks that wrong dates keep nothing for ever.
func (w *world) checkExpires() {
	e := w.live[0]
	old := len(e.rows)
	for range 4 {
		w.now = w.now.Add(2 * time.Hour)
		w.write(e)
		e.settled = len(e.rows)
		w.backup(e)
		w.flush(e)
		w.deleteExpired(e)
	}
	for _, k := range w.Backups {
		if o := w.objects[k.Where]; o.era == e && len(o.rows) <= old {
			w.fail("never deleted: %s", k.Where)
		}
	}
	for _, x := range w.Archives {
		if len(w.eras) == 1 && len(x.Logs) > 1 && len(w.objects[x.Logs[0].Name].rows) < old {
			w.fail("never deleted: %s", x.Logs[0].Name)
		}
	}
}
