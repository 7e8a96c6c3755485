// This file models clusters and their store. The model knows the rows themselves, which the planner never sees.

package plan_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"ha/backup/archive"
	"ha/backup/plan"
	"ha/internal/history"
	"ha/mysqlctl/binlog"
	"ha/mysqlctl/gtid"
)

// row is one change of the data. Rows are compared by identity, because GTIDs are reused.
type row struct {
	at, logged time.Time // when it was committed, and what the log says
	id, after  gtid.Set  // its GTID, which is empty if it bypassed the log, and the server's GTIDs with it
	era        *era
	header     binlog.TxHeader
}

func (r *row) unlogged() bool { return r.id.IsEmpty() }

type rows []*row

// shared returns the length of the common prefix.
func (a rows) shared(b rows) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

func (a rows) before(at time.Time) rows {
	if i := slices.IndexFunc(a, func(r *row) bool { return !r.at.Before(at) }); i >= 0 {
		return a[:i]
	}
	return a
}

// era is the truth about one history.
type era struct {
	history.History
	line     history.Line
	parent   *era
	rows     rows
	base     int      // the number of rows that precede the servers' binary logs
	baseSet  gtid.Set // the GTIDs at that point
	settled  int      // the number of rows that every server has
	restores int      // how often the data were prepared for a new cluster
	server   uint32
	legacy   bool // it runs a release that records no histories
	writers  []*archiver
}

func (e *era) setAt(n int) gtid.Set {
	if n <= e.base {
		return e.baseSet
	}
	return e.rows[n-1].after
}

func (e *era) label() history.Line {
	if e.legacy {
		return nil
	}
	return e.line
}

func (e *era) descendsFrom(a *era) bool { return e != nil && (e == a || e.parent.descendsFrom(a)) }

func (e *era) root() *era {
	for e.parent != nil {
		e = e.parent
	}
	return e
}

// asOf returns the era whose rows are e's data of the given time, or nil if a restore has undone that time.
func (e *era) asOf(at time.Time) *era {
	for x := e; x.parent != nil && !at.After(x.Began); x = x.parent {
		if x.Cause == history.Restore && at.After(x.RestoredTo) {
			return nil
		}
		if x.Cause != history.Failover {
			e = x.parent
		}
	}
	return e
}

type archiver struct {
	where string
	next  int // the first row that it has not stored
}

// object is the truth about a backup, a log, an archive or a cluster's record.
type object struct {
	era    *era
	rows   rows      // the data at its end
	from   int       // a log's first row
	stored time.Time // when a backup was completed
}

type world struct {
	*rand.Rand
	plan.Contents
	mariaDB    bool
	lossy      bool // objects get lost, and clusters end without archiving their last transactions
	now        time.Time
	skew       skew
	prunedTo   time.Time
	eras, live []*era
	objects    map[string]object
	serial     uint32
	trace      []string
	covered    map[string]int
	fail       func(format string, args ...any)
}

func pick[T any](w *world, from []T) T { return from[w.IntN(len(from))] }

func (w *world) name(kind string) string {
	w.serial++
	return fmt.Sprint(kind, w.serial)
}

func (w *world) note(kind string, details ...any) {
	w.covered[kind]++
	w.trace = append(w.trace, fmt.Sprint(w.now.Format("15:04:05.000 "), kind, " ", details))
}

// pass advances the clock by up to the given time.
func (w *world) pass(most time.Duration) time.Time {
	w.now = w.now.Add(time.Duration(1+w.Int64N(most.Milliseconds())) * time.Millisecond)
	return w.now
}

func (w *world) index(where string) *archive.Index {
	return &w.Archives[slices.IndexFunc(w.Archives, func(x archive.Index) bool { return x.Where == where })]
}

func (w *world) era(id string) *era {
	return w.eras[slices.IndexFunc(w.eras, func(e *era) bool { return e.ID == id })]
}

// begin starts a history. All clusters draw on the same few servers, so their GTIDs collide.
func (w *world) begin(e *era) *era {
	e.History, e.rows, e.writers = e.line.Current(), slices.Clone(e.rows), nil
	w.eras, w.live = append(w.eras, e), append(w.live, e)
	w.note("history", e.ID, "of", e.Parent, e.Fork, e.RestoredTo)
	w.switchOver(e)
	w.record(e, 0)
	w.addArchiver(e)
	return e
}

