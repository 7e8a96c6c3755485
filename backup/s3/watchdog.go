package s3

import (
	"context"
	"fmt"
	"io"
	"time"
)

// stallTimeout cancels a transfer that makes no progress, because the library would wait forever
// for a server that vanished. It must allow for a part of 16 MB or more.
const stallTimeout = 5 * time.Minute

// watchdog cancels a request that stalls.
type watchdog struct {
	ctx   context.Context
	end   context.CancelCauseFunc
	alarm *time.Timer
}

func withWatchdog(ctx context.Context) (context.Context, *watchdog) {
	m := &watchdog{}
	m.ctx, m.end = context.WithCancelCause(ctx)
	m.alarm = time.AfterFunc(stallTimeout, func() { m.end(fmt.Errorf("no data transferred for %s", stallTimeout)) })
	return m.ctx, m
}

func (m *watchdog) stop() {
	m.alarm.Stop()
	m.end(nil)
}

// because adds the cause of a cancellation. It does not wrap err, or a stall would look like an interrupt.
func (m *watchdog) because(err error) error {
	if cause := context.Cause(m.ctx); err != nil && cause != nil {
		return fmt.Errorf("%w (%v)", cause, err) //nolint:errorlint // see above
	}
	return err
}

func (m *watchdog) reader(r io.Reader) io.Reader { return watchedReader{m, r} }

type watchedReader struct {
	*watchdog
	r io.Reader
}

func (r watchedReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	r.alarm.Reset(stallTimeout)
	return n, err
}
