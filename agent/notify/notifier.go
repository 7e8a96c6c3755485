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

// Store stores a [Book].
type Store interface {
	Read() Book
	// Change may call change again after a concurrent update.
	Change(ctx context.Context, change func(*Book)) error
}

// Channel is a notification channel.
type Channel interface {
	Name() string // the key of the configuration
	Send(context.Context, Message) error
}

// Desk pairs a source of issues with the store for its notifications.
type Desk struct {
	Shelf Store
	// Look returns the current status, or false if another agent is responsible for sending.
	Look func(context.Context) (Snapshot, bool)
	turn atomic.Bool
	last atomic.Pointer[Snapshot]
}

// Snapshot is a snapshot of the cluster status.
type Snapshot struct {
	Issues  []api.Issue
	Primary string
	// Health and Outlook are those of the status; empty if it is not known here.
	Health  api.Health
	Outlook string
	// State has the events that tell of changes of the primary; nil: nobody is told of them here.
	State *raftfsm.State
}

// Config is what a [Notifier] is made from.
type Config struct {
	Self    string // id of the agent
	By      string // its name
	Cluster func() string
	Name    string // what people call the cluster
	From    api.Severity
	After   time.Duration
	Timeout time.Duration // for one message
	Ways    []Channel
	Desks   []*Desk
	Log     *slog.Logger
}

// Notifier sends notifications without blocking the rest of the agent.
type Notifier struct {
	Config
	names   []string // of the ways
	mu      sync.Mutex
	trouble map[place]trouble
}

// trouble is the error of the last failed attempt.
type trouble struct {
	text string
	at   time.Time
}

// place is where something fails: at a desk, on a way or, without one, with its book.
type place struct {
	desk *Desk
	way  string
}

// New returns a Teller. Call [Notifier.Run] to start it.
func New(c Config) *Notifier {
	t := &Notifier{Config: c, trouble: map[place]trouble{}}
	for _, w := range c.Ways {
		t.names = append(t.names, w.Name())
	}
	return t
}

const (
	lookEvery  = time.Second
	carryEvery = 500 * time.Millisecond
	noteBound  = 5 * time.Second
	// slack is how long an agent may take beside the time limit to note how a message ended.
	slack = 2 * noteBound
	// quietly is how many failures are tolerated before the status reports them.
	quietly = 2
)

// Run sends notifications until ctx ends.
func (t *Notifier) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, d := range t.Desks {
		wg.Go(func() { t.watch(ctx, d) })
	}
	for _, w := range t.Ways {
		wg.Go(func() { t.carry(ctx, w) })
	}
	wg.Wait()
}

// watch polls for issues and queues messages.
func (t *Notifier) watch(ctx context.Context, d *Desk) {
	w := Watch{After: t.After, From: t.From}
	for failed := 0; ctx.Err() == nil; _ = wait.Idle(ctx, lookEvery) {
		seen, turn := d.Look(ctx)
		d.last.Store(&Snapshot{Health: seen.Health, Outlook: seen.Outlook})
		if d.turn.Store(turn); !turn {
			w = Watch{After: t.After, From: t.From}
			failed = 0
			t.calm(d)
			continue
		}
		now, b := time.Now(), d.Shelf.Read()
		w.Look(now, seen.Issues, &b)
		limited, cancel := context.WithTimeout(ctx, noteBound)
		err := d.Shelf.Change(limited, func(b *Book) { t.tell(now, b, &w, seen) })
		cancel()
		if failed++; err == nil {
			failed = 0
			t.say(place{desk: d}, "")
		} else if failed > quietly {
			t.say(place{desk: d}, "cannot save the notification state: "+err.Error())
		}
	}
}

// tell queues the messages that are due.
func (t *Notifier) tell(now time.Time, b *Book, w *Watch, seen Snapshot) {
	b.open(now, t.names)
	if seen.State != nil {
		b.tellChanges(now, seen.State, t.From)
	}
	b.By = t.Self
	b.forget(now)
	w.Tell(now, b, seen.Primary)
}

