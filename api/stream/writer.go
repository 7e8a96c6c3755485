package stream

import (
	"context"
	"net/http"
	"time"
)

// Writer is a throttled writer to the client. A write fails if the client reads nothing for Stall.
type Writer struct {
	ctx  context.Context
	w    http.ResponseWriter
	ctl  *http.ResponseController
	Pace *Pace // may be replaced, so that several responses share a limit
}

// NewWriter returns a Writer for one response. limit is in bytes per second, or 0 for none. The
// connection is not reused afterwards.
func NewWriter(ctx context.Context, w http.ResponseWriter, limit int64) *Writer {
	w.Header().Set("Connection", "close") // the write deadlines must not affect a later request
	return &Writer{ctx: ctx, w: w, ctl: http.NewResponseController(w), Pace: &Pace{Limit: limit}}
}

func (o *Writer) Write(p []byte) (int, error) {
	if err := o.Pace.Wait(o.ctx, len(p)); err != nil {
		return 0, err
	}
	if err := o.ctl.SetWriteDeadline(time.Now().Add(Stall)); err != nil {
		return 0, err
	}
	return o.w.Write(p)
}

// Flush sends buffered data to the client.
func (o *Writer) Flush() error { return o.ctl.Flush() }
