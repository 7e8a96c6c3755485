// This file judges the single transactions around a restore's time. It sees the small setbacks that runs hide.

package plan

import (
	"fmt"
	"slices"
	"time"

	"ha/internal/coded"
	"ha/mysqlctl/binlog"
)

// maxCandidates limits the GTIDs that are offered in place of a time.
const maxCandidates = 4

// Stops finds the places that a time may mean. The zero value is ready for use.
type Stops struct {
	// Candidates describes the transactions before which the replay could stop.
	Candidates []string
	// LeftOut is the first transaction that is dated before the time, but follows the stop.
	LeftOut string

	stop, latest time.Time // the date of the first candidate, and the latest one since
	past         bool      // the last transaction was not before the time
	setback      string    // why the stop may be dated too late
}

// Skip passes over the next log and returns true, unless its transactions are needed.
func (s *Stops) Skip(runs []binlog.Run, limit time.Time) bool {
	nearStop := s.latest.Sub(s.stop) <= binlog.OrdinaryDisorder(true)
	needed := slices.ContainsFunc(runs, func(run binlog.Run) bool {
		crosses := !run.To.Before(limit)
		if s.past {
			crosses = run.From.Before(limit)
		}
		addsCandidate := crosses && len(s.Candidates) < maxCandidates
		precedesStop := nearStop && run.From.Before(s.stop)
		return addsCandidate || precedesStop
	})
	if needed {
		return false
	}
	for _, run := range runs {
		s.latest = later(s.latest, run.To)
	}
	return true
}

// Add takes the next transaction. limit is the earliest date that ends the replay.
func (s *Stops) Add(h binlog.TxHeader, limit time.Time) {
	early := h.At.Before(limit)
	contradicts := s.setback == "" && s.contradicts(&h)
	if contradicts {
		s.setback = fmt.Sprintf("from %s to %s at %s", stamp(s.latest), stamp(h.At), &h)
	}
	if !early && (!s.past || contradicts) && len(s.Candidates) < maxCandidates {
		s.Candidates = append(s.Candidates, fmt.Sprintf("%s (dated %s)", &h, stamp(h.At)))
	}
	if !early && s.stop.IsZero() {
		s.stop = h.At
	}
	if early && s.past && s.LeftOut == "" {
		s.LeftOut = h.String()
	}
	s.past = !early
	s.latest = later(s.latest, h.At)
}

// contradicts reports whether a later transaction is dated before the stop. The timeline has judged the larger setbacks.
func (s *Stops) contradicts(h *binlog.TxHeader) bool {
	if !h.At.Before(s.stop) {
		return false
	}
	_, domains := h.Domain()
	size := s.latest.Sub(h.At)
	// MariaDB logs the second in which a statement began, so concurrent statements overlap at the turn of any second.
	overlap := domains && size <= time.Second
	return !overlap && size <= binlog.OrdinaryDisorder(domains)
}

// Check refuses a time if the stop may have been committed before it.
func (s *Stops) Check(at time.Time) error {
	if s.setback == "" {
		return nil
	}
	return coded.Refused(coded.CodeClock, "cannot tell which transactions were committed before %s: the commit times in the logs "+
		"go backwards %s (a clock was wrong or, on MariaDB, a statement ran that long)", stamp(at), s.setback).WithHint(gtidHint)
}