func (w *world) bootstrap(legacy bool) *era {
	e := w.begin(&era{line: history.Line{history.First(w.name("c"))}, legacy: legacy, settled: 1})
	w.write(e)
	return e
}

func (w *world) end(e *era) {
	w.live, e.writers = slices.DeleteFunc(w.live, func(x *era) bool { return x == e }), nil
}

func (w *world) switchOver(e *era) { e.server = 1 + w.Uint32N(2) }

func (w *world) write(e *era) {
	for range 1 + w.IntN(3) {
		r, set := &row{at: w.pass(900 * time.Millisecond), era: e}, e.setAt(len(e.rows))
		if w.mariaDB {
			g := gtid.DomainGTID{ServerID: e.server, Number: set.Count() + 1}
			r.logged, r.id, r.after = r.at.Truncate(time.Second), g.Alone(), set.Union(g.Through())
			r.header.UUID, r.header.Tag, r.header.Number = g.Parts()
		} else {
			uuid := fmt.Sprintf("00000000-0000-0000-0000-%012d", e.server)
			r.id = gtid.MustParse(fmt.Sprintf("%s:%d", uuid, set.Only(uuid).Count()+1))
			r.logged, r.after = r.at, set.Union(r.id)
			r.header = binlog.TxHeader{UUID: uuid, Number: r.after.Only(uuid).Count()}
		}
		r.logged = r.logged.Add(w.skew.primary)
		r.header.At = r.logged
		e.rows = append(e.rows, r)
		w.note("write", e.ID, len(e.rows), r.after)
	}
}

// record writes the cluster's record, which says that the first n rows are archived.
func (w *world) record(e *era, n int) {
	if e.legacy {
		return
	}
	k := plan.Cluster{Line: e.line, Seen: w.now}
	if n > 0 {
		k.Archived = e.setAt(n)
	}
	w.Clusters = append(slices.DeleteFunc(w.Clusters, func(k plan.Cluster) bool { return k.Line.Current().Cluster == e.Cluster }), k)
	w.objects[e.Cluster] = object{era: e, rows: e.rows[:n]}
}

func (w *world) addArchiver(e *era) {
	a, set := &archiver{w.name("archive"), e.base}, plan.Archived(&w.Contents, e.ID)
	for a.next < len(e.rows) && set.Contains(e.rows[a.next].after) {
		a.next++
	}
	if !e.setAt(len(e.rows)).Contains(set) {
		w.fail("an archive of %s is to begin after %s, which its servers lack", e.ID, set)
	}
	e.writers, w.Archives = append(e.writers, a), append(w.Archives, archive.Index{Where: a.where, Line: e.label()})
	w.objects[a.where] = object{era: e}
	w.note("archiver", e.ID, a.where, set)
}

// store archives up to n rows as one log.
func (w *world) store(e *era, a *archiver, n int) {
	x, from := w.index(a.where), a.next
	a.next = min(from+n, len(e.rows))
	w.pass(50 * time.Millisecond)
	if logged := slices.DeleteFunc(slices.Clone(e.rows[from:a.next]), (*row).unlogged); len(logged) > 0 {
		log := archive.Log{Name: w.name("log"), Before: e.setAt(from), After: e.setAt(a.next), First: logged[0].logged, Last: logged[len(logged)-1].logged}
		if !e.legacy {
			var times binlog.Times
			for _, r := range logged {
				times.Add(r.header)
			}
			log.Runs = times.Runs()
		}
		x.Logs, w.objects[log.Name] = append(x.Logs, log), object{era: e, rows: e.rows[:a.next], from: from}
		w.note("log", a.where, log.Name, log.Before, "to", log.After)
	}
	if a.next == len(e.rows) && (!w.lossy || w.IntN(2) == 0) {
		x.Complete, w.objects[a.where] = archive.Complete{Set: e.setAt(a.next), Until: w.now.Add(w.skew.archiver)}, object{era: e, rows: e.rows}
		w.note("complete", a.where)
	}
	if !w.lossy || w.IntN(2) == 0 {
		w.record(e, a.next)
	}
}

func (w *world) flush(e *era) {
	for a, more := pick(w, e.writers), true; more; more = a.next < len(e.rows) {
		w.store(e, a, 1+w.IntN(4))
	}
}
