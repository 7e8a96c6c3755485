package wait

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// Watchdog cancels work that makes no progress for too long. It acts only through Arm, Observe or Poll.
type Watchdog struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	limit   time.Duration
	stalled error
	timer   *time.Timer
}

// NewWatchdog returns a context for the work, whose cause after a stall is stalled. The caller must call Cancel.
func NewWatchdog(ctx context.Context, limit time.Duration, stalled error) (context.Context, *Watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	return ctx, &Watchdog{ctx, cancel, limit, stalled, time.NewTimer(limit)}
}

// Cancel ends the work and the watchdog. cause may be nil.
func (w *Watchdog) Cancel(cause error) { w.cancel(cause) }

// Arm cancels the work as soon as the limit has passed, even if it is blocked and reports nothing.
func (w *Watchdog) Arm() {
	w.timer = time.AfterFunc(w.limit, func() { w.cancel(w.stalled) })
	context.AfterFunc(w.ctx, func() { w.timer.Stop() })
}

// Observe records progress, or else cancels the work if the limit has passed.
func (w *Watchdog) Observe(progressed bool) {
	if progressed {
		w.timer.Reset(w.limit)
	}
	select {
	case <-w.timer.C:
		w.cancel(w.stalled)
	default:
	}
}

// Poll asks for progress until the work ends. It counts its calls, so that a pause of the whole host is not a stall.
func (w *Watchdog) Poll(every time.Duration, progressed func() bool) {
	for idle := time.Duration(0); Sleep(w.ctx, every); {
		idle += every
		if progressed() {
			idle = 0
		} else if idle >= w.limit {
			w.cancel(w.stalled)
		}
	}
}

// Because precedes err with the reason why the work was canceled, if it was.
// A stall does not match context.Canceled, so callers do not mistake it for Ctrl-C.
func (w *Watchdog) Because(err error) error {
	cause := context.Cause(w.ctx)
	if err == nil || cause == nil {
		return err
	}
	if errors.Is(cause, w.stalled) && errors.Is(err, context.Canceled) {
		err = errors.New(err.Error())
	}
	return fmt.Errorf("%w (%w)", cause, err)
}

// Reader returns a reader whose data count as progress. It can seek if r can, which spares an upload a copy in memory.
func (w *Watchdog) Reader(r io.Reader) io.Reader {
	if seeker, ok := r.(io.Seeker); ok {
		return struct {
			io.Reader
			io.Seeker
		}{watchedReader{w, r}, seeker}
	}
	return watchedReader{w, r}
}

type watchedReader struct {
	watch *Watchdog
	r     io.Reader
}

func (r watchedReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	r.watch.Observe(n > 0)
	return n, err
}
