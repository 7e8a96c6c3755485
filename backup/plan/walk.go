// This file follows the logs from one backup, along one line of ancestry.

package plan

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"ha/backup/archive"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// leg is the part of a history that belongs to a line.
type leg struct {
	*branch
	// limit and left are the transactions with which, and the time at which, the line leaves this history. They are zero in the last leg.
	limit gtid.Set
	left  time.Time
	// restored is true if the line goes on with a restore, here or later.
	restored bool
}

// route is a sequence of histories of which each leads to the next.
type route []leg

// routeOf returns the longest route that ends with the line.
func routeOf(line []*branch) (r route) {
	var l leg
	for _, b := range slices.Backward(line) {
		l.branch = b
		r = append(r, l)
		if l.limit.IsEmpty() {
			l.limit = b.Fork
		}
		l.limit = l.limit.Intersect(b.Fork)
		if l.limit.IsEmpty() {
			break
		}
		if b.Cause == history.Restore {
			l.left = earlier(b.RestoredTo, l.left)
			l.restored = true
		} else {
			l.left = earlier(b.Began, l.left)
		}
	}
	slices.Reverse(r)
	return r
}

func (l *leg) includes(set gtid.Set) bool { return l.limit.IsEmpty() || within(set, l.limit) }

// start is a backup on a route.
type start struct {
	*Backup
	own int // the leg of its history
	leg int // the leg whose logs continue it
}

// starts returns the intact backups that lie on the route, newest first.
func (r route) starts() (out []start) {
	for i, l := range slices.Backward(r) {
		for _, k := range l.backups {
			beforeFork := l.left.IsZero() || !k.Began.After(l.left)
			if k.Damage == "" && l.includes(k.Set) && beforeFork {
				out = append(out, start{k, i, r.legOf(k, i)})
			}
		}
	}
	return out
}

// legOf returns the leg whose logs continue a backup of the leg i. A donor that lagged may not have reached the fork.
func (r route) legOf(k *Backup, i int) int {
	for i > 0 && r[i].Cause == history.Failover && !within(r[i-1].limit, k.Set) {
		i--
	}
	return i
}

// walk is how far the logs lead from a backup.
type walk struct {
	start
	until binlog.Until
	times *timeline
	// trusted is true if the operator has named the logs, which then need not pass through the backup's GTIDs.
	trusted bool
	// dry is true if only the reach matters, and the steps are not collected.
	dry bool

	stages [][]Step
	have   gtid.Set
	at     int       // the leg that was reached
	newest time.Time // the last commit that the backup is known to have
	reach  time.Time // the logs have every transaction that was committed earlier
	found  bool      // the last log has the transaction before which the replay stops
}

// follow walks from w.start until the stop point is found or the logs end.
func (r route) follow(w walk) *walk {
	w.have = w.Set
	w.stages = [][]Step{nil}
	w.until.Misdated = w.times.misdated(w.Backup)
	for i := w.leg; i < len(r) && !w.found; i++ {
		l := &r[i]
		if i > w.leg && l.Cause == history.Restore {
			if !within(l.Fork, w.have) { // after a failover, the new history's logs may still supply the rest
				break
			}
			w.stages = append(w.stages, nil)
		}
		w.at = max(i, w.own)
		next := make([]int, len(l.archives))
		for moved := true; moved; {
			moved = false
			for n, x := range l.archives {
				moved = w.advance(l, x, &next[n]) || moved
			}
		}
	}
	for _, l := range r[:w.at+1] {
		for _, x := range l.archives {
			if c := x.Complete; !c.Set.IsEmpty() && w.have.Contains(c.Set) && !Future(earlier(c.Until, l.left), w.times.end) {
				w.reach = later(w.reach, earlier(c.Until, l.left))
			}
		}
	}
	return &w
}

