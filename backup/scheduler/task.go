package scheduler

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"ha/coded"
)

// task is something that is tried again with growing pauses while it fails.
type task struct {
	mu    sync.Mutex
	err   string // of the last time
	pause time.Duration
	again time.Time
}

func (t *task) ready() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.err == "" || !time.Now().Before(t.again)
}

// done takes how it went. What was ended with ctx says nothing; a request that was given up
// is an error like others, though it wraps the same one.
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
	t.pause = min(max(2*t.pause, firstPause), mostPause)
	t.again = time.Now().Add(t.pause)
	log.Warn(what, "err", err, "again_in", t.pause) //nolint:sloglint // one of two messages
}

// textOf is an error with what a person can do about it.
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
