package notify

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"ha/api"
	"ha/internal/contain"
	"ha/internal/wait"
	"ha/raftfsm"
)

// Store stores an [Outbox].
type Store interface {
	Read() Outbox
	// Change applies change to the Outbox and saves it. After a concurrent update, change may be called again.
	Change(ctx context.Context, change func(*Outbox)) error
}

// Channel is a way to send notifications: a command or a webhook.
type Channel interface {
	Name() string // the channel's configuration key
	Send(context.Context, Message) error
}

// Source combines a function that polls for issues with the Store that holds the notifications about them.
type Source struct {
	Store Store
	// Poll returns the current status, or false if another agent is responsible for sending these notifications.
	Poll   func(context.Context) (Snapshot, bool)
	active atomic.Bool
	last   atomic.Pointer[Snapshot]
}

// Snapshot holds the parts of the cluster's status that notifications use.
type Snapshot struct {
	Issues   []api.Issue
	Progress []api.Progress
	Primary  string
	// Health and Outlook are copied from `ha status`. They are empty if this agent does not know the cluster's status.
	Health  api.Health
	Outlook string
	// State supplies the events from which changes of primary are detected. If it is nil, no change is reported.
	State *raftfsm.State
}

// quieted returns the issues, with the severity info for those that only show progress. An issue that was already
// reported as a warning remains one, because it must not count as resolved when its repair begins.
func (s Snapshot) quieted(b *Outbox) []api.Issue {
	st, out := api.Status{Progress: s.Progress}, slices.Clone(s.Issues)
	for n, i := range out {
		if r, _ := b.reported(key{i.Code, i.Node}); st.InProgress(i) && rank(r.Severity) < rank(api.Warning) {
			out[n].Severity = api.Info
		}
	}
	return out
}

// Config configures a [Notifier].
type Config struct {
	Self     string // id of the agent
	By       string // name of the agent
	Cluster  func() string
	Name     string // display name of the cluster
	From     api.Severity
	After    time.Duration
	Timeout  time.Duration // time limit for sending one message
	Channels []Channel
	Sources  []*Source
	Log      *slog.Logger
}

// Notifier sends notifications without blocking the rest of the agent.
type Notifier struct {
	Config
	names    []string // the names of the channels
	mu       sync.Mutex
	failures map[origin]failure
}

// failure is the most recent error in sending or saving notifications.
type failure struct {
	text string
	at   time.Time
}

// origin identifies where an error occurred: in one of a Source's channels or, if channel is empty, in its Store.
type origin struct {
	source  *Source
	channel string
}

// New returns a Notifier. Call [Notifier.Run] to start it.
func New(c Config) *Notifier {
	n := &Notifier{Config: c, failures: map[origin]failure{}}
	for _, ch := range c.Channels {
		n.names = append(n.names, ch.Name())
	}
	return n
}

const (
	pollEvery    = time.Second
	deliverEvery = 500 * time.Millisecond
	storeTimeout = 5 * time.Second
	// claimGrace is the time that an agent gets, after the send timeout, to record that it has sent a message.
	claimGrace = 2 * storeTimeout
	// toleratedFailures is how often in a row sending or saving may fail before `ha status` shows a problem.
	toleratedFailures = 2
)

// Run sends notifications until ctx ends.
func (n *Notifier) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, src := range n.Sources {
		wg.Go(contain.Func(ctx, func() { n.watch(ctx, src) }))
	}
	for _, ch := range n.Channels {
		wg.Go(contain.Func(ctx, func() { n.deliver(ctx, ch) }))
	}
	wg.Wait()
}

// watch polls for issues and queues messages.
func (n *Notifier) watch(ctx context.Context, src *Source) {
	w := Watch{After: n.After, From: n.From}
	for failed := 0; ctx.Err() == nil; _ = wait.Idle(ctx, pollEvery) {
		seen, active := src.Poll(ctx)
		src.last.Store(&Snapshot{Health: seen.Health, Outlook: seen.Outlook})
		src.active.Store(active)
		if !active {
			w = Watch{After: n.After, From: n.From}
			failed = 0
			n.clearErrors(src)
			continue
		}
		now, b := time.Now(), src.Store.Read()
		w.Poll(now, seen.quieted(&b), &b)
		err := src.update(ctx, func(b *Outbox) { n.queue(now, b, &w, seen) })
		failed++
		if err == nil {
			failed = 0
			n.setError(origin{source: src}, "")
		} else if failed > toleratedFailures {
			n.setError(origin{source: src}, "cannot save the notification state: "+err.Error())
		}
	}
}

