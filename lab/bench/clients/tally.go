package main

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// tally is what one client saw of a series of events.
type tally struct {
	errors    int // of the active sessions
	deadlocks int // each was retried
	idleLost  int
	// atCommit describes the errors of commits at a crash, and faults all other errors.
	atCommit, faults []string
	// For each event: the longest wait of a session for a commit, and the longest time without any session's commit.
	pauses, gaps []time.Duration
}

func count(c client, events []event) tally {
	var t tally
	for i, e := range events {
		for _, s := range c.sessions() {
			for _, a := range s.history() {
				if a.end.Before(e.start) || !a.end.Before(e.end) {
					continue
				}
				t.deadlocks += a.deadlocks
				if a.err == nil {
					continue
				}
				kind := "active"
				if s == c.idle {
					kind = "idle"
					t.idleLost++
				} else {
					t.errors++
				}
				if e.crash && a.commitSent {
					t.atCommit = append(t.atCommit, fmt.Sprint(c.stack, ": ", a.err))
					continue
				}
				t.faults = append(t.faults, fmt.Sprintf("%d, %s session, from %+d to %+d ms: %v",
					i+1, kind, a.start.Sub(e.struck).Milliseconds(), a.end.Sub(e.struck).Milliseconds(), a.err))
			}
		}
		pause, gap := e.waits(c.active)
		t.pauses, t.gaps = append(t.pauses, pause), append(t.gaps, gap)
	}
	return t
}

// checkCommits fails for each crash at which more commits failed through the router than it has counted as unknown.
func checkCommits(cs clients, events []event) error {
	var errs []error
	for i, e := range events {
		var failed []string
		for _, c := range cs {
			if c.path == viaRouter {
				failed = append(failed, count(c, []event{e}).atCommit...)
			}
		}
		if len(failed) > e.unknown {
			errs = append(errs, fmt.Errorf("crash %d: %d commits failed, but only %d stayed unknown: %q", i+1, len(failed), e.unknown, failed))
		}
	}
	return errors.Join(errs...)
}

func (e event) waits(sessions []*session) (pause, gap time.Duration) {
	during := func(from, to time.Time) time.Duration {
		if to.Before(e.struck) || from.After(e.recovered) {
			return 0
		}
		return to.Sub(from)
	}
	var commits []time.Time
	for _, s := range sessions {
		var first time.Time // the session's first attempt since its last commit
		for _, a := range s.history() {
			if first.IsZero() {
				first = a.start
			}
			if a.err == nil {
				pause = max(pause, during(first, a.end))
				first, commits = time.Time{}, append(commits, a.end)
			}
		}
	}
	slices.SortFunc(commits, time.Time.Compare)
	for i := 1; i < len(commits); i++ {
		gap = max(gap, during(commits[i-1], commits[i]))
	}
	return pause, gap
}

// rowCounts compares the attempts with the rows of a server.
type rowCounts struct {
	acknowledged, lost, doubled int
	unacknowledged              int // committed, although the client got an error
}

// countRows takes the number of rows for each attempt.
func countRows(cs clients, stored map[int64]int) rowCounts {
	var n rowCounts
	for _, c := range cs {
		for _, s := range c.sessions() {
			for _, a := range s.history() {
				if a.err == nil {
					n.acknowledged++
				}
				switch rows := stored[a.id]; {
				case rows > 1:
					n.doubled++
				case rows == 0 && a.err == nil:
					n.lost++
				case rows == 1 && a.err != nil:
					n.unacknowledged++
				}
			}
		}
	}
	return n
}
