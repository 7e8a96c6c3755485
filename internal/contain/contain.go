// Package contain keeps a panic from ending the agent, if it happens in a part that safety does not need. Go ends the
// process for a panic in any goroutine, so each goroutine of such a part must run through [Func] or [Err].
package contain

import (
	"context"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
)

// Part is some work that stops for good at its first panic, because its state may then be inconsistent.
type Part struct {
	name    string
	log     *slog.Logger
	once    sync.Once
	failed  chan struct{}
	failure error // set before failed is closed
}

// New returns a part. Its name completes "stopped ...".
func New(name string, log *slog.Logger) *Part {
	return &Part{name: name, log: log, failed: make(chan struct{})}
}

// Failure returns why the part has stopped, or nil. A nil part never stops.
func (p *Part) Failure() error {
	if p == nil {
		return nil
	}
	select {
	case <-p.failed:
		return p.failure
	default:
		return nil
	}
}

func (p *Part) fail(panicked any) {
	p.log.Error("a part of the agent has panicked, and is stopped", "part", p.name, "panic", panicked, "stack", string(debug.Stack()))
	p.once.Do(func() {
		p.failure = fmt.Errorf("the agent has stopped %s after a panic: %v", p.name, panicked)
		close(p.failed)
	})
}

// Call calls f unless the part has stopped, and reports whether f has returned. A nil part contains no panic.
func (p *Part) Call(f func()) (returned bool) {
	if p == nil {
		f()
		return true
	}
	if p.Failure() != nil {
		return false
	}
	defer func() {
		if panicked := recover(); panicked != nil {
			p.fail(panicked)
		}
	}()
	f()
	return true
}

type contextKey struct{}

// running is a part as its goroutines find it in their context.
type running struct {
	*Part
	cancel context.CancelFunc
}

// Run is like [Part.Call] for work that lasts. After a panic it cancels the work's context and returns nil. It does not
// wait for the other goroutines then, which may need a lock that the failed one holds.
func (p *Part) Run(ctx context.Context, work func(context.Context) error) error {
	if p == nil {
		return work(ctx)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	ctx = context.WithValue(ctx, contextKey{}, running{p, cancel})
	done := make(chan error, 1)
	go p.Call(func() { done <- work(ctx) })
	select {
	case err := <-done:
		if p.Failure() == nil {
			return err
		}
	case <-p.failed:
	}
	return nil
}

// Func returns f for a new goroutine. If ctx belongs to a part, a panic of f stops the part, and ctx has ended by the
// time that f appears to return.
func Func(ctx context.Context, f func()) func() {
	part, contained := ctx.Value(contextKey{}).(running)
	if !contained {
		return f
	}
	return func() {
		defer func() {
			if panicked := recover(); panicked != nil {
				part.fail(panicked)
				part.cancel()
			}
		}()
		f()
	}
}

// Err is like [Func], and also turns a panic into an error. It does so outside a part too, as in the answer to a request.
func Err(ctx context.Context, f func() error) func() error {
	return func() (err error) {
		defer func() {
			panicked := recover()
			if panicked == nil {
				return
			}
			err = fmt.Errorf("panic: %v\n%s", panicked, debug.Stack())
			if part, contained := ctx.Value(contextKey{}).(running); contained {
				part.fail(panicked)
				part.cancel()
			}
		}()
		return f()
	}
}
