package rebuild

import (
	"context"
	"errors"
	"fmt"
	"time"

	"ha/internal/wait"
	"ha/mysqlctl"
	"ha/raftfsm"
	"ha/xtra"
)

// copyWatch monitors the transfer of a donor's data: its rate, whether it has stalled, and whether it fits on the disk.
type copyWatch struct {
	rb       *Rebuilder
	watchdog *wait.Watchdog
	reported time.Duration // time of the last report
	at       time.Duration // when the rate was last computed
	bytes    int64         // bytes copied at that time
	last     mysqlctl.CloneProgress
}

// watched returns a function that runs transfer under a copyWatch, and reports the phases of the copy.
func (rb *Rebuilder) watched(transfer func(ctx context.Context, dir string, watch *copyWatch) error) xtra.CloneFunc {
	return func(ctx context.Context, dir string) error {
		rb.phase(raftfsm.CopyRunning)
		ctx, watchdog := wait.NewWatchdog(ctx, copyStall, fmt.Errorf("no data received from the donor for %s", copyStall))
		defer watchdog.Cancel(nil)
		now := rb.clock.Boottime()
		err := transfer(ctx, dir, &copyWatch{rb: rb, watchdog: watchdog, reported: now, at: now})
		if ctx.Err() != nil && err != nil {
			return fmt.Errorf("%w: %w", context.Cause(ctx), err)
		}
		rb.phase(PhaseVerify)
		return err
	}
}

func (w *copyWatch) progress(p mysqlctl.CloneProgress) {
	now := w.rb.clock.Boottime()
	// Work by the threads of CLONE counts as progress even if no data arrive.
	w.watchdog.Observe(p.Stage != w.last.Stage || p.Done != w.last.Done || p.Network != w.last.Network || p.Work != w.last.Work)
	w.last = p
	first := w.bytes == 0
	var rate int64 = -1
	if d := now - w.at; d >= progressEvery || first {
		if d > 0 {
			rate = int64(float64(p.Done-w.bytes) / d.Seconds())
		}
		w.at = now
		w.bytes = p.Done
	}
	w.rb.change(func(r *raftfsm.RebuildReport) {
		r.Bytes = p.Done
		r.Total = p.Estimate
		switch {
		case rate >= 0 && r.Rate > 0:
			r.Rate = (r.Rate + rate) / 2
		case rate > 0:
			r.Rate = rate
		}
	})
	if now-w.reported <= progressEvery && !first {
		return
	}
	w.reported = now
	w.rb.cfg.Trigger()
	if first { // fail early if the estimated size does not fit; xtra.Place.Take checks the free space later
		if err := w.rb.place.CheckSpace(max(p.Estimate-p.Done, 0)); errors.Is(err, xtra.ErrNoSpace) {
			w.watchdog.Cancel(fmt.Errorf("the donor's data do not fit on this node's disk: %w", err))
		}
	}
}
