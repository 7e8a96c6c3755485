package notify

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ha/api"
)

// fixture has notifiers that share an Outbox; one of them is responsible for sending.
type fixture struct {
	t         *testing.T
	mu        sync.Mutex
	text      string
	issues    []api.Issue
	active    string
	closed    bool // the Outbox is unreachable
	phone     error
	delivered []string
	slow      time.Duration
}

func (o *fixture) Read() Outbox {
	o.mu.Lock()
	defer o.mu.Unlock()
	return ParseOutbox(o.text)
}

func (o *fixture) Change(_ context.Context, change func(*Outbox)) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return errors.New("no coordinator")
	}
	o.text = Changed(o.text, change)
	return nil
}

// fakeChannel is the channel of one notifier.
type fakeChannel struct {
	*fixture
	name string
}

func (fakeChannel) Name() string { return "phone" }

func (p fakeChannel) Send(ctx context.Context, m Message) error {
	p.mu.Lock()
	slow, err := p.slow, p.phone
	p.mu.Unlock()
	if slow > 0 {
		time.Sleep(slow)
	}
	if err == nil {
		err = ctx.Err()
	}
	if err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.delivered = append(p.delivered, strings.Join([]string{p.name, string(m.Event), m.Code}, " "))
	}
	return err
}

func (o *fixture) notifier(name string, own Store) *Notifier {
	look := func(context.Context) (Snapshot, bool) {
		o.mu.Lock()
		defer o.mu.Unlock()
		return Snapshot{Issues: o.issues, Primary: "n1"}, o.active == name
	}
	sources := []*Source{{Store: o, Poll: look}}
	if own != nil {
		sources = append(sources, &Source{Store: own, Poll: func(context.Context) (Snapshot, bool) {
			o.mu.Lock()
			defer o.mu.Unlock()
			if o.closed {
				return Snapshot{Issues: issuesOf("HA-NO-QUORUM::critical")}, true
			}
			return Snapshot{}, true
		}})
	}
	return New(Config{Self: "id of " + name, By: name, Cluster: func() string { return "x" }, From: api.Warning, After: after, Timeout: 10 * time.Second,
		Channels: []Channel{fakeChannel{o, name}}, Sources: sources, Log: slog.New(slog.NewTextHandler(o.t.Output(), nil))})
}

// set changes the fixture and lets time pass.
func (o *fixture) set(d time.Duration, f func()) {
	o.mu.Lock()
	f()
	o.mu.Unlock()
	time.Sleep(d)
	synctest.Wait()
}

func (o *fixture) expect(what string, want ...string) {
	o.t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	if !slices.Equal(o.delivered, want) {
		o.t.Errorf("%s: delivered %q, want %q", what, o.delivered, want)
	}
	o.delivered = nil
}

// The notifier that takes over continues where the previous one stopped.
func TestNotifierHandover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &fixture{t: t, active: "a"}
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		a, b := o.notifier("a", nil), o.notifier("b", nil)
		wg.Go(func() { a.Run(ctx) })
		wg.Go(func() { b.Run(ctx) })
		defer wg.Wait()
		defer stop()

		lag, down := issuesOf("HA-LAG:n2:warning"), issuesOf("HA-NODE-DOWN:n3:warning")
		o.set(time.Minute, func() { o.issues = lag })
		o.expect("it lasts", "a appeared HA-LAG")
		o.set(time.Minute, func() { o.active = "b" })
		o.expect("another coordinator")
		o.set(time.Minute, func() { o.issues = nil })
		o.expect("it is over", "b gone HA-LAG")

		o.set(time.Minute, func() { o.issues, o.phone = down, errors.New("no answer") })
		if got := b.Failures(); len(got) != 1 || got[0] != "notify.phone: no answer" || len(a.Failures()) > 0 {
			t.Errorf("%q, %q", got, a.Failures())
		}
		o.set(time.Minute, func() { o.active, o.phone = "a", nil })
		o.expect("it is delivered when the phone works, by who coordinates", "a appeared HA-NODE-DOWN")
		if len(a.Failures())+len(b.Failures()) > 0 {
			t.Errorf("%q, %q", a.Failures(), b.Failures())
		}

		// Another notifier takes over while a message is being sent.
		o.set(11*time.Second, func() { o.issues, o.slow = nil, 5*time.Second })
		o.set(time.Minute, func() { o.active = "b" })
		o.expect("whoever has begun ends it", "a gone HA-NODE-DOWN")

		o.set(time.Minute, func() { o.closed, o.issues = true, lag })
		o.expect("what cannot save the notification state is not delivered")
		if got := b.Failures(); len(got) != 1 || !strings.Contains(got[0], "cannot save the notification state: no coordinator") {
			t.Errorf("%q", got)
		}
		o.set(time.Minute, func() { o.closed = false })
		o.expect("then", "b appeared HA-LAG")
	})
}

// The error of a dropped message expires, because there may be nothing to send for weeks.
func TestErrorExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := &fixture{t: t, active: "a", phone: errors.New("no answer"), issues: issuesOf("HA-LAG:n2:warning")}
		ctx, stop := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		a := o.notifier("a", nil)
		wg.Go(func() { a.Run(ctx) })
		defer wg.Wait()
		defer stop()
		for _, at := range []struct {
			after   time.Duration
			trouble int
		}{{30 * time.Minute, 1}, {time.Hour, 1}, {time.Hour, 0}} {
			if o.set(at.after, func() {}); len(a.Failures()) != at.trouble {
				t.Errorf("%s later: %q", at.after, a.Failures())
			}
		}
		if b := o.Read(); len(b.Waiting) > 0 {
			t.Errorf("%+v still waits", b.Waiting)
		}
	})
}

// Without a coordinator each agent notifies from its own Outbox, which survives a restart.
func TestNotifierWithoutCoordinator(t *testing.T) {
	file := filepath.Join(t.TempDir(), "book")
	synctest.Test(t, func(t *testing.T) {
		o := &fixture{t: t, active: "none"}
		run := func(f func()) {
			ctx, stop := context.WithCancel(t.Context())
			var wg sync.WaitGroup
			wg.Go(func() { o.notifier("a", OpenFile(file, slog.New(slog.NewTextHandler(t.Output(), nil)))).Run(ctx) })
			f()
			stop()
			wg.Wait()
		}
		run(func() {
			o.set(5*time.Second, func() { o.closed = true })
			o.set(time.Minute, func() { o.closed = false })
			o.expect("for a moment")
			o.set(time.Minute, func() { o.closed = true })
			o.expect("for long", "a appeared HA-NO-QUORUM")
		})
		run(func() {
			o.set(time.Minute, func() {})
			o.expect("a restart")
			o.set(time.Minute, func() { o.closed = false })
			o.expect("there is one again", "a gone HA-NO-QUORUM")
		})
	})
}