// queue queues the messages that are due.
func (n *Notifier) queue(now time.Time, b *Outbox, w *Watch, seen Snapshot) {
	b.open(now, n.names)
	if seen.State != nil {
		b.queueChanges(now, seen.State, n.From)
	}
	b.By = n.Self
	b.forget(now)
	w.Queue(now, b, seen.Primary)
}

// deliver delivers messages through one channel.
func (n *Notifier) deliver(ctx context.Context, ch Channel) {
	deliveries := make([]*Delivery, len(n.Sources))
	for i := range deliveries {
		deliveries[i] = &Delivery{Channel: ch.Name(), Self: n.Self, ClaimTimeout: n.Timeout + claimGrace}
	}
	for ctx.Err() == nil {
		again := false
		for i, src := range n.Sources {
			again = n.step(ctx, ch, src, deliveries[i]) || again
		}
		if !again {
			_ = wait.For(ctx, deliverEvery)
		}
	}
}

// step performs the next step of d and reports whether it made progress.
func (n *Notifier) step(ctx context.Context, ch Channel, src *Source, d *Delivery) bool {
	b, active := src.Store.Read(), src.active.Load()
	what, msg := d.Next(time.Now(), &b, active)
	switch what {
	case StepWait:
		return false
	case StepFinish:
		return src.update(ctx, func(b *Outbox) { b.finish(d.Channel, d.arrived) }) == nil
	case StepClaim:
		if lost := msg.Number - b.Channels[d.Channel].Done - 1; lost > 0 {
			n.Log.Error("notification queue full; oldest messages dropped", "way", d.Channel, "lost", lost)
		}
		mine := false
		if src.update(ctx, func(now *Outbox) { mine = now.claim(d.Channel, msg.Number, d.Self, b.Channels[d.Channel]) }) != nil || !mine {
			return false
		}
	case StepSend:
	}
	m := msg.Message
	if last := src.last.Load(); last != nil {
		m.Health, m.Outlook = last.Health, last.Outlook
	}
	err := n.send(ctx, ch, b.id(msg.Number), m)
	if ctx.Err() != nil { // the agent is stopping; the next responsible agent sends the message, possibly as a duplicate
		return false
	}
	dropped := d.Ended(time.Now(), msg, err)
	n.report(origin{src, d.Channel}, msg, d.tries, err, dropped)
	return true
}

func (src *Source) update(ctx context.Context, change func(*Outbox)) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return src.Store.Change(ctx, change)
}

func (n *Notifier) send(ctx context.Context, ch Channel, id string, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, n.Timeout)
	defer cancel()
	m.ID, m.Cluster, m.Name, m.By = id, n.Cluster(), n.Name, n.By
	m.Text = m.sentence()
	return ch.Send(ctx, m)
}

// report logs the result of a delivery attempt.
func (n *Notifier) report(at origin, msg QueuedMessage, tries int, err error, dropped bool) {
	about := []any{"way", at.channel, "event", msg.Event, "code", msg.Code, "node", msg.Node}
	switch {
	case err == nil:
		n.Log.Info("notification sent", append(about, "what", msg.What)...)
		n.setError(at, "")
		return
	case dropped:
		n.Log.Error("notification dropped", append(about, "what", msg.What, "err", err)...)
	case tries == 1:
		n.Log.Warn("cannot send notification", append(about, "err", err)...)
	}
	if tries > toleratedFailures || dropped {
		n.setError(at, "notify."+at.channel+": "+err.Error())
	}
}

func (n *Notifier) setError(at origin, text string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failures[at] = (failure{text, time.Now()})
	if text == "" {
		delete(n.failures, at)
	}
}

// clearErrors clears the errors of a Source that another agent is now responsible for.
func (n *Notifier) clearErrors(src *Source) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.failures, func(at origin, _ failure) bool { return at.source == src })
}

// Failures returns the current delivery errors. With one channel, an error expires after an hour, because weeks may
// pass before another message shows that the channel works again. With several channels errors never expire,
// because a working channel would then wrongly announce that the problem is resolved.
func (n *Notifier) Failures() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var out []string
	for _, x := range n.failures {
		if len(n.Channels) > 1 || time.Since(x.at) < maxMessageAge {
			out = append(out, x.text)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
