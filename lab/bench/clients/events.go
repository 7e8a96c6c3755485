package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"syscall"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/lab/stage"
	"ha/lab/stage/relay"
)

const (
	// The least time between events has a random part, so that they do not keep step with HAProxy's checks.
	spacing, jitter = 1500 * time.Millisecond, 500 * time.Millisecond
	// idleFor is the number of switchovers that an idle session sits through.
	idleFor = 10
	// rushTime is the least time for which the sessions work without a pause before a crash.
	rushTime = 30 * time.Millisecond
)

// event is a change of the primary. The errors of all attempts that end between start and end count against it. One
// event ends where the next starts, so no error is left out.
type event struct {
	start, end time.Time
	// struck and recovered enclose the pause.
	struck, recovered time.Time
	// crash is false for a switchover.
	crash bool
	// unknown is the number of commits whose outcome the router could not prove.
	unknown int
}

// injector causes an event on the primary.
type injector func(context.Context, sandbox.Node, *event) error

// series causes events, one after another.
type series struct {
	st      *stage.Stage
	clients clients
	router  *relay.Relay
	commits relay.Commits // so far
	lastEnd time.Time
}

// run causes n events with inject. It uses the idle sessions after every probeEvery events, and after the last.
func (s *series) run(ctx context.Context, name string, n, probeEvery int, inject injector) ([]event, error) {
	var events []event
	for i := 1; i <= n; i++ {
		primary, err := s.st.HealthyPrimary(ctx)
		if err != nil {
			return events, err
		}
		e := event{start: s.lastEnd}
		if err := inject(ctx, primary, &e); err != nil {
			return events, fmt.Errorf("%s %d: %w", name, i, err)
		}
		if err := s.clients.awaitCommits(ctx); err != nil {
			return events, fmt.Errorf("after %s %d: %w", name, i, err)
		}
		e.recovered = cmp.Or(e.recovered, time.Now())
		if err := wait.For(ctx, time.Until(e.struck.Add(spacing+rand.N(jitter)))); err != nil {
			return events, err
		}
		if i%probeEvery == 0 || i == n {
			if err := s.clients.probeIdle(); err != nil {
				return events, err
			}
			fmt.Printf("%s %d of %d\n", name, i, n)
		}
		before := s.commits
		s.commits, err = s.router.InterruptedCommits(ctx)
		if err != nil {
			return events, err
		}
		e.end, e.unknown = time.Now(), s.commits.Unknown-before.Unknown
		s.lastEnd, events = e.end, append(events, e)
	}
	return events, nil
}

// switchOver asks again if the cluster gives a switchover up. Errors and pauses of that try count too.
func (s *series) switchOver(ctx context.Context, _ sandbox.Node, e *event) error {
	e.struck = time.Now()
	for try := 1; ; try++ {
		_, err := s.st.Switchover(ctx)
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != coded.ExitBusy || try == 5 {
			return err
		}
		fmt.Println("a switchover was given up:", err)
		if _, err := s.st.HealthyPrimary(ctx); err != nil {
			return err
		}
	}
}

// crash kills the primary's mysqld while all active sessions are in transactions, and restarts it after the failover.
func (s *series) crash(ctx context.Context, primary sandbox.Node, e *event) error {
	pids := s.st.PIDs(primary.Name, sandbox.KillMysqld)
	if len(pids) != 1 {
		return fmt.Errorf("%s runs %d servers", primary.Name, len(pids))
	}
	rush, endRush := context.WithCancel(ctx)
	s.clients.rush(rush)
	wait.Sleep(ctx, rushTime+rand.N(rushTime))
	e.struck, e.crash = time.Now(), true
	err := syscall.Kill(pids[0], syscall.SIGKILL)
	endRush()
	if err != nil {
		return err
	}
	if err := s.clients.awaitCommits(ctx); err != nil {
		return err
	}
	e.recovered = time.Now()
	err = stage.Await(ctx, time.Minute, func(ctx context.Context) error {
		if name, err := s.st.Primary(ctx); err != nil || name != primary.Name {
			return err
		}
		return errors.New("no other server has taken over")
	})
	return errors.Join(err, s.st.Revive(ctx, primary.Name))
}
