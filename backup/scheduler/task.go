// This file keeps the last error and the retry backoff of a recurring job.

package scheduler

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"ha/internal/coded"
)

// task tracks the last error and the backoff of a recurring job.
type task struct {
	mu      sync.Mutex
	err     string // error of the last attempt, or ""
	pause   time.Duration
	retryAt time.Time
}

func (t *task) ready() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err == "" || !time.Now().Before(t.retryAt)
}

// done records the result of an attempt, and schedules a retry after a failure. Failures during shutdown are
// ignored. Shutdown is detected with ctx.Err, because a stalled request can also return a context error.
func (t *task) done(ctx context.Context, err error, log *slog.Logger, what string) {
	if err != nil && ctx.Err() != nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		t.err, t.pause = "", 0
		return
	}
	t.err = textOf(err)
	t.pause = min(max(2*t.pause, firstPause), maxPause)
	t.retryAt = time.Now().Add(t.pause)
	log.Warn(what, "err", err, "again_in", t.pause) //nolint:sloglint // every caller passes a constant message
}

// textOf returns an error's message with its hint.
func textOf(err error) string {
	text := err.Error()
	if own := (*coded.Error)(nil); errors.As(err, &own) && own.Hint != "" {
		text += "; " + own.Hint
	}
	return text
}

func (t *task) text() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err
}
