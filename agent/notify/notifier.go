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
	"ha/internal/wait"
	"ha/raftfsm"
)

// Store stores an [Outbox].
type Store interface {
	Read() Outbox
	// Change may call change again after a concurrent update.
	Change(ctx context.Context, change func(*Outbox)) error
}

// Channel is a way to send notifications: a command or a webhook.
type Channel interface {
	Name() string // the channel's configuration key
	Send(context.Context, Message) error
}

// Source pairs a source of issues with the store for its notifications.
type Source struct {
	Store Store
	// Poll returns the current status, or false if another agent is responsible for sending.
	Poll   func(context.Context) (Snapshot, bool)
	active atomic.Bool
	last   atomic.Pointer[Snapshot]
}

// Snapshot holds the parts of the cluster's status that notifications use.
type Snapshot struct {
	Issues  []api.Issue
	Primary string
	// Health and Outlook come from the status, and are empty if this agent does not know it.
	Health  api.Health
	Outlook string
	// State supplies the events from which changes of primary are detected. If it is nil, no change is reported.
	State *raftfsm.State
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
	names   []string // the names of the channels
	mu      sync.Mutex
	trouble map[origin]trouble
}

// trouble is the most recent error in sending or saving notifications.
type trouble struct {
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
	t := &Notifier{Config: c, trouble: map[origin]trouble{}}
	for _, w := range c.Channels {
		t.names = append(t.names, w.Name())
	}
	return t
}

const (
	pollEvery    = time.Second
	deliverEvery = 500 * time.Millisecond
	storeTimeout = 5 * time.Second
	// claimGrace is the time, beyond the send timeout, that an agent has to record a message's result.
	claimGrace = 2 * storeTimeout
	// toleratedFailures is how many failures are tolerated before the status reports them.
	toleratedFailures = 2
)

// Run sends notifications until ctx ends.
func (t *Notifier) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, d := range t.Sources {
		wg.Go(func() { t.watch(ctx, d) })
	}
	for _, w := range t.Channels {
		wg.Go(func() { t.deliver(ctx, w) })
	}
	wg.Wait()
}

// watch polls for issues and queues messages.
func (t *Notifier) watch(ctx context.Context, d *Source) {
	w := Watch{After: t.After, From: t.From}
	for failed := 0; ctx.Err() == nil; _ = wait.Idle(ctx, pollEvery) {
		seen, active := d.Poll(ctx)
		d.last.Store(&Snapshot{Health: seen.Health, Outlook: seen.Outlook})
		if d.active.Store(active); !active {
			w = Watch{After: t.After, From: t.From}
			failed = 0
			t.clearErrors(d)
			continue
		}
		now, b := time.Now(), d.Store.Read()
		w.Poll(now, seen.Issues, &b)
		limited, cancel := context.WithTimeout(ctx, storeTimeout)
		err := d.Store.Change(limited, func(b *Outbox) { t.queue(now, b, &w, seen) })
		cancel()
		if failed++; err == nil {
			failed = 0
			t.setError(origin{source: d}, "")
		} else if failed > toleratedFailures {
			t.setError(origin{source: d}, "cannot save the notification state: "+err.Error())
		}
	}
}

// queue queues the messages that are due.
func (t *Notifier) queue(now time.Time, b *Outbox, w *Watch, seen Snapshot) {
	b.open(now, t.names)
	if seen.State != nil {
		b.queueChanges(now, seen.State, t.From)
	}
	b.By = t.Self
	b.forget(now)
	w.Queue(now, b, seen.Primary)
}

// deliver delivers messages through one channel.
func (t *Notifier) deliver(ctx context.Context, w Channel) {
	deliveries := make([]*Delivery, len(t.Sources))
	for i := range deliveries {
		deliveries[i] = &Delivery{Channel: w.Name(), Self: t.Self, ClaimTimeout: t.Timeout + claimGrace}
	}
	for ctx.Err() == nil {
		again := false
		for i, d := range t.Sources {
			again = t.step(ctx, w, d, deliveries[i]) || again
		}
		if !again {
			_ = wait.For(ctx, deliverEvery)
		}
	}
}

// step performs the next step of c and reports whether it made progress.
func (t *Notifier) step(ctx context.Context, w Channel, d *Source, c *Delivery) bool {
	b, active := d.Store.Read(), d.active.Load()
	what, l := c.Next(time.Now(), &b, active)
	switch what {
	case StepWait:
		return false
	case StepFinish:
		return t.update(ctx, d, func(b *Outbox) { b.finish(c.Channel, c.arrived) }) == nil
	case StepClaim:
		if lost := l.Number - b.Channels[c.Channel].Done - 1; lost > 0 {
			t.Log.Error("notification queue full; oldest messages dropped", "way", c.Channel, "lost", lost)
		}
		mine := false
		if t.update(ctx, d, func(now *Outbox) { mine = now.claim(c.Channel, l.Number, c.Self, b.Channels[c.Channel]) }) != nil || !mine {
			return false
		}
	case StepSend:
	}
	m := l.Message
	if last := d.last.Load(); last != nil {
		m.Health, m.Outlook = last.Health, last.Outlook
	}
	err := t.send(ctx, w, b.id(l.Number), m)
	if ctx.Err() != nil { // the agent is stopping; the next responsible agent sends the message, possibly as a duplicate
		return false
	}
	givenUp := c.Ended(time.Now(), l, err)
	t.report(origin{d, c.Channel}, l, c.tries, err, givenUp)
	return true
}

func (t *Notifier) update(ctx context.Context, d *Source, change func(*Outbox)) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return d.Store.Change(ctx, change)
}

func (t *Notifier) send(ctx context.Context, w Channel, id string, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	m.ID, m.Cluster, m.Name, m.By = id, t.Cluster(), t.Name, t.By
	m.Text = m.sentence()
	return w.Send(ctx, m)
}

// report logs the result of a delivery attempt.
func (t *Notifier) report(at origin, l QueuedMessage, tries int, err error, givenUp bool) {
	about := []any{"way", at.channel, "event", l.Event, "code", l.Code, "node", l.Node}
	switch {
	case err == nil:
		t.Log.Info("notification sent", append(about, "what", l.What)...)
		t.setError(at, "")
		return
	case givenUp:
		t.Log.Error("notification dropped", append(about, "what", l.What, "err", err)...)
	case tries == 1:
		t.Log.Warn("cannot send notification", append(about, "err", err)...)
	}
	if tries > toleratedFailures || givenUp {
		t.setError(at, "notify."+at.channel+": "+err.Error())
	}
}

func (t *Notifier) setError(at origin, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.trouble[at] = (trouble{text, time.Now()}); text == "" {
		delete(t.trouble, at)
	}
}

// clearErrors clears the errors of a Source that another agent is now responsible for.
func (t *Notifier) clearErrors(d *Source) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.trouble, func(at origin, _ trouble) bool { return at.source == d })
}

// Trouble returns the current delivery errors. If there is only one channel, its error expires after an hour,
// because the channel may have recovered and have nothing to send for weeks. With several channels errors do
// not expire, because the working channel would then wrongly announce that the problem is resolved.
func (t *Notifier) Trouble() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []string
	for _, x := range t.trouble {
		if len(t.Channels) > 1 || time.Since(x.at) < maxMessageAge {
			out = append(out, x.text)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
