package notify

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"ha/api"
)

// world has agents that share an Outbox, at most one of which may send, and a recipient.
type world struct {
	t         *rapid.T
	now       time.Time
	text      string // the encoded Outbox
	active    int
	agents    []*sender
	issues    map[string]api.Severity // current issues, by code
	delivered []QueuedMessage         // in order of arrival
	count     map[string]int          // by id
	excuse    map[string]bool         // ids that may come twice
}

// sender is an agent, with the message that it is sending.
type sender struct {
	id       string
	cut      bool // cannot reach the Outbox
	watch    Watch
	delivery Delivery
	sending  *QueuedMessage
	of       string // id of the message being sent
	until    time.Time
}

const (
	tick         = 3 * time.Second
	longSend     = 12 * time.Second
	claimTimeout = 15 * time.Second
)

func (w *world) start(i int) {
	id := fmt.Sprint("a", i)
	w.agents[i] = &sender{id: id, watch: Watch{After: after, From: api.Warning}, delivery: Delivery{Channel: "way", Self: id, ClaimTimeout: claimTimeout}}
}

func (w *world) change(a *sender, f func(*Outbox)) bool {
	if !a.cut {
		w.text = Changed(w.text, f)
	}
	return !a.cut
}

func (w *world) arrive(a *sender) {
	w.delivered = append(w.delivered, *a.sending)
	w.count[a.of]++
}

// step does what a Notifier does, without I/O.
func (w *world) step(i int) {
	a := w.agents[i]
	mine := i == w.active && !a.cut
	if !mine {
		a.watch = Watch{After: after, From: api.Warning}
	} else {
		var issues []api.Issue
		for code, severity := range w.issues {
			issues = append(issues, api.Issue{Code: code, Severity: severity, Text: code})
		}
		b := ParseOutbox(w.text)
		a.watch.Poll(w.now, issues, &b)
		w.change(a, func(b *Outbox) {
			b.open(w.now, []string{"way"})
			b.forget(w.now)
			a.watch.Queue(w.now, b, "n1")
		})
	}
	if a.sending != nil {
		if w.now.Before(a.until) {
			return
		}
		var err error
		if rapid.IntRange(0, 3).Draw(w.t, "it fails") == 0 {
			err = errors.New("no")
		} else {
			w.arrive(a)
		}
		a.delivery.Ended(w.now, *a.sending, err)
		a.sending = nil
	}
	b := ParseOutbox(w.text)
	what, l := a.delivery.Next(w.now, &b, mine)
	switch what {
	case StepWait:
		return
	case StepFinish:
		if !w.change(a, func(b *Outbox) { b.finish("way", a.delivery.arrived) }) {
			w.excuse[b.id(l.Number)] = true
		}
		return
	case StepClaim:
		ok := false
		if !w.change(a, func(now *Outbox) { ok = now.claim("way", l.Number, a.id, b.Channels["way"]) }) || !ok {
			return
		}
	case StepSend:
	}
	a.sending, a.of, a.until = &l, b.id(l.Number), w.now.Add(time.Duration(rapid.IntRange(0, int(longSend/tick)).Draw(w.t, "takes"))*tick)
}

// chaos changes something about the world.
func (w *world) chaos() {
	i := rapid.IntRange(0, len(w.agents)-1).Draw(w.t, "agent")
	a := w.agents[i]
	switch rapid.IntRange(0, 9).Draw(w.t, "what") {
	case 0, 1:
		w.active = i
	case 2:
		w.active = -1
	case 3: // it dies, perhaps just after the message had arrived
		if a.sending != nil {
			w.excuse[a.of] = true
			if rapid.Bool().Draw(w.t, "arrived") {
				w.arrive(a)
			}
		}
		if a.delivery.arrived > 0 {
			b := ParseOutbox(w.text)
			w.excuse[b.id(a.delivery.arrived)] = true
		}
		w.start(i)
	case 4:
		a.cut = !a.cut
		if a.sending != nil {
			w.excuse[a.of] = true
		}
	default:
		code := rapid.SampledFrom([]string{"HA-A", "HA-B", "HA-C"}).Draw(w.t, "code")
		switch severity := rapid.SampledFrom([]api.Severity{"", "", api.Info, api.Warning, api.Critical}).Draw(w.t, "severity"); severity {
		case "":
			delete(w.issues, code)
		default:
			w.issues[code] = severity
		}
	}
}

// Despite coordinator changes, crashes and partitions, each issue and its resolution are reported
// once and in order, and the last messages match the final state.
func TestEachIssueIsReportedOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &world{t: t, now: begin, agents: make([]*sender, 3), issues: map[string]api.Severity{}, count: map[string]int{}, excuse: map[string]bool{}}
		for i := range w.agents {
			w.start(i)
		}
		run := func(d time.Duration) {
			for end := w.now.Add(d); w.now.Before(end); w.now = w.now.Add(tick) {
				for i := range w.agents {
					w.step(i)
				}
			}
		}
		for range rapid.IntRange(1, 40).Draw(t, "changes") {
			w.chaos()
			run(time.Duration(rapid.IntRange(1, 10).Draw(t, "ticks")) * tick)
		}
		for _, a := range w.agents {
			a.cut = false
		}
		w.active = 0
		run(maxResolveDelay + 5*time.Minute)
		w.check()
	})
}

func (w *world) check() {
	var history []string
	for _, l := range w.delivered {
		history = append(history, fmt.Sprintf("%d %s %s %s", l.Number, l.Event, l.Code, l.Severity))
	}
	fail := func(format string, args ...any) {
		w.t.Helper()
		w.t.Fatalf(format+"\n%s", append(args, strings.Join(history, "\n"))...)
	}
	for id, n := range w.count {
		if n > 1 && !w.excuse[id] {
			fail("%s was delivered %d times", id, n)
		}
	}
	if !slices.IsSortedFunc(w.delivered, func(x, y QueuedMessage) int { return int(x.Number) - int(y.Number) }) {
		fail("not in order")
	}
	known := map[string]api.Severity{}
	for i, l := range w.delivered {
		if i > 0 && w.delivered[i-1].Number == l.Number {
			continue // a duplicate
		}
		was := known[l.Code]
		switch {
		case l.Event == Appeared && rank(l.Severity) <= rank(was):
			fail("%d: %s was known already", l.Number, l.Code)
		case l.Event == Gone && was == "":
			fail("%d: %s was not known", l.Number, l.Code)
		}
		if known[l.Code] = l.Severity; l.Event == Gone {
			delete(known, l.Code)
		}
	}
	for _, code := range []string{"HA-A", "HA-B", "HA-C"} {
		is := rank(w.issues[code])
		if is < rank(api.Warning) { // below the minimum severity
			is = 0
		}
		if (is > 0) != (known[code] != "") || is > rank(known[code]) {
			fail("%s is %q, and people know %q", code, w.issues[code], known[code])
		}
	}
}
