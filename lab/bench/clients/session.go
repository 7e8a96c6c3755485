package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ha/internal/wait"
)

// answerTimeout is how long a client may take for one transaction, including its own start.
const answerTimeout = 40 * time.Second

// restartDelay keeps a program that exits at each error from taking the CPU during the pause that is being measured.
const restartDelay = 300 * time.Millisecond

// lastAttempt numbers the attempts of all sessions.
var lastAttempt atomic.Int64

// attempt is one transaction. It is repeated after a deadlock, and after no other error.
type attempt struct {
	id         int64
	start, end time.Time
	err        error
	deadlocks  int
	commitSent bool
}

// session drives a client program with one connection. For each number on its standard input, the program inserts that
// number in a transaction, and prints "commit" just before it commits. Then it prints "ok", "deadlock" or "error MESSAGE".
// It keeps its connection after a deadlock, and connects again after an error. A program that exits instead is restarted.
type session struct {
	command func() *exec.Cmd
	// rush makes the session work without a pause, until the context ends or a transaction fails.
	rush chan context.Context

	cmd *exec.Cmd // nil while the program is not running
	in  io.Writer
	out *bufio.Scanner

	mu       sync.Mutex
	attempts []attempt
}

// work starts a transaction at first and then once per period, unless the previous one is still running.
func (s *session) work(ctx context.Context, first time.Time, period time.Duration) {
	for {
		var err error
		select {
		case <-ctx.Done():
			return
		case <-time.After(period - time.Since(first)%period):
			err = s.transact()
		case rush := <-s.rush:
			for err == nil && rush.Err() == nil {
				err = s.transact()
			}
		}
		if err != nil && s.cmd == nil {
			wait.Sleep(ctx, restartDelay)
		}
	}
}

// transact runs and records one attempt.
func (s *session) transact() error {
	a := attempt{id: lastAttempt.Add(1), start: time.Now()}
	a.err = s.ask(&a)
	a.end = time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempts = append(s.attempts, a)
	return a.err
}

// history returns the finished attempts, oldest first.
func (s *session) history() []attempt {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.attempts
}

func (s *session) ask(a *attempt) error {
	if s.cmd == nil {
		if err := s.start(); err != nil {
			return err
		}
	}
	process := s.cmd.Process
	deadline := time.AfterFunc(answerTimeout, func() { _ = process.Kill() })
	defer deadline.Stop()
	fmt.Fprintln(s.in, a.id) // if the program has exited, its output says why
	var other string
	for s.out.Scan() {
		switch line := s.out.Text(); {
		case line == "ok":
			return nil
		case line == "commit":
			a.commitSent = true
		case line == "deadlock":
			a.deadlocks, a.commitSent = a.deadlocks+1, false
			fmt.Fprintln(s.in, a.id)
		case strings.HasPrefix(line, "error "):
			return errors.New(strings.TrimPrefix(line, "error "))
		default:
			other = cmp.Or(other, line)
		}
	}
	s.stop()
	if !deadline.Stop() {
		return fmt.Errorf("no answer in %s", answerTimeout)
	}
	return fmt.Errorf("the program exited: %s", other)
}

func (s *session) start() error {
	cmd := s.command()
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		return err
	}
	s.cmd, s.in, s.out = cmd, in, bufio.NewScanner(out)
	return nil
}

func (s *session) stop() {
	if s.cmd != nil {
		_ = s.cmd.Process.Kill()
		_ = s.cmd.Wait()
		s.cmd = nil
	}
}
