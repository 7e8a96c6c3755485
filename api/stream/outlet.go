package stream

import (
	"context"
	"net/http"
	"time"
)

// Outlet is a throttled writer to the client. A write fails if the client reads nothing for Stall.
type Outlet struct {
	ctx  context.Context
	w    http.ResponseWriter
	ctl  *http.ResponseController
	pace Pace
}

// NewOutlet returns an Outlet for one response. limit is in bytes per second, or 0 for none. The
// connection is not reused afterwards.
func NewOutlet(ctx context.Context, w http.ResponseWriter, limit int64) *Outlet {
	w.Header().Set("Connection", "close") // the write deadlines must not affect a later request
	return &Outlet{ctx: ctx, w: w, ctl: http.NewResponseController(w), pace: Pace{Limit: limit}}
}

func (o *Outlet) Write(p []byte) (int, error) {
	if err := o.pace.Wait(o.ctx, len(p)); err != nil {
		return 0, err
	}
	if err := o.ctl.SetWriteDeadline(time.Now().Add(Stall)); err != nil {
		return 0, err
	}
	return o.w.Write(p)
}

// Flush sends buffered data to the client.
func (o *Outlet) Flush() error { return o.ctl.Flush() }
