// This file tells a slow mysqld from a hung one while a poll waits for its answer.

package observer

import (
	"context"
	"errors"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/mysqlctl"
)

// overdueAfter is how long a poll may take before the kernel is asked why, and the interval at which it is asked again.
const overdueAfter = 200 * time.Millisecond

// queryTimeout returns the time that one query may take under the current load.
func (o *Observer) queryTimeout() time.Duration { return o.cfg.Slowdown.Stretch(nodeutil.QueryTimeout) }

// readStatus reads mysqld's status. Its timeout grows while mysqld is starved.
func (o *Observer) readStatus(ctx context.Context) (mysqlctl.Status, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	began := time.Now()
	defer time.AfterFunc(overdueAfter, func() {
		for starved := overdueAfter; ctx.Err() == nil && time.Since(began) < o.queryTimeout(); {
			if from := time.Now(); o.md.Process.Starved(ctx, overdueAfter) {
				starved += time.Since(from)
				if starved > time.Since(began)/2 { // even a hung server has a busy moment
					o.cfg.Slowdown.Starved(starved)
				}
			}
		}
		cancel(context.DeadlineExceeded)
	}).Stop()
	st, err := o.fence.Status(ctx)
	switch {
	case err == nil:
		o.cfg.Slowdown.Polled(time.Since(began))
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		err = context.DeadlineExceeded
	}
	return st, err
}
