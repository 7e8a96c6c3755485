// Package stream carries data from an agent to a client or another agent. A stream is a throttled
// HTTP response in the format of package xtra, and is canceled if the peer stalls.
package stream

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
)

const (
	// Stall is how long a stream may transfer no data before it is canceled.
	Stall = time.Minute
	// Beat is how often a donor reports progress.
	Beat = 500 * time.Millisecond
)

// Reader is an incoming stream. The caller must close it.
type Reader struct {
	ctx   context.Context
	watch *wait.Watchdog
	body  io.ReadCloser
}

// Open posts req as JSON to path on the agent at addr (host:port) and returns the response stream.
// A refusal is returned as the agent's own error. client must come from wire.StreamClient.
func Open(ctx context.Context, client *http.Client, addr, path string, req any) (*Reader, error) {
	r := &Reader{}
	r.ctx, r.watch = wait.NewWatchdog(ctx, Stall, fmt.Errorf("no data received from %s for %s", addr, Stall))
	r.watch.Arm()
	if err := r.open(client, addr, path, req); err != nil {
		err = r.Because(err)
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *Reader) open(client *http.Client, addr, path string, req any) error {
	resp, err := api.Send(r.ctx, client, http.MethodPost, "https://"+addr+path, req) //nolint:bodyclose // Close does that
	switch {
	case err == nil:
		r.body = resp.Body
		return nil
	case api.IsOwnError(err):
		return err
	case api.IsStatusError(err):
		return coded.Failed("%s: %w", addr, err)
	}
	return coded.Unreachable("open a stream from %s: %w", addr, err)
}

// Context returns a context that is canceled when the stream stalls or is closed.
func (r *Reader) Context() context.Context { return r.ctx }

// Read implements io.Reader. Any received data resets the stall timer.
func (r *Reader) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	r.watch.Observe(n > 0)
	return n, err
}

// Close ends the stream and closes the connection, which makes the sending agent stop.
func (r *Reader) Close() {
	r.watch.Cancel(nil)
	if r.body != nil {
		_ = r.body.Close()
	}
}

// Because returns err, preceded by the cause of the cancellation if the stream was canceled.
func (r *Reader) Because(err error) error { return r.watch.Because(err) }
