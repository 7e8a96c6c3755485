// This file asks agents about interrupted commits.

package link

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ha/api/routing"
	"ha/internal/wait"
)

// questionBytes is the room for questions in a message, beside a status and a survey.
const questionBytes = 24 << 10

var (
	errOldAgent     = errors.New("the primary's agent is of an earlier release: upgrade it")
	errDisconnected = errors.New(connectionLost)
)

// Resolve implements [proxy.Config.Resolve]. While the primary's agent is not connected, it tries again until ctx ends.
func (l *Link) Resolve(ctx context.Context, primary string, commit routing.Commit) (routing.Outcome, error) {
	if len(commit.Before) > questionBytes {
		commit.Before = "" // a proof may do without it
	}
	for began, age := time.Now(), commit.Age; ; commit.Age = age + time.Since(began) {
		if a := l.agentOf(primary); a != nil {
			outcome, err := a.resolve(ctx, commit)
			if err == nil {
				return outcome, nil
			}
			if !errors.Is(err, errDisconnected) {
				return outcome, fmt.Errorf("ask the agent of %s: %w", primary, err)
			}
		}
		if err := wait.For(ctx, firstRetry); err != nil {
			return routing.Outcome{}, fmt.Errorf("the agent of %s is unreachable: %w", primary, err)
		}
	}
}

func (a *agent) resolve(ctx context.Context, commit routing.Commit) (_ routing.Outcome, err error) {
	answer := make(chan routing.Outcome, 1)
	a.queue(func(m *routing.FromRouter) {
		switch {
		case a.hangUp == nil:
			err = errDisconnected
		case a.protocol == 0:
			err = errOldAgent
		default:
			a.lastQuestion++
			a.questions[a.lastQuestion] = answer
			m.Questions = append(m.Questions, routing.Question{ID: a.lastQuestion, Commit: commit})
		}
	})
	if err != nil {
		return routing.Outcome{}, err
	}
	select {
	case <-ctx.Done():
		return routing.Outcome{}, ctx.Err()
	case outcome, answered := <-answer:
		if !answered {
			err = errDisconnected
		}
		return outcome, err
	}
}

// fitting returns how many of the questions go into the next message.
func fitting(questions []routing.Question) int {
	const otherFields = 400
	size := 0
	for i, q := range questions {
		size += otherFields + len(q.Before)
		if size > questionBytes && i > 0 {
			return i
		}
	}
	return len(questions)
}

// resolved delivers the answers in a message, and notes whether the agent can give any.
func (a *agent) resolved(m routing.FromAgent) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if m.View != nil {
		a.protocol = m.View.Protocol
	}
	for _, answer := range m.Answers {
		if waiting := a.questions[answer.ID]; waiting != nil {
			waiting <- answer.Outcome
			delete(a.questions, answer.ID)
		}
	}
}