// carry delivers messages through one channel.
func (t *Notifier) carry(ctx context.Context, w Channel) {
	couriers := make([]*Delivery, len(t.Desks))
	for i := range couriers {
		couriers[i] = &Delivery{Way: w.Name(), Self: t.Self, Patience: t.Timeout + slack}
	}
	for ctx.Err() == nil {
		again := false
		for i, d := range t.Desks {
			again = t.step(ctx, w, d, couriers[i]) || again
		}
		if !again {
			_ = wait.For(ctx, carryEvery)
		}
	}
}

// step performs the next step of c and reports whether it made progress.
func (t *Notifier) step(ctx context.Context, w Channel, d *Desk, c *Delivery) bool {
	b, turn := d.Shelf.Read(), d.turn.Load()
	what, l := c.Next(time.Now(), &b, turn)
	switch what {
	case Rest:
		return false
	case Pass:
		return t.note(ctx, d, func(b *Book) { b.pass(c.Way, c.arrived) }) == nil
	case Take:
		if lost := l.Number - b.Ways[c.Way].Done - 1; lost > 0 {
			t.Log.Error("notification queue full; oldest messages dropped", "way", c.Way, "lost", lost)
		}
		mine := false
		if t.note(ctx, d, func(now *Book) { mine = now.take(c.Way, l.Number, c.Self, b.Ways[c.Way]) }) != nil || !mine {
			return false
		}
	case Send:
	}
	m := l.Message
	if last := d.last.Load(); last != nil {
		m.Health, m.Outlook = last.Health, last.Outlook
	}
	err := t.send(ctx, w, b.id(l.Number), m)
	if ctx.Err() != nil { // the next agent sends the message, possibly as a duplicate
		return false
	}
	givenUp := c.Ended(time.Now(), l, err)
	t.report(place{d, c.Way}, l, c.tries, err, givenUp)
	return true
}

func (t *Notifier) note(ctx context.Context, d *Desk, change func(*Book)) error {
	ctx, cancel := context.WithTimeout(ctx, noteBound)
	defer cancel()
	return d.Shelf.Change(ctx, change)
}

func (t *Notifier) send(ctx context.Context, w Channel, id string, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	m.ID, m.Cluster, m.Name, m.By = id, t.Cluster(), t.Name, t.By
	m.Text = m.sentence()
	return w.Send(ctx, m)
}

// report logs the result of a delivery attempt.
func (t *Notifier) report(at place, l QueuedMessage, tries int, err error, givenUp bool) {
	about := []any{"way", at.way, "event", l.Event, "code", l.Code, "node", l.Node}
	switch {
	case err == nil:
		t.Log.Info("notification sent", append(about, "what", l.What)...)
		t.say(at, "")
		return
	case givenUp:
		t.Log.Error("notification dropped", append(about, "what", l.What, "err", err)...)
	case tries == 1:
		t.Log.Warn("cannot send notification", append(about, "err", err)...)
	}
	if tries > quietly || givenUp {
		t.say(at, "notify."+at.way+": "+err.Error())
	}
}

func (t *Notifier) say(at place, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.trouble[at] = (trouble{text, time.Now()}); text == "" {
		delete(t.trouble, at)
	}
}

// calm clears the errors of a Desk that another agent is now responsible for.
func (t *Notifier) calm(d *Desk) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.trouble, func(at place, _ trouble) bool { return at.desk == d })
}

// Trouble returns the current delivery errors. With a single channel an error expires, because the
// channel may recover with nothing to send for weeks. With several, expiry would be reported as a resolution.
func (t *Notifier) Trouble() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []string
	for _, x := range t.trouble {
		if len(t.Ways) > 1 || time.Since(x.at) < giveUp {
			out = append(out, x.text)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
