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

// Shelf is where a book is kept.
type Shelf interface {
	Read() Book
	// Change may call change again if somebody else was faster.
	Change(ctx context.Context, change func(*Book)) error
}

// Way is one on which people are told.
type Way interface {
	Name() string // the key of the configuration
	Send(context.Context, Message) error
}

// Desk is where an agent finds out what there is to tell, with the book about that.
type Desk struct {
	Shelf Shelf
	// Look says how things are; false: it is another agent's turn to tell.
	Look func(context.Context) (Sight, bool)
	turn atomic.Bool
	last atomic.Pointer[Sight]
}

// Sight is how things are.
type Sight struct {
	Issues  []api.Issue
	Primary string
	// Health and Outlook are those of the status; empty if it is not known here.
	Health  api.Health
	Outlook string
	// State has the events that tell of changes of the primary; nil: nobody is told of them here.
	State *raftfsm.State
}

// Config is what a [Teller] is made from.
type Config struct {
	Self    string // id of the agent
	By      string // its name
	Cluster func() string
	Name    string // what people call the cluster
	From    api.Severity
	After   time.Duration
	Timeout time.Duration // for one message
	Ways    []Way
	Desks   []*Desk
	Log     *slog.Logger
}

// Teller tells people, and is never in the way of anything else.
type Teller struct {
	Config
	names   []string // of the ways
	mu      sync.Mutex
	trouble map[place]trouble
}

// trouble is why nobody is told, as of the last try.
type trouble struct {
	text string
	at   time.Time
}

// place is where something fails: at a desk, on a way or, without one, with its book.
type place struct {
	desk *Desk
	way  string
}

// New returns one that does nothing yet.
func New(c Config) *Teller {
	t := &Teller{Config: c, trouble: map[place]trouble{}}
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
	// quietly is how often something may fail before status speaks of it.
	quietly = 2
)

// Run tells until ctx ends.
func (t *Teller) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, d := range t.Desks {
		wg.Go(func() { t.watch(ctx, d) })
	}
	for _, w := range t.Ways {
		wg.Go(func() { t.carry(ctx, w) })
	}
	wg.Wait()
}

// watch finds out what there is to tell.
func (t *Teller) watch(ctx context.Context, d *Desk) {
	w := Watch{After: t.After, From: t.From}
	for failed := 0; ctx.Err() == nil; _ = wait.Idle(ctx, lookEvery) {
		seen, turn := d.Look(ctx)
		d.last.Store(&Sight{Health: seen.Health, Outlook: seen.Outlook})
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
			t.say(place{desk: d}, "what people are told cannot be noted: "+err.Error())
		}
	}
}

// tell puts into the book what is due.
func (t *Teller) tell(now time.Time, b *Book, w *Watch, seen Sight) {
	b.open(now, t.names)
	if seen.State != nil {
		b.tellChanges(now, seen.State, t.From)
	}
	b.By = t.Self
	b.forget(now)
	w.Tell(now, b, seen.Primary)
}

// carry brings messages one way.
func (t *Teller) carry(ctx context.Context, w Way) {
	couriers := make([]*Courier, len(t.Desks))
	for i := range couriers {
		couriers[i] = &Courier{Way: w.Name(), Self: t.Self, Patience: t.Timeout + slack}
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

// step does what a courier wants, and says whether that was anything.
func (t *Teller) step(ctx context.Context, w Way, d *Desk, c *Courier) bool {
	b, turn := d.Shelf.Read(), d.turn.Load()
	what, l := c.Next(time.Now(), &b, turn)
	switch what {
	case Rest:
		return false
	case Pass:
		return t.note(ctx, d, func(b *Book) { b.pass(c.Way, c.arrived) }) == nil
	case Take:
		if lost := l.Number - b.Ways[c.Way].Done - 1; lost > 0 {
			t.Log.Error("too many messages waited: the oldest were given up", "way", c.Way, "lost", lost)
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
	if ctx.Err() != nil { // who comes next tells it, maybe again
		return false
	}
	givenUp := c.Ended(time.Now(), l, err)
	t.report(place{d, c.Way}, l, c.tries, err, givenUp)
	return true
}

func (t *Teller) note(ctx context.Context, d *Desk, change func(*Book)) error {
	ctx, cancel := context.WithTimeout(ctx, noteBound)
	defer cancel()
	return d.Shelf.Change(ctx, change)
}

func (t *Teller) send(ctx context.Context, w Way, id string, m Message) error {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	m.ID, m.Cluster, m.Name, m.By = id, t.Cluster(), t.Name, t.By
	m.Text = m.sentence()
	return w.Send(ctx, m)
}

// report says how a message fared.
func (t *Teller) report(at place, l Letter, tries int, err error, givenUp bool) {
	about := []any{"way", at.way, "event", l.Event, "code", l.Code, "node", l.Node}
	switch {
	case err == nil:
		t.Log.Info("people were told", append(about, "what", l.What)...)
		t.say(at, "")
		return
	case givenUp:
		t.Log.Error("people were not told, and will not be", append(about, "what", l.What, "err", err)...)
	case tries == 1:
		t.Log.Warn("people could not be told", append(about, "err", err)...)
	}
	if tries > quietly || givenUp {
		t.say(at, "notify."+at.way+": "+err.Error())
	}
}

func (t *Teller) say(at place, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.trouble[at] = (trouble{text, time.Now()}); text == "" {
		delete(t.trouble, at)
	}
}

// calm forgets the trouble of a desk that is another agent's.
func (t *Teller) calm(d *Desk) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.trouble, func(at place, _ trouble) bool { return at.desk == d })
}

// Trouble says why people are not told. Where there is one way, what was given up is forgotten
// some day: that way may be open again, and there may be nothing to tell for weeks. On another
// one people would be told that it is over.
func (t *Teller) Trouble() []string {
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
