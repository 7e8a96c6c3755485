package search

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"ha/mysqlctl/binlog"
	"ha/mysqlctl/binlog/summary"
	"ha/mysqlctl/gtid"
)

// Result is the outcome of a search.
type Result struct {
	// Transactions holds the newest matches, oldest first.
	Transactions []summary.Transaction `json:"transactions"`
	// Limited means that the search stopped at the limit, so that earlier transactions may match too.
	Limited bool `json:"limited"`
	// Sources names the archives and servers that were searched.
	Sources []string `json:"sources"`
	// From and To are the period that was searched. They are zero if the logs hold no transaction.
	From time.Time `json:"from,omitzero"`
	To   time.Time `json:"to,omitzero"`
	// Damaged names the logs that could not be read to their end, with the reason.
	Damaged []string `json:"damaged,omitempty"`
	// Warnings describes other reasons for which transactions may be missing.
	Warnings []string `json:"warnings,omitempty"`

	// End is the GTID set at the end of the newest archived log. It is nil if no archive was searched.
	End *gtid.Set `json:"-"`
}

// Append adds the result of a search of later transactions.
func (r *Result) Append(later Result, limit int) {
	r.Transactions = append(r.Transactions, later.Transactions...)
	if extra := len(r.Transactions) - limit; extra > 0 {
		r.Transactions, r.Limited = r.Transactions[extra:], true
	}
	r.Limited = r.Limited || later.Limited
	r.Sources = append(r.Sources, later.Sources...)
	r.Damaged, r.Warnings = append(r.Damaged, later.Damaged...), append(r.Warnings, later.Warnings...)
	r.cover(later.From)
	r.cover(later.To)
	if r.Limited {
		r.From = r.Transactions[0].Time
	}
}

// cover extends the searched period to include at.
func (r *Result) cover(at time.Time) {
	if at.IsZero() {
		return
	}
	if r.From.IsZero() || at.Before(r.From) {
		r.From = at.UTC()
	}
	if at.After(r.To) {
		r.To = at.UTC()
	}
}

// Progress describes the progress of a search.
type Progress struct {
	File  string `json:"file"`
	Left  int    `json:"left"`  // earlier files that may have to be read
	Bytes int64  `json:"bytes"` // read from all files so far
}

// progressEvery is how often a search reports its progress.
const progressEvery = time.Second

// searcher collects the matches of files that it is given newest first.
type searcher struct {
	*Filter
	result   Result
	report   func(Progress)
	progress Progress
	reported time.Time
}

func newSearcher(f *Filter, report func(Progress)) *searcher {
	return &searcher{Filter: f, report: report, reported: time.Now(), result: Result{Transactions: []summary.Transaction{}, Sources: []string{}}}
}

// scanned describes a file after it has been read.
type scanned struct {
	binlog.Head
	end gtid.Set // the GTID set after the last intact transaction
}

// scan reads one log. If only is not nil, it ignores transactions outside that set.
func (s *searcher) scan(ctx context.Context, in io.Reader, only *gtid.Set) (scanned, error) {
	scanner := summary.NewScanner(&meter{ctx, in, s})
	defer scanner.Close()
	scanner.Wanted = func(h *binlog.TxHeader) bool {
		since := s.Since
		if _, wholeSeconds := h.Domain(); wholeSeconds {
			since = since.Truncate(time.Second)
		}
		return (h.Length == 0 || h.Length >= s.MinBytes) && !h.At.Before(since) && (s.Until.IsZero() || h.At.Before(s.Until)) &&
			(only == nil || only.Has(h.UUID, h.Tag, h.Number))
	}
	room := s.Limit - len(s.result.Transactions)
	var found []summary.Transaction
	err := scanner.Scan(func(t summary.Transaction) {
		s.result.cover(t.Time)
		if t.Changes == nil || t.Bytes < s.MinBytes || !s.matches(t) {
			return
		}
		if found = append(found, t); len(found) > room {
			found, s.result.Limited = found[1:], true
		}
	})
	s.result.Transactions = slices.Insert(s.result.Transactions, 0, found...)
	seen, seenErr := scanner.Seen()
	return scanned{scanner.Head, scanner.Head.Before.Union(seen)}, errors.Join(err, seenErr)
}

// full reports whether the limit is reached. The caller has more logs to search, which may hold more matches.
func (s *searcher) full() bool {
	s.result.Limited = len(s.result.Transactions) == s.Limit
	return s.result.Limited
}

func (s *searcher) damaged(name string, err error) {
	s.result.Damaged = append(s.result.Damaged, fmt.Sprintf("%s: %v", name, err))
}

func (s *searcher) warn(format string, args ...any) {
	s.result.Warnings = append(s.result.Warnings, fmt.Sprintf(format, args...))
}

// finish narrows the searched period to the query's, and returns the result.
func (s *searcher) finish() Result {
	r := s.result
	if r.From.Before(s.Since) && s.Since.Before(r.To) {
		r.From = s.Since.UTC()
	}
	if r.From.Before(s.Until) && s.Until.Before(r.To) {
		r.To = s.Until.UTC()
	}
	if r.Limited {
		r.From = r.Transactions[0].Time
	}
	return r
}

// meter reports the progress of reading a log, and ends the reading when its context ends.
type meter struct {
	ctx context.Context
	in  io.Reader
	s   *searcher
}

func (m *meter) Read(p []byte) (int, error) {
	if err := context.Cause(m.ctx); err != nil {
		return 0, err
	}
	n, err := m.in.Read(p)
	m.s.progress.Bytes += int64(n)
	if time.Since(m.s.reported) >= progressEvery {
		m.s.reported = time.Now()
		m.s.report(m.s.progress)
	}
	if err != io.EOF && (errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF)) { //nolint:errorlint // only io.EOF itself is a regular end
		err = fmt.Errorf("the data are truncated: %s", err.Error()) // not wrapped, so that it is not taken for a log that is being written
	}
	return n, err
}
