package s3

import (
	"context"
	"fmt"
	"io"
	"time"
)

// stallTimeout is how long a transfer may make no progress before it is canceled; the minio library
// would wait forever for a dead server. It must be long enough to upload a part of 16 MB or more.
const stallTimeout = 5 * time.Minute

// watchdog cancels a request that stalls.
type watchdog struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	timer  *time.Timer
}

func withWatchdog(ctx context.Context) (context.Context, *watchdog) {
	w := &watchdog{}
	w.ctx, w.cancel = context.WithCancelCause(ctx)
	w.timer = time.AfterFunc(stallTimeout, func() { w.cancel(fmt.Errorf("no data transferred for %s", stallTimeout)) })
	return w.ctx, w
}

func (w *watchdog) stop() {
	w.timer.Stop()
	w.cancel(nil)
}

// because explains err with the reason why the request was canceled.
// The result does not match context.Canceled after a stall, so callers do not mistake the stall for Ctrl-C.
func (w *watchdog) because(err error) error {
	if cause := context.Cause(w.ctx); err != nil && cause != nil {
		return fmt.Errorf("%w (%v)", cause, err) //nolint:errorlint // wrapping would make a stall match context.Canceled
	}
	return err
}

// reader returns a reader that resets the watchdog. It can seek if r can, which spares the minio library a copy in memory.
func (w *watchdog) reader(r io.Reader) io.Reader {
	if seeker, ok := r.(io.Seeker); ok {
		return struct {
			io.Reader
			io.Seeker
		}{watchedReader{w, r}, seeker}
	}
	return watchedReader{w, r}
}

type watchedReader struct {
	*watchdog
	r io.Reader
}

func (r watchedReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	r.timer.Reset(stallTimeout)
	return n, err
}