// advance takes the logs of one archive, from the index *next on, for as long as they continue the data.
func (w *walk) advance(l *leg, x *archive.Index, next *int) (moved bool) {
	if len(x.Line) == 0 && !w.trusted && !within(w.have, x.End().After) {
		return false // an earlier release's archive may have left this history at an unknown point
	}
	var newest time.Time
	for ; *next < len(x.Logs) && !w.found; *next++ {
		log := &x.Logs[*next]
		if log.Damage != "" {
			continue
		}
		if !w.have.Contains(log.Before) {
			break
		}
		step, after := Step{Archive: x.Where, Log: log}, log.After
		if l.includes(after) {
			w.reach = later(w.reach, earlier(w.times.reachOf(log), l.left))
		} else {
			step.Within, after = l.limit, after.Intersect(l.limit)
		}
		timed := step.Within.IsEmpty() && !l.restored
		if timed && w.Set.Contains(after) && !log.Last.IsZero() && !w.until.Misdated.Has(log.Last) {
			newest = log.Last
		}
		if w.have.Contains(after) {
			continue
		}
		if last := len(w.stages) - 1; !w.dry {
			w.stages[last] = append(w.stages[last], step)
		}
		w.have = w.have.Union(after)
		moved = true
		reachedGTID := !w.until.GTID.IsEmpty() && after.Contains(w.until.GTID)
		reachedTime := !w.until.Time.IsZero() && timed && !log.Last.Before(w.until.Limit(after))
		w.found = reachedGTID || reachedTime
	}
	w.newest = later(w.newest, newest)
	return moved
}

// unlogged returns the first change that neither a backup nor the route's logs have, or nil.
func (r route) unlogged(from *walk) (first *archive.Span) {
	for _, l := range r[from.leg:] {
		for _, x := range l.archives {
			for i, s := range x.Unlogged {
				if l.misses(from, s) && (first == nil || s.From.Before(first.From)) {
					first = &x.Unlogged[i]
				}
			}
		}
	}
	return first
}

// misses reports whether a walk passes a change that is in no log, and begins with a backup that lacks it.
func (l *leg) misses(w *walk, change archive.Span) bool {
	if change.Recomputed == "" {
		return w.began().Before(change.To) && (l.left.IsZero() || change.From.Before(l.left))
	}
	statement, err := gtid.Parse(change.Recomputed)
	if err == nil && (w.Set.Contains(statement) || !l.includes(statement)) {
		return false
	}
	// Between two servers' transactions, only the logs show the order. The replay examines every statement that it meets.
	return w.until.GTID.IsEmpty() || follows(w.until.Transaction(), change.Recomputed)
}

// follows reports whether two GTIDs are of one server, and the first has the higher number.
func follows(a, b string) bool {
	const digits = "0123456789"
	origin := strings.TrimRight(a, digits)
	numberA, _ := strconv.ParseUint(strings.TrimPrefix(a, origin), 10, 64)
	numberB, _ := strconv.ParseUint(strings.TrimPrefix(b, origin), 10, 64)
	return origin == strings.TrimRight(b, digits) && numberA > numberB
}

// span returns the times that a backup and the logs after it can restore. From is after To if there are none.
func (r route) span(from start, times *timeline) archive.Span {
	w := r.follow(walk{start: from, times: times, dry: true})
	s := archive.Span{From: later(w.Copied, w.newest).Truncate(time.Second).Add(time.Second), To: w.reach}
	if load := r.unlogged(w); load != nil {
		s.To = earlier(s.To, load.From)
	}
	return s
}

// period is a stretch of time, and the line that leads to its data. A zero time means no bound.
type period struct {
	line []*branch
	archive.Span
}

// periods splits a line's time at each restore and reset, newest first. The time between the moment that a restore
// went back to and the restore itself belongs to no period.
func periods(line []*branch) (out []period) {
	p := period{line: line}
	for i, b := range slices.Backward(line) {
		if i == 0 || b.Cause == history.Failover && !b.Fork.IsEmpty() {
			continue
		}
		p.From = b.Began
		out = append(out, p)
		end := b.Began
		if b.Cause == history.Restore {
			end = earlier(end, b.RestoredTo)
		}
		p = period{line[:i], archive.Span{To: earlier(end, p.To)}}
	}
	return append(out, p)
}

func (p period) has(at time.Time) bool {
	return at.After(p.From) && (p.To.IsZero() || !at.After(p.To))
}
