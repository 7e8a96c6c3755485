package main

import (
	"context"
	"fmt"
	"os/exec"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"ha/lab/stage"
)

// The paths from a client to the primary.
const (
	viaRouter  = "router"
	viaHAProxy = "HAProxy"
)

// client is one stack on one path.
type client struct {
	stack, path string
	active      []*session
	idle        *session // runs transactions only between events
}

func newClient(s stack, path string, login stage.Login) client {
	numbered := func(n int) *session {
		return &session{rush: make(chan context.Context, 1), command: func() *exec.Cmd {
			cmd := s.command(login)
			cmd.Env = append(cmd.Env, fmt.Sprint("SESSION=", n))
			return cmd
		}}
	}
	return client{s.name, path, []*session{numbered(0), numbered(1)}, numbered(2)}
}

func (c client) String() string { return c.stack + " through " + c.path }

func (c client) sessions() []*session { return append([]*session{c.idle}, c.active...) }

type clients []client

func (cs clients) activeOn(path string) []*session {
	var active []*session
	for _, c := range cs {
		if c.path == path {
			active = append(active, c.active...)
		}
	}
	return active
}

// connect runs every session's first transaction.
func (cs clients) connect() error {
	var group errgroup.Group
	group.SetLimit(2) // starting all programs at once would starve the cluster
	for _, c := range cs {
		for _, s := range c.sessions() {
			group.Go(func() error {
				if err := s.transact(); err != nil {
					return fmt.Errorf("%s: first transaction: %w", c, err)
				}
				return nil
			})
		}
	}
	return group.Wait()
}

// work runs the active sessions, spread evenly over the period, until stop is called.
func (cs clients) work(ctx context.Context, period time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	now := time.Now()
	for i, c := range cs {
		for j, s := range c.active {
			offset := period * time.Duration(j*len(cs)+i) / time.Duration(len(c.active)*len(cs))
			running.Go(func() { s.work(ctx, now.Add(-offset), period) })
		}
	}
	return func() { cancel(); running.Wait() }
}

// rush keeps all active sessions in transactions until ctx ends.
func (cs clients) rush(ctx context.Context) {
	for _, c := range cs {
		for _, s := range c.active {
			select {
			case s.rush <- ctx:
			default: // it is stuck, which awaitCommits reports
			}
		}
	}
}

// awaitCommits waits until every active session has committed a new transaction.
func (cs clients) awaitCommits(ctx context.Context) error {
	since := time.Now()
	return stage.Await(ctx, time.Minute, func(context.Context) error {
		for _, c := range cs {
			for _, s := range c.active {
				history := s.history()
				switch last := history[len(history)-1]; {
				case last.err != nil:
					return fmt.Errorf("%s does not recover: %w", c, last.err)
				case last.start.Before(since):
					return fmt.Errorf("%s does not answer", c)
				}
			}
		}
		return nil
	})
}

// probeIdle runs a transaction in each idle session, and replaces the lost ones.
func (cs clients) probeIdle() error {
	for _, c := range cs {
		if c.idle.transact() == nil {
			continue
		}
		if err := c.idle.transact(); err != nil {
			return fmt.Errorf("%s: replace the idle session: %w", c, err)
		}
	}
	return nil
}

func (cs clients) close() {
	for _, c := range cs {
		for _, s := range c.sessions() {
			s.stop()
		}
	}
}
