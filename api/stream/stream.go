// Package stream carries data from an agent to a client or another agent. A stream is a throttled
// HTTP response in the format of package xtra, and is canceled if the peer stalls.
package stream

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"ha/api"
	"ha/internal/coded"
	"ha/internal/wait"
	"ha/internal/wire"
)

const (
	// Stall is how long a stream may transfer no data before it is canceled.
	Stall = time.Minute
	// Beat is how often a donor reports progress.
	Beat = 500 * time.Millisecond
)

// Kinds of messages that a sender can put between the data in a stream.
const (
	NoteProgress = "progress" // api.BackupProgress
	NoteError    = "error"    // coded.Error
)

// Failure decodes the error in a NoteError message.
func Failure(text []byte) error {
	if own := api.ReadError(text); own != nil {
		return own
	}
	return coded.Failed("the donor failed: %s", text)
}

// Reader is an incoming stream. The caller must close it.
type Reader struct {
	ctx   context.Context
	watch *wait.Watchdog
	body  io.ReadCloser
}

// Open posts req as JSON to path on the agent at addr (host:port) and returns the response stream.
// A refusal is returned as the agent's own error. client must come from wire.StreamClient.
func Open(ctx context.Context, client *http.Client, addr, path string, req any) (*Reader, error) {
	body, err := json.Marshal(req)
	if err != nil {
		return nil, err
	}
	r := &Reader{}
	r.ctx, r.watch = wait.NewWatchdog(ctx, Stall, fmt.Errorf("no data received from %s for %s", addr, Stall))
	r.watch.Arm()
	if err := r.open(client, addr, path, body); err != nil {
		err = r.Because(err)
		r.Close()
		return nil, err
	}
	return r, nil
}

func (r *Reader) open(client *http.Client, addr, path string, body []byte) error {
	post, err := http.NewRequestWithContext(r.ctx, http.MethodPost, "https://"+addr+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := client.Do(post)
	if err != nil {
		return coded.Unreachable("open a stream from %s: %w", addr, wire.ClassifyDialError(err))
	}
	r.body = resp.Body
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1<<16))
	if own := api.ReadError(text); own != nil {
		return own
	}
	if resp.StatusCode == http.StatusNotFound {
		return coded.Failed("%s: %s: %w", addr, resp.Status, api.ErrUnknownPath)
	}
	return coded.Failed("%s: %s: %s", addr, resp.Status, bytes.TrimSpace(text))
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
