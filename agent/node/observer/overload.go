// This file tells a slow mysqld from a hung one while a poll waits for its answer.

package observer

import (
	"context"
	"errors"
	"time"

	"ha/agent/node/internal/nodeutil"
	"ha/mysqlctl"
)

const (
	// overdueAfter is how long a poll may take before the kernel is asked why, and the interval at which it is asked again.
	overdueAfter = 200 * time.Millisecond
	// starvedTimeout is how long a starved mysqld may take to answer while all hosts are overloaded. Its successor would
	// be as slow, and would have more to do. There is a limit because a deadlocked server on such a host can look starved.
	starvedTimeout = 10 * time.Minute
)

// queryTimeout returns the time that one query may take under the current load.
func (o *Observer) queryTimeout() time.Duration { return o.cfg.Slowdown.Stretch(nodeutil.QueryTimeout) }

// answerTimeout returns how long mysqld may leave a poll unanswered before it counts as hung.
func (o *Observer) answerTimeout() time.Duration {
	if o.cfg.Slowdown.StarvedInOverloadedCluster() {
		return starvedTimeout
	}
	return o.queryTimeout()
}

// watchPoll returns a context for a poll. While that is overdue, it measures whether mysqld is starved, which can
// extend the timeout.
func (o *Observer) watchPoll(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	began := time.Now()
	watch := time.AfterFunc(overdueAfter, func() {
		for starved := overdueAfter; ctx.Err() == nil && time.Since(began) < o.answerTimeout(); {
			if from := time.Now(); o.md.Process.Starved(ctx, overdueAfter) {
				starved += time.Since(from)
				if starved > time.Since(began)/2 { // even a hung server has a busy moment
					o.cfg.Slowdown.Starved(starved)
				}
			}
		}
		cancel(context.DeadlineExceeded)
	})
	return ctx, func() {
		watch.Stop()
		cancel(nil)
	}
}

// readStatus reads mysqld's status.
func (o *Observer) readStatus(ctx context.Context) (mysqlctl.Status, error) {
	began := time.Now()
	ctx, cancel := o.watchPoll(ctx)
	defer cancel()
	st, err := o.fence.Status(ctx)
	switch {
	case err == nil:
		o.cfg.Slowdown.Polled(time.Since(began))
	case errors.Is(context.Cause(ctx), context.DeadlineExceeded):
		err = context.DeadlineExceeded
	}
	return st, err
}
