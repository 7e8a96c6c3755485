package agent

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"time"

	"ha/internal/sdnotify"
	"ha/raftfsm"
)

// notifyAttempts is how often a report is sent to an init system that is too busy to take it, for a second each.
const notifyAttempts = 60

// initNotifier returns a function that reports the agent's progress with sd_notify(3). mysqld and hooks do
// not inherit the socket, so they cannot report for the agent. The agent never sends STOPPING=1, because systemd
// would then kill the process even when [Run] is only restarting the agent.
func initNotifier(ctx context.Context, log *slog.Logger) (report func(state string)) {
	path := os.Getenv(sdnotify.SocketVariable)
	_ = os.Unsetenv(sdnotify.SocketVariable)
	if path == "" {
		return func(string) {}
	}
	report = func(state string) {
		if ctx.Err() != nil {
			return
		}
		err := sdnotify.Send(path, state)
		for attempt := 1; attempt < notifyAttempts && errors.Is(err, os.ErrDeadlineExceeded) && ctx.Err() == nil; attempt++ {
			err = sdnotify.Send(path, state)
		}
		if err != nil {
			log.Warn("cannot notify the init system", "socket", path, "err", err)
		}
	}
	report("STATUS=not a member of a cluster yet; see the log")
	return report
}

const (
	// leaseRenewedWithin is how long a primary needs to renew its lease once there is a coordinator.
	leaseRenewedWithin = time.Second
	// readyWithin limits the wait for a coordinator, because the other agents may be down.
	readyWithin = 5 * time.Second
)

// readiness delays the end of `systemctl restart ha` until the next agent can be restarted. Every restart may
// interrupt the renewal of the primary's lease, and without a renewal in between, the interruptions add up.
type readiness struct {
	announce func() // has an effect only once
	answered sync.Once
}

func newReadiness(announce func()) *readiness {
	r := &readiness{announce: sync.OnceFunc(announce)}
	time.AfterFunc(readyWithin, r.announce)
	return r
}

type sendReport = func(context.Context, raftfsm.Report) (raftfsm.Grant, error)

// observe wraps send, to detect the first report that a coordinator answers.
func (r *readiness) observe(send sendReport) sendReport {
	return func(ctx context.Context, report raftfsm.Report) (raftfsm.Grant, error) {
		grant, err := send(ctx, report)
		if err == nil {
			r.answered.Do(func() { time.AfterFunc(leaseRenewedWithin, r.announce) })
		}
		return grant, err
	}
}
