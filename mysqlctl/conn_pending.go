// This file tracks statements that have timed out and ignored KILL, and delays the operations that they could undo.

package mysqlctl

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"ha/internal/coded"
	"ha/internal/wait"
	"ha/mysqlctl/flavor"
	"ha/mysqlctl/process"
)

// Some statements ignore KILL: STOP REPLICA waits for a long transaction, and any statement may wait for
// a busy disk. The agent stops waiting for such a statement (abandons it), but it may still take effect.
// An operation that the abandoned statement could undo must therefore wait until that statement's session has ended.

const (
	pendingPoll = 20 * time.Millisecond
	// pendingReported is how long a timed-out statement may keep running before it is reported as a problem.
	pendingReported = 5 * time.Second
)

// pendingStatement is a statement that timed out and may still be running in the server.
type pendingStatement struct {
	proc    *process.Process
	session uint64
	effect  flavor.Effect
	summary string // only the statement's first words, because the rest may contain a password
	since   time.Time
}

type pendingStatements struct {
	mu   sync.Mutex
	list []pendingStatement
}

// add records a timed-out statement, unless the statement would do no harm by finishing late.
func (p *pendingStatements) add(proc *process.Process, session uint64, query string) {
	e := flavor.EffectOf(query)
	if e == 0 {
		return
	}
	words := strings.Fields(query)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list = append(p.list, pendingStatement{proc, session, e, strings.Join(words[:min(3, len(words))], " "), time.Now()})
}

// with returns the timed-out statements that have any of the effects in e. It also drops the
// statements whose mysqld has exited.
func (p *pendingStatements) with(e flavor.Effect) []pendingStatement {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list = slices.DeleteFunc(p.list, func(st pendingStatement) bool { return exited(st.proc) })
	return slices.DeleteFunc(slices.Clone(p.list), func(st pendingStatement) bool { return st.effect&e == 0 })
}

func (p *pendingStatements) remove(gone pendingStatement) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.list = slices.DeleteFunc(p.list, func(st pendingStatement) bool { return st == gone })
}

// stillRuns reports whether a timed-out statement's session exists. If not, it removes st from the pending list.
func (s *Connections) stillRuns(ctx context.Context, st pendingStatement) (bool, error) {
	exists, err := s.flavor().SessionExists(ctx, s.read, st.session)
	if err != nil {
		return true, err
	}
	if !exists {
		s.pending.remove(st)
	}
	return exists, nil
}

// awaitPending waits until all timed-out statements that have any of the effects in e have finished.
// It returns ErrPending if ctx ends first.
func (s *Connections) awaitPending(ctx context.Context, e flavor.Effect) error {
	for _, st := range s.pending.with(e) {
		for first := true; ; first = false {
			runs, err := s.stillRuns(ctx, st)
			if !runs {
				break
			}
			if err == nil && first && st.effect&flavor.StartsThread == 0 { // send KILL again, in case the server was frozen and missed the first one
				_ = s.killSession(st.session, 0)
			}
			if err == nil && !wait.Sleep(ctx, pendingPoll) {
				err = ctx.Err()
			}
			if err != nil {
				return fmt.Errorf("%w (%s, session %d): %w", ErrPending, st.summary, st.session, err)
			}
		}
	}
	return nil
}

// HasAbandoned reports whether a statement that timed out may still be running. It runs no SQL.
func (s *Connections) HasAbandoned() bool { return len(s.pending.with(^flavor.Effect(0))) > 0 }

// StuckStatements returns a problem for each statement that still runs several seconds after it timed out.
func (s *Connections) StuckStatements(ctx context.Context) []Problem {
	var found []Problem
	for _, st := range s.pending.with(^flavor.Effect(0)) {
		if runs, _ := s.stillRuns(ctx, st); runs && time.Since(st.since) >= pendingReported {
			found = append(found, Problem{coded.CodeStatementStuck, fmt.Sprintf(
				"the agent's %s (session %d) has not finished: it waits for a long transaction, a lock or the disk", st.summary, st.session)})
		}
	}
	return found
}
