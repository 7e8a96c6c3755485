// This file decides when an issue has lasted long enough for a notification, has worsened, or is resolved.

package notify

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ha/api"
)

// Watch decides when an issue has lasted long enough to be reported, or has been gone long enough to count as
// resolved. Its timers are local to the agent, and restart when the agent becomes the coordinator.
type Watch struct {
	After time.Duration
	From  api.Severity // minimum severity to report
	last  time.Time
	seen  map[key]*observation
}

// key identifies an issue. The text is excluded because it changes often.
type key struct{ code, node string }

// observation tracks one issue across polls.
type observation struct {
	api.Issue
	rank  int // current severity; 0 if the issue is absent
	since time.Time
	// worse grows while the issue is more severe than last reported, and shrinks otherwise. The issue is reported when
	// worse reaches Watch.After, so an issue that keeps returning is reported, but a single brief one is not.
	worse time.Duration
	gone  time.Duration // how long the issue has been absent
}

const (
	// longestStep is the most that one poll adds to an issue's duration, in case the agent was stalled meanwhile.
	longestStep     = 5 * time.Second
	maxResolveDelay = 15 * time.Minute
)

// Poll records the current issues, comparing them with those already reported in b.
func (w *Watch) Poll(now time.Time, issues []api.Issue, b *Outbox) {
	step := time.Duration(0)
	if !w.last.IsZero() {
		step = min(max(now.Sub(w.last), 0), longestStep)
	}
	w.last = now
	if w.seen == nil {
		w.seen = map[key]*observation{}
	}
	there := merged(issues)
	for _, r := range b.Reported {
		if k := (key{r.Code, r.Node}); r.Severity != "" && w.seen[k] == nil {
			w.seen[k] = &observation{Issue: api.Issue{Code: r.Code, Node: r.Node, Text: r.What}, since: now}
		}
	}
	for k := range there {
		if w.seen[k] == nil {
			w.seen[k] = &observation{since: now}
		}
	}
	for k, s := range w.seen {
		is, here := there[k]
		r, _ := b.reported(k)
		s.update(is, here && rank(is.Severity) >= rank(w.From), rank(r.Severity), now, step, w.After)
		if s.rank == 0 && s.worse == 0 && r.Severity == "" {
			delete(w.seen, k)
		}
	}
}

// update adds step, the time since the last poll, to the issue's timers, unless its state has just changed.
func (s *observation) update(is api.Issue, here bool, known int, now time.Time, step, after time.Duration) {
	before := s.rank
	s.rank = 0
	if here {
		s.Issue, s.rank = is, rank(is.Severity)
	}
	switch {
	case min(before, s.rank) > known:
		s.worse = min(s.worse+step, after)
	case s.rank <= known:
		s.worse = max(s.worse-step, 0)
	}
	if s.worse == 0 && before <= known {
		s.since = now
	}
	switch {
	case s.rank > 0:
		s.gone = 0
	case before == 0:
		s.gone += step
	}
}

// merged combines issues with the same code and node.
func merged(issues []api.Issue) map[key]api.Issue {
	out := map[key]api.Issue{}
	for _, is := range issues {
		is.Text, is.Next = withoutRowValues(is.Text), withoutRowValues(is.Next)
		k := key{is.Code, is.Node}
		was, twice := out[k]
		if !twice {
			out[k] = is
			continue
		}
		if rank(is.Severity) > rank(was.Severity) {
			was.Severity, was.Next = is.Severity, is.Next
		}
		if !strings.Contains(was.Text, is.Text) {
			was.Text += "; " + is.Text
		}
		out[k] = was
	}
	return out
}

// Queue queues the messages that are due, most severe first. Messages that exceed the rate limit are left
// for a later call.
func (w *Watch) Queue(now time.Time, b *Outbox, primary string) {
	var due []*observation
	for k, s := range w.seen {
		r, _ := b.reported(k)
		if s.rank > rank(r.Severity) && s.worse >= w.After || r.Severity != "" && s.rank == 0 && s.gone >= resolveDelay(w.After, r.Times) {
			due = append(due, s)
		}
	}
	slices.SortFunc(due, func(x, y *observation) int {
		return cmp.Or(cmp.Compare(y.rank, x.rank), cmp.Compare(x.Code, y.Code), cmp.Compare(x.Node, y.Node))
	})
	for _, s := range due {
		if !b.allows(now) {
			break
		}
		s.queue(now, b, primary)
	}
}

// queue queues a message for the issue, unless the Outbox already tracks too many issues.
func (s *observation) queue(now time.Time, b *Outbox, primary string) {
	r, known := b.reported(key{s.Code, s.Node})
	m := Message{Code: s.Code, Node: s.Node, Primary: primary}
	switch {
	case s.rank == 0:
		since, until := time.UnixMilli(r.Since).UTC(), now.Add(-s.gone).UTC()
		if until.Before(since) {
			until = now.UTC()
		}
		m.Event = Gone
		m.Severity = r.Severity
		m.What = r.What
		m.Since = since
		m.Until = &until
		r.Severity, r.Since, r.What = "", until.UnixMilli(), ""
	case !known && len(b.Reported) >= maxReported:
		return
	default:
		m.Event, m.Severity, m.What, m.Next, m.Since = Appeared, s.Severity, s.Text, s.Next, s.since.UTC()
		if r.Severity == "" {
			r.Since = s.since.UnixMilli()
			r.Times++
		}
		r.Severity, r.What = s.Severity, oneLine(s.Text, maxNext)
	}
	b.put(r)
	b.add(now, m)
}

// resolveDelay returns how long an issue must be absent to count as resolved. It grows with each recurrence to damp flapping.
func resolveDelay(after time.Duration, times int) time.Duration {
	return max(after, min(after<<min(max(times-1, 0), 10), maxResolveDelay))
}
