package notify

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"ha/api"
)

// Watch says which issues have lasted for long enough to be told, and which have been gone for long
// enough. It belongs to one agent, and begins anew when that one's turn begins.
type Watch struct {
	After time.Duration
	From  api.Severity // what is less severe is nothing
	last  time.Time
	seen  map[key]*sight
}

// key is what makes two issues the same: their texts change all the time.
type key struct{ code, node string }

// sight is what was seen of an issue.
type sight struct {
	api.Issue
	rank  int // now; 0: it is not there
	since time.Time
	// worse is for how long it was worse than people know, less for how long it was not. So what
	// comes and goes all the time is told, and what was there twice for a moment is not.
	worse time.Duration
	gone  time.Duration // since when it has been away
}

const (
	// longestStep is how much one look counts at most: an agent that stood still has seen nothing.
	longestStep = 5 * time.Second
	longestCalm = 15 * time.Minute
)

// Look takes in how things are now, for people who know what is in the book.
func (w *Watch) Look(now time.Time, issues []api.Issue, b *Book) {
	step := time.Duration(0)
	if !w.last.IsZero() {
		step = min(max(now.Sub(w.last), 0), longestStep)
	}
	w.last = now
	if w.seen == nil {
		w.seen = map[key]*sight{}
	}
	there := merged(issues)
	for _, t := range b.Told {
		if k := (key{t.Code, t.Node}); t.Severity != "" && w.seen[k] == nil {
			w.seen[k] = &sight{Issue: api.Issue{Code: t.Code, Node: t.Node, Text: t.What}, since: now}
		}
	}
	for k := range there {
		if w.seen[k] == nil {
			w.seen[k] = &sight{since: now}
		}
	}
	for k, s := range w.seen {
		is, here := there[k]
		t, _ := b.told(k)
		s.look(is, here && rank(is.Severity) >= rank(w.From), rank(t.Severity), now, step, w.After)
		if s.rank == 0 && s.worse == 0 && t.Severity == "" {
			delete(w.seen, k)
		}
	}
}

// look counts the time since the last look for what held at both ends of it.
func (s *sight) look(is api.Issue, here bool, known int, now time.Time, step, after time.Duration) {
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

// merged makes one of what a person would take for one.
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

// Tell puts into the book what is due, the worst first, and says whether there was anything.
// What the pace does not allow stays due as long as it lasts.
func (w *Watch) Tell(now time.Time, b *Book, primary string) bool {
	var due []*sight
	for k, s := range w.seen {
		t, _ := b.told(k)
		if s.rank > rank(t.Severity) && s.worse >= w.After || t.Severity != "" && s.rank == 0 && s.gone >= calm(w.After, t.Times) {
			due = append(due, s)
		}
	}
	slices.SortFunc(due, func(x, y *sight) int {
		return cmp.Or(cmp.Compare(y.rank, x.rank), cmp.Compare(x.Code, y.Code), cmp.Compare(x.Node, y.Node))
	})
	told := false
	for _, s := range due {
		if !b.room(now) {
			break
		}
		told = s.tell(now, b, primary) || told
	}
	return told
}

// tell says whether the book had room for it.
func (s *sight) tell(now time.Time, b *Book, primary string) bool {
	t, known := b.told(key{s.Code, s.Node})
	m := Message{Code: s.Code, Node: s.Node, Primary: primary}
	switch {
	case s.rank == 0:
		since, until := time.UnixMilli(t.Since).UTC(), now.Add(-s.gone).UTC()
		if until.Before(since) {
			until = now.UTC()
		}
		m.Event, m.Severity, m.What, m.Since, m.Until = Gone, t.Severity, t.What, since, &until
		t.Severity, t.Since, t.What = "", until.UnixMilli(), ""
	case !known && len(b.Told) >= maxTold:
		return false
	default:
		m.Event, m.Severity, m.What, m.Next, m.Since = Appeared, s.Severity, s.Text, s.Next, s.since.UTC()
		if t.Severity == "" {
			t.Since = s.since.UnixMilli()
			t.Times++
		}
		t.Severity, t.What = s.Severity, oneLine(s.Text, maxNext)
	}
	b.put(t)
	b.add(now, m)
	return true
}

// calm is how long an issue has to be gone to be over: longer each time that it came back, so that
// what flaps is told ever more rarely.
func calm(after time.Duration, times int) time.Duration {
	return max(after, min(after<<min(max(times-1, 0), 10), longestCalm))
}
