package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"syscall"
	"time"

	"ha/commands/sandbox"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/lab/load"
	"ha/lab/stage"
)

const (
	// The least time between events has a random part, so that they do not keep step with HAProxy's checks.
	spacing, jitter = 1500 * time.Millisecond, 500 * time.Millisecond
	// idleFor is the number of switchovers that an idle session sits through.
	idleFor = 10
)

// event is a change of the primary. The errors of all attempts that end between start and end count against it. One
// event ends where the next starts, so no error is left out.
type event struct {
	start, end time.Time
	// struck and recovered enclose the pause.
	struck, recovered time.Time
	// closed is when a crashed server's connections were closed. It is zero for a switchover.
	closed time.Time
}

// series causes events, one after another.
type series struct {
	st      *stage.Stage
	clients clients
	lastEnd time.Time
}

// run causes n events with inject. It uses the idle sessions after every probeEvery events, and after the last.
func (s *series) run(ctx context.Context, name string, n, probeEvery int, inject func(context.Context, sandbox.Node, *event) error) ([]event, error) {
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
		e.recovered = time.Now()
		if err := wait.For(ctx, time.Until(e.struck.Add(spacing+rand.N(jitter)))); err != nil {
			return events, err
		}
		if i%probeEvery == 0 || i == n {
			if err := s.clients.probeIdle(); err != nil {
				return events, err
			}
			fmt.Printf("%s %d of %d\n", name, i, n)
		}
		e.end = time.Now()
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

// crash kills the primary's mysqld. A direct connection shows from when a relay could know of that.
func (s *series) crash(ctx context.Context, primary sandbox.Node, e *event) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	direct, err := load.Idle(ctx, stage.App(primary.MySQL).DSN(), 1)
	if err != nil {
		return err
	}
	defer direct.Close()
	pids := s.st.PIDs(primary.Name, sandbox.KillMysqld)
	if len(pids) != 1 {
		return fmt.Errorf("%s runs %d servers", primary.Name, len(pids))
	}
	e.struck = time.Now()
	socket := direct.Sockets[0]
	if err := errors.Join(socket.SetReadDeadline(e.struck.Add(answerTimeout)), syscall.Kill(pids[0], syscall.SIGKILL)); err != nil {
		return err
	}
	if _, err := socket.Read(make([]byte, 1)); errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("the killed server's connection stays open: %w", err)
	}
	e.closed = time.Now()
	return nil
}
