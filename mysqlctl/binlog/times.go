// This file summarises the commit times of a log, which can jump in both directions.

package binlog

import (
	"slices"
	"time"

	"ha/mysqlctl/gtid"
)

const (
	// runPause is the time without a commit that ends a run.
	runPause = time.Minute
	// maxRuns limits the summary of one log.
	maxRuns = 256
)

// OrdinaryDisorder returns how far the times in a log go back although no clock is wrong. MariaDB, whose GTIDs have
// domains, logs when a statement began, and the statement may then wait for a lock.
func OrdinaryDisorder(domains bool) time.Duration {
	if domains {
		return time.Minute
	}
	return time.Second
}

// Run describes consecutive transactions whose times neither pause nor go back by more than is ordinary.
type Run struct {
	// From and To are the earliest and the latest time.
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
	// First and Last are the GTIDs of the first and the last transaction.
	First gtid.Set `json:"first"`
	Last  gtid.Set `json:"last"`
	// Mixed is true if the times do go back, because the log has too many jumps to list.
	Mixed bool `json:"mixed,omitempty"`
}

// GTID returns the set with only this transaction.
func (b *TxHeader) GTID() gtid.Set {
	if g, ok := b.Domain(); ok {
		return g.Alone()
	}
	set, _ := gtid.Parse(b.String()) // empty for an anonymous transaction
	return set
}

// Times divides a log into runs. The zero value is ready for use.
type Times struct {
	runs []Run
	last TxHeader
}

// Add takes the log's next transaction.
func (t *Times) Add(h TxHeader) {
	at := h.At.UTC()
	if !t.continues(&h) {
		t.runs = append(t.Runs(), Run{From: at, To: at, First: h.GTID()})
	}
	t.runs[len(t.runs)-1].include(at)
	t.last = h
	if len(t.runs) > maxRuns {
		t.mergeClosest()
	}
}

// Runs returns the runs so far.
func (t *Times) Runs() []Run {
	if n := len(t.runs); n > 0 {
		t.runs[n-1].Last = t.last.GTID()
	}
	return t.runs
}

func (t *Times) continues(h *TxHeader) bool {
	if len(t.runs) == 0 {
		return false
	}
	jump := h.At.Sub(t.runs[len(t.runs)-1].To)
	if jump >= 0 {
		return jump <= runPause
	}
	_, domains := h.Domain()
	return jump.Abs() <= OrdinaryDisorder(domains)
}

// mergeClosest joins the two runs with the smallest jump between them.
func (t *Times) mergeClosest() {
	jump := func(i int) time.Duration { return t.runs[i].From.Sub(t.runs[i-1].To) }
	best := 1
	for i := 2; i < len(t.runs); i++ {
		if jump(i).Abs() < jump(best).Abs() {
			best = i
		}
	}
	run, next := &t.runs[best-1], t.runs[best]
	run.Mixed = run.Mixed || next.Mixed || jump(best) < 0
	run.Last = next.Last
	run.include(next.From)
	run.include(next.To)
	t.runs = slices.Delete(t.runs, best, best+1)
}

func (r *Run) include(at time.Time) {
	if at.Before(r.From) {
		r.From = at
	}
	if at.After(r.To) {
		r.To = at
	}
}

// Misdated lists periods whose times came from a wrong clock.
type Misdated []Run

// Has reports whether a time lies in one of the periods.
func (m Misdated) Has(at time.Time) bool {
	return slices.ContainsFunc(m, func(r Run) bool { return !at.Before(r.From) && !at.After(r.To) })
}
