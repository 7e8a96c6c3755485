// This file decides which logs need not be read. Commit times can jump, so no log rules out those before or after it.

package search

import (
	"slices"
	"time"

	"ha/backup/archive"
	"ha/mysqlctl/binlog"
)

// clockSlack widens the period to search, for hosts whose clocks differ a little.
const clockSlack = time.Minute

// skippable returns, by name, the logs that another archive has supplied, or that lie outside the period.
func (s *archiveSearcher) skippable(logs []archive.Log) map[string]archive.Log {
	skip := map[string]archive.Log{}
	for i, log := range logs {
		supplied := s.rest != nil && log.Before.Contains(*s.rest)
		mayGrow := i == len(logs)-1 && !archive.IsPiece(log.Name)
		if log.Damage == "" && (supplied || !mayGrow && !s.mayMatch(logs, i)) {
			skip[log.Name] = log
		}
	}
	return skip
}

// mayMatch reports whether a log may have commits in the period. One without a summary of its times is taken to lie
// between its neighbours, because its own first commit may be misdated.
func (s *searcher) mayMatch(logs []archive.Log, i int) bool {
	if logs[i].Runs != nil {
		return slices.ContainsFunc(logs[i].Runs, func(run binlog.Run) bool { return s.overlaps(run.From, run.To) })
	}
	toNext := slices.IndexFunc(logs[i+1:], func(log archive.Log) bool { return !log.First.IsZero() })
	if toNext < 0 {
		return true
	}
	var times []time.Time
	for _, log := range logs[max(i-1, 0) : i+toNext+2] {
		if !log.First.IsZero() {
			times = append(times, log.First, log.Last)
		}
	}
	return !slices.IsSortedFunc(times, time.Time.Compare) || s.overlaps(times[0], times[len(times)-1])
}

func (s *searcher) overlaps(from, to time.Time) bool {
	return !s.beforeSince(to) && (s.Until.IsZero() || !from.After(s.Until.Add(clockSlack)))
}

// beforeSince reports whether a log that ends at the given time is too old for the search.
func (s *searcher) beforeSince(at time.Time) bool {
	return !at.IsZero() && at.Add(clockSlack).Before(s.Since)
}
